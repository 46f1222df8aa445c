import { describe, expect, it } from '@jest/globals';
import { budget } from '../support/budget.ts';
import { OPERATIONS, reportedFor, runCorrection, type Mistake } from './correction.ts';
import { FAULTY_TEMPLATES } from './templates.ts';

const SEEDS = budget({ short: 1, long: 15 });
const TEMPLATES = Object.keys(FAULTY_TEMPLATES) as readonly Mistake['template'][];

/** Returns the trace and the failures of a run, or an empty string if it passed. */
function report(mistake: Mistake): string {
  if (runCorrection(mistake).failures.length === 0) return '';
  const { trace, failures } = runCorrection(mistake, true);
  return [...trace, JSON.stringify(mistake), ...failures].join('\n');
}

describe('a corrected template converges without help', () => {
  it.each(Object.keys(OPERATIONS) as Mistake['operation'][])('during: %s', (operation) => {
    for (const template of TEMPLATES) {
      for (let seed = 1; seed <= SEEDS; seed++) {
        expect(report({ operation, template, seed })).toBe('');
      }
    }
  });
});

describe.each(TEMPLATES)('the template %s', (template) => {
  const reason = FAULTY_TEMPLATES[template] ?? '';

  it.each([1, 2, 3, 5])('leaves %d members on their previous template', (replicas) => {
    // A single greedy pod fits the quota.
    if (template === 'greedy' && replicas === 1) return;
    const { stalled, ready, schedule } = reportedFor(template, { replicas, atCreation: false });
    expect(stalled).toContain(reason);
    expect(stalled).toContain('correct the spec');
    expect(ready).toBe(stalled);
    const pods = schedule.world.objects.pods.map(({ image, ready }) => ({ image, ready }));
    expect(pods).toEqual(Array.from({ length: replicas }, () => ({ image: 'v1', ready: true })));
  });

  it('is reported while the cluster is created', () => {
    const { stalled, ready } = reportedFor(template, { replicas: 3, atCreation: true });
    expect(ready).not.toBe('');
    expect(stalled).toContain(reason);
  });
});

it('restarts no member for a template that a dry run rejects', () => {
  const { schedule } = reportedFor('rejected', { replicas: 3, atCreation: false });
  expect(schedule.trace.filter((line) => /evictPod|deletePod|applyTemplate/.test(line))).toEqual(
    [],
  );
});
