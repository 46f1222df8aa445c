import { describe, expect, it } from '@jest/globals';
import { LogLimiter, RepeatLimit } from '../../../../common/logging/log-limiter.ts';
import { silentLogger } from '../../../../common/logging/logger.ts';

function limiter() {
  const lines: { readonly message: string; readonly fields: unknown }[] = [];
  let now = 0;
  const warn = (message: string, fields?: unknown): void => {
    lines.push({ message, fields });
  };
  const log = new LogLimiter({ now: () => now }, { ...silentLogger, warn, error: warn });
  const advance = (ms: number): void => {
    now += ms;
  };
  return { log, lines, pass: advance };
}

describe('LogLimiter', () => {
  it('repeats a warning after ten seconds, with the number of suppressed lines', () => {
    const { log, lines, pass: advance } = limiter();
    for (let second = 0; second < 11; second++) {
      log.warn('dropped', 'peer', 'why');
      advance(1_000);
    }
    expect(lines.map(({ fields }) => fields)).toEqual([
      { peer: 'peer', reason: 'why' },
      { peer: 'peer', reason: 'why', suppressed: 9 },
    ]);
  });

  it('limits the number of lines that remote callers can cause', () => {
    const { log, lines, pass: advance } = limiter();
    for (let at = 0; at < 5_000; at++) log.warn('dropped', `peer ${at}`, 'why');
    expect(lines).toHaveLength(512);
    advance(10_000);
    log.warn('dropped', 'a new one', 'why');
    expect(lines).toHaveLength(513);
  });

  it('limits an error whatever its fields, separately for each subject', () => {
    const { log, lines, pass: advance } = limiter();
    for (const claim of [1, 2, 3]) log.error('failed', { claim });
    log.error('failed', { claim: 4 }, 'another subject');
    advance(10_000);
    log.error('failed', { claim: 5 });
    expect(lines.map(({ fields }) => fields)).toEqual([
      { claim: 1 },
      { claim: 4 },
      { claim: 5, suppressed: 2 },
    ]);
  });

  it('sanitizes remote text so that it cannot forge a log line', () => {
    const { log, lines } = limiter();
    log.warn('dropped', 'peer\nerror all is lost', `\u001b[2J${'x'.repeat(5_000)}`);
    const fields = lines[0]?.fields as { readonly peer: string; readonly reason: string };
    expect(fields.peer).toBe('peer?error all is lost');
    expect(fields.reason.startsWith('?[2J')).toBe(true);
    expect(fields.reason).toHaveLength(256);
  });
});

describe('RepeatLimit', () => {
  it.each([
    ['log', [0, 0, undefined, 0, 0, 0]],
    ['omit', [0, 0, undefined, 0, undefined, undefined]],
  ] as const)('keeps a bounded table, and can %s the lines beyond it', (whenFull, expected) => {
    const rule = { linesMax: 2, intervalMs: 1, keysMax: 2, whenFull };
    const limit = new RepeatLimit({ now: () => 0 }, rule);
    expect(['a', 'a', 'a', 'b', 'c', 'a'].map((key) => limit.admit(key))).toEqual(expected);
  });
});
