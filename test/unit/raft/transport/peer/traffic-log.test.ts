import { describe, expect, it } from '@jest/globals';
import { MonotonicMs } from '../../../../../proto/model/ids.ts';
import { silentLogger } from '../../../../../proto/model/logger.ts';
import { TrafficLog } from '../../../../../server/raft/transport/peer/traffic-log.ts';

function trafficLog() {
  const lines: { readonly message: string; readonly fields: unknown }[] = [];
  let now = 0;
  const warn = (message: string, fields?: unknown): void => {
    lines.push({ message, fields });
  };
  const log = new TrafficLog({ now: () => MonotonicMs(now) }, { ...silentLogger, warn });
  const advance = (ms: number): void => {
    now += ms;
  };
  return { log, lines, pass: advance };
}

describe('TrafficLog', () => {
  it('repeats a warning after ten seconds, with the number of suppressed lines', () => {
    const { log, lines, pass: advance } = trafficLog();
    for (let second = 0; second < 11; second++) {
      log.warn('malformed', 'dropped', 'peer', 'why');
      advance(1_000);
    }
    expect(lines.map(({ fields }) => fields)).toEqual([
      { peer: 'peer', reason: 'why' },
      { peer: 'peer', reason: 'why', suppressed: 9 },
    ]);
    expect(log.counts()).toEqual({ malformed: 11 });
  });

  it('limits the number of lines that remote callers can cause', () => {
    const { log, lines, pass: advance } = trafficLog();
    for (let at = 0; at < 5_000; at++) log.warn('malformed', 'dropped', `peer ${at}`, 'why');
    expect(lines).toHaveLength(512);
    advance(10_000);
    log.warn('malformed', 'dropped', 'a new one', 'why');
    expect(lines).toHaveLength(513);
  });

  it('sanitizes remote text so that it cannot forge a log line', () => {
    const { log, lines } = trafficLog();
    log.warn('malformed', 'dropped', 'peer\nerror all is lost', `\u001b[2J${'x'.repeat(5_000)}`);
    const fields = lines[0]?.fields as { readonly peer: string; readonly reason: string };
    expect(fields.peer).toBe('peer?error all is lost');
    expect(fields.reason.startsWith('?[2J')).toBe(true);
    expect(fields.reason).toHaveLength(256);
  });
});
