import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import {
  commandsIn,
  loseDisks,
  settleGuarded,
} from '../../../../support/operator/lost-majority.ts';
import { PluginRun } from '../../../../support/operator/plugin-run.ts';

const SECOND_MS = 1_000;

let run: PluginRun;
beforeEach(async () => {
  run = new PluginRun();
  await settleGuarded(run);
  await loseDisks(run);
});
afterEach(() => run.stop());

const plan = () => run.follow(['recover', 'plan', 'c0']);

describe('a recovery that needs a decision', () => {
  const linesOf = async (...argv: readonly string[]) => (await run.run(...argv)).out.split('\n');

  it('is shown by status and explain, with the command to run next', async () => {
    const read =
      'review the lossless alternatives and the plan: kubectl atomic recover plan c0 -n demo';
    const explained = await linesOf('explain', 'c0');
    expect(explained).toEqual(await linesOf('status', 'c0'));
    const problem = explained.findIndex((line) => line.startsWith('  RecoveryPlanReady (critical'));
    expect(explained[problem + 1]).toBe(`    Remedy: ${read}`);
    expect(explained).toContainEqual(
      expect.stringMatching(/^Recover for .*: see RecoveryPlanReady/),
    );
    expect(explained.join('\n')).toMatch(/RecoveryPlanned +c0-recovery-1 /);
  });

  it('is shown while the cluster is read-only', async () => {
    await run.follow(commandsIn((await plan()).out)[0] ?? []);
    await run.clock.advance(5 * SECOND_MS);
    const decide = 'reopen for writes, or roll back: kubectl atomic recover status c0 -n demo';
    expect(await linesOf('status', 'c0')).toContain(`    Remedy: ${decide}`);
  });

  it('is printed as JSON, and watched as lines or on a screen', async () => {
    const { out } = await run.follow(['recover', 'plan', 'c0', '-o', 'json']);
    const found = JSON.parse(out) as { status: { plan: { hash: string } } };
    expect(found).toMatchObject({ status: { state: 'Planned', plan: { survivors: ['c0-0'] } } });
    const json = await run.run('recover', 'status', 'c0', '-o', 'json');
    expect(JSON.parse(json.out)).toEqual(found);
    const watching = run.start(['recover', 'status', 'c0', '-w']);
    const drawing = run.start(['recover', 'status', 'c0', '-w'], { screen: true });
    await run.clock.advance(SECOND_MS);
    await run.follow(['recover', 'approve', 'c0', '--plan', found.status.plan.hash]);
    await run.clock.advance(2 * SECOND_MS);
    watching.stop();
    drawing.stop();
    const lines = (await watching.ended).out.split('\n');
    expect(lines[0]).toMatch(/^2026-\S+Z c0-recovery-1 is Planned: /);
    expect(lines.at(-1)).toMatch(/^2026-\S+Z c0-recovery-1 is ReadOnly: /);
    const { screens } = await drawing.ended;
    expect(screens[0]).toContain('demo/c0 has lost its majority and needs your decision');
    expect(commandsIn(screens.at(-1) ?? '').map(([, name]) => name)).toEqual([
      'reopen',
      'rollback',
    ]);
  });
});
