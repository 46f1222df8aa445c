import { expect, it } from '@jest/globals';
import { ResourceProblems } from '../../../../server/observability/resource-problems.ts';
import { silentLogger } from '../../../../common/logging/logger.ts';
import { Problems } from '../../../../server/raft/node/health/problems.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

it('reports dropped lines and rejected connections until they have stopped', async () => {
  const clock = new ManualClock();
  const problems = new Problems(clock);
  const output = { droppedLines: 3, failure: 'EPIPE' as string | undefined };
  const resources = new ResourceProblems({
    clock,
    logger: silentLogger,
    output,
    problems: () => [problems],
  });
  const states = () => {
    resources.update();
    return Object.fromEntries(problems.list().map(({ kind, active }) => [kind, active]));
  };
  resources.connectionLimited('the limit is reached');
  expect(states()).toEqual({ ConnectionLimit: true, LogLinesDropped: true });
  await clock.advance(30_000, 30_000);
  expect(states()).toEqual({ ConnectionLimit: false, LogLinesDropped: true });
  output.failure = undefined;
  expect(states()).toEqual({ ConnectionLimit: false, LogLinesDropped: false });
});
