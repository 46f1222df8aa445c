import { beforeEach, describe, expect, it } from '@jest/globals';
import { MemorySession } from '../../../../support/resp/memory-session.ts';

let session: MemorySession;
beforeEach(() => {
  session = new MemorySession();
});

/** Returns the last reply without its framing. */
function run(...commands: string[]): string {
  const replies = commands.map((command) => session.call(...command.split(' ')));
  return (replies.at(-1) ?? '')
    .replaceAll(/[*$]\d+\r\n|^:|(?<=\n):/g, '')
    .replaceAll('\r\n', ' ')
    .trim();
}

it('reserves, extends and settles', () => {
  expect(run('ATOMIC.RESERVE a 100 RELEASE user 3 5 tenant 3 9')).toBe('1 3 3');
  expect(run('ATOMIC.RESERVE b 100 KEEP tenant 3 9 user 3 5')).toBe('0 3 3');
  expect(['ATOMIC.EXTEND a 500', 'ATOMIC.EXTEND b 500'].map((each) => run(each))).toEqual([
    '1',
    '0',
  ]);
  session.state.timeMs += 499;
  expect([run('ATOMIC.SETTLE a 1 8'), run('ATOMIC.SETTLE a 1')]).toEqual(['1', '0']);
  expect(run('MGET user tenant')).toBe('1 8');
});

it('sets a window in the same transaction', () => {
  expect(run('MULTI', 'ATOMIC.RESERVE a 9000 RELEASE k 1 1', 'EXPIRE k 2 NX', 'EXEC')).toBe(
    '1 1 1',
  );
  session.state.timeMs += 2_000;
  expect(run('INCRBY k 5', 'ATOMIC.SETTLE a 0', 'GET k')).toBe('5');
});

it('keeps its key from being renamed', () => {
  expect(
    run('ATOMIC.RESERVE a 100 RELEASE k 3 5', 'RENAME k j', 'ATOMIC.SETTLE a 2', 'GET k'),
  ).toBe('2');
});

it('works in a script, which keeps the claim and sees an expiry at once', () => {
  const reserve = 'return redis.call("ATOMIC.RESERVE", ARGV[1], 100, "RELEASE", "k", 4, 5)[1]';
  const attempt = (id: string): string => session.call('EVAL', reserve, '0', id);
  expect([attempt('a'), attempt('b')]).toEqual([':1\r\n', ':0\r\n']);
  session.call('EVAL', 'redis.call("INCR", "k")', '0');
  session.state.timeMs += 100;
  expect(attempt('b')).toBe(':1\r\n');
  expect(run('ATOMIC.SETTLE b 0', 'GET k')).toBe('1');
});

it('replies to CL.THROTTLE as redis-cell does', () => {
  expect(run('CL.THROTTLE k 15 30 60')).toBe('0 16 15 -1 2');
  expect(run('CL.THROTTLE k 15 30 60 15')).toBe('0 16 0 -1 32');
  session.state.timeMs += 500;
  expect(run('CL.THROTTLE k 15 30 60')).toBe('1 16 0 2 32');
  expect(run('CL.THROTTLE k 15 30 60 17')).toBe('1 16 0 -1 32');
  expect(run('CL.THROTTLE k 15 30 60 0')).toBe('0 16 0 -1 32');
});

it('refunds, charges debt and follows a changed rate, also in a script and in MULTI', () => {
  const relay = (command: string): string =>
    session.call('EVAL', 'return redis.call(unpack(ARGV))[3]', '0', ...command.split(' '));
  expect(run('CL.THROTTLE k 9 10 3600 8', 'CL.THROTTLE k 9 10 3600 -5')).toBe('0 10 7 -1 1080');
  expect(relay('CL.THROTTLE k 9 10 3600 -1')).toBe(':8\r\n');
  expect(run('MULTI', 'CL.THROTTLE k 9 10 3600 -9', 'EXISTS k', 'EXEC')).toBe('0 10 10 -1 0 0');
  expect(run('CL.THROTTLE d 999 1000 60 1200 debt')).toBe('0 1000 0 -1 72');
  expect(run('CL.THROTTLE d 999 1000 60')).toBe('1 1000 0 13 72');
  run(...Array.from({ length: 5 }, () => 'CL.THROTTLE r 4 5 86400'));
  // A rejected call can raise the rate at which the bucket refills, but cannot lower it.
  expect(run('CL.THROTTLE r 4 1 86400')).toBe('1 5 0 17280 86400');
  expect(run('CL.THROTTLE r 4 1000 86400')).toBe('1 5 0 87 432');
  expect(run('PTTL r')).toBe('432000');
  expect(run('CL.THROTTLE r 999 1000 86400')).toBe('0 1000 994 -1 519');
});

