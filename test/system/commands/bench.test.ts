// The measurements themselves are tested in test/long/bench-modes.test.ts.
import { expect, it } from '@jest/globals';
import { runProgram } from '../../support/processes/cluster-process.ts';

it('rejects two measurement modes in one run', async () => {
  const { code, stderr } = await runProgram('test/bench/main.ts', ['--locks', '--cpu']);
  expect(code).toBe(1);
  expect(stderr).toContain('cannot be used with');
});

it('rejects a flag that belongs to another mode', async () => {
  const { code, stderr } = await runProgram('test/bench/main.ts', ['--idle-seconds=1']);
  expect(code).toBe(1);
  expect(stderr).toContain('--idle-seconds requires --operator');
});

it.each([
  [['--servers=5'], 'the comparison always has three servers'],
  [['--peer=etcd'], '--peer requires --open-load'],
  [['--cpu', '--baseline=HEAD'], 'cannot be used with'],
  [['--footprint'], '--footprint requires --baseline'],
  [['--record', '--only=resp'], 'cannot be used with'],
  [['--record', '--rounds=1'], 'cannot be used with'],
  [['--record=latency', '--slot-seconds=1'], 'cannot be used with'],
  [['--baseline=HEAD', '--starts=1'], 'cannot estimate its error from one start'],
  [['--only=resp,disk'], 'expected resp, scripts, grpc'],
  [['--features=add'], '--features requires --clients'],
  [['--clients=go,rust'], 'expected javascript, go, asyncio'],
  [['--slot-seconds=0'], 'expected more than 0 seconds'],
])('rejects %j', async (flags, message) => {
  const { code, stderr } = await runProgram('test/bench/main.ts', flags);
  expect(code).toBe(1);
  expect(stderr).toContain(message);
});