describe('ATOMIC.HOLDERS', () => {
  it('gives the ID, amount and TTL of the live reservations on a key of its database', () => {
    run('ATOMIC.RESERVE a 100 KEEP j 1 99 7 2 99 7 3 99', 'ATOMIC.RESERVE b 10 KEEP 7 1 99');
    run('ATOMIC.RESERVE c 100 KEEP j 1 99', 'SELECT 1', 'ATOMIC.RESERVE d 100 KEEP 7 4 99');
    session.state.timeMs += 10;
    expect(run('ATOMIC.HOLDERS 7')).toBe('0 d 4 90');
    expect(run('SELECT 0', 'ATOMIC.HOLDERS 7 0')).toBe('0 a 5 90');
  });

  it('omits the reservations of an earlier counter with the key', () => {
    expect(run('ATOMIC.RESERVE a 100 KEEP k 1 9', 'DEL k', 'ATOMIC.HOLDERS k')).toBe('0');
    expect(run('ATOMIC.RESERVE b 100 KEEP k 1 9', 'ATOMIC.HOLDERS k')).toBe('0 b 1 100');
  });

  it('continues at a cursor', () => {
    for (let id = 0; id < 1_500; id++) run(`ATOMIC.RESERVE id-${id} 100 KEEP k 1 9999`);
    const [cursor = '', ...first] = run('ATOMIC.HOLDERS k').split(' ');
    const [last, ...second] = run(`ATOMIC.HOLDERS k ${cursor}`).split(' ');
    const ids = [...first, ...second].filter((word) => word.startsWith('id-'));
    expect([last, ids.length, new Set(ids).size]).toEqual(['0', 1_500, 1_500]);
  });

  it('is rejected in MULTI and in a script', () => {
    expect(run('MULTI', 'ATOMIC.HOLDERS k', 'EXEC')).toMatch(
      /^-EXECABORT .*'atomic.holders' not allowed/,
    );
    const reply = session.call('EVAL', "return redis.call('ATOMIC.HOLDERS', 'k')", '0');
    expect(reply).toMatch(/^-ERR This Valkey command is not allowed from script/);
  });
});

it.each([
  'SET k 0',
  'SET k 2500',
  'SET k 2500 EX 60',
  'SET k 1798352261000000000 EX 60',
  'ATOMIC.RESERVE a 9 KEEP k 1 9',
])('CL.THROTTLE leaves the counter of %s unchanged', (command) => {
  run(command);
  const before = run('GET k', 'PTTL k');
  expect(run('CL.THROTTLE k 5 5 1')).toMatch(/^-WRONGTYPE .* use another key/);
  expect(run('GET k', 'PTTL k')).toBe(before);
});

it.each([
  ['ATOMIC.RESERVE b 9 k 1 9', 'RELEASE or KEEP'],
  ['ATOMIC.RESERVE b 0 KEEP k 1 9', 'ttl-ms'],
  ['ATOMIC.RESERVE  9 KEEP k 1 9', 'id: is empty'],
  ['ATOMIC.RESERVE b 9 DROP k 1 9', 'RELEASE or KEEP'],
  ['ATOMIC.RESERVE b 9 KEEP k 1 9 j 0 9', 'keys[1].amount'],
  ['ATOMIC.RESERVE b 9 KEEP k 1 x', 'max'],
  ['ATOMIC.RESERVE b 9 KEEP k 1 9 j', 'number of arguments'],
  [`ATOMIC.RESERVE b 9 KEEP${' k 1 99'.repeat(17)}`, 'use 1 to 16'],
  ['ATOMIC.RESERVE a 9 KEEP k 2 9', 'id: a live reservation'],
  ['ATOMIC.SETTLE a -1', 'amounts[0]'],
  ['ATOMIC.SETTLE a 1 1', 'amounts: give one amount'],
  ['ATOMIC.EXTEND a -1', 'ttl-ms'],
  ['ATOMIC.HOLDERS k x', 'cursor'],
  ['ATOMIC.HOLDERS k 0 0', 'number of arguments'],
  ['CL.THROTTLE k -1 1 1', 'max_burst'],
  ['CL.THROTTLE k 1 0 1', 'count'],
  ['CL.THROTTLE k 1 1 0', 'period'],
  ['CL.THROTTLE k 1 1 1 x', 'quantity'],
  ['CL.THROTTLE k 1 1 1 1 LOAN', 'only DEBT'],
  ['CL.THROTTLE k 999999 1 86400', 'max_burst: takes more than 100 years'],
])('%s names the argument and changes nothing', (command, text) => {
  run('ATOMIC.RESERVE a 9 KEEP k 1 9');
  const { changes } = session.counters;
  expect(run(command)).toMatch(/^-ERR /);
  expect(run(command)).toContain(text);
  expect(session.counters.changes).toBe(changes);
});

it('extends in a script and in a watched transaction, after longer commands', () => {
  run('ATOMIC.RESERVE a 100 RELEASE user 3 5 tenant 3 9');
  const script = "redis.call('GET', ('z'):rep(99)) return redis.call('ATOMIC.EXTEND', 'a', 500)";
  expect(session.call('EVAL', script, '0')).toBe(':1\r\n');
  expect(run('WATCH user', 'MULTI', 'ATOMIC.EXTEND a 900', 'EXEC')).toBe('1');
  session.state.timeMs += 899;
  expect(run('GET user')).toBe('3');
});
