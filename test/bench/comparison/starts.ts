import { addAbortListener } from 'node:events';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { buildCommit } from '../../support/releases/commit-build.ts';
import type { ModeOptions, Outcome } from '../modes/mode.ts';
import { machineLine } from '../report/machine.ts';
import { watchStealTime } from '../systems/process-usage.ts';
import { buildPeers } from '../systems/targets.ts';
import { markdownOf } from './report.ts';
import type { StartOptions } from './rounds.ts';
import type { WorkerInput, WorkerOutput } from './start-worker.ts';
import { changesOf, failuresOfRun } from './verdict.ts';
import { joinMeasurements, type Measurements } from './workloads.ts';

type ComparisonOptions = ModeOptions &
  Pick<StartOptions, 'workloads' | 'baselineCommit'> & {
    /** How often all rounds run, each time with fresh servers and clients. */
    readonly starts: number;
    /** Writes the results into the documents, unless the run fails. */
    readonly isRecorded: boolean;
  };

/** Compares our servers with Valkey and etcd, or with a baseline. */
export async function measureComparison({
  starts,
  isRecorded,
  ...options
}: ComparisonOptions): Promise<Outcome> {
  const { baselineCommit: revision, rounds, length, print } = options;
  const baselineCommit =
    revision === undefined ? undefined : (await buildCommit(revision, print)).commit;
  const peersProgram = await buildPeers(print);
  const commit = await run('git', ['describe', '--always', '--dirty']).catch(() => 'unknown');
  const stealShare = watchStealTime();
  const all: Measurements[] = [];
  for (let start = 1; start <= starts; start++) {
    if (starts > 1) print(`start ${start} of ${starts}`);
    all.push(await measureInWorker({ ...options, start, peersProgram, baselineCommit }));
  }
  const heading = [
    `Commit ${commit.trim()}`,
    ...(baselineCommit === undefined ? [] : [`baseline: commit ${baselineCommit}`]),
    `${starts} × ${rounds} rounds of ${length.durationMs / 1_000} s`,
    `steal time: ${Math.round(100 * stealShare())} %`,
    '± is a 95 % confidence interval.',
  ].join('; ');
  const measurements = joinMeasurements(all);
  const failures = failuresOfRun(measurements);
  if (isRecorded && failures.length === 0) {
    // The chart library takes seconds to load.
    const { record } = await import('./record.ts');
    await record(measurements, `${machineLine()}.\n${heading}`);
  }
  return {
    table: `${heading}\n\n${markdownOf(measurements)}`,
    data: { failures, changes: changesOf(measurements), ...measurements },
    failures: failures.length,
  };
}

async function measureInWorker({ stop, print, ...input }: StartOptions): Promise<Measurements> {
  stop.throwIfAborted();
  await using running = new AsyncDisposableStack();
  const workerData: WorkerInput = input;
  const worker = running.use(
    new Worker(join(import.meta.dirname, 'start-worker.ts'), { workerData }),
  );
  running.use(
    addAbortListener(stop, () => {
      worker.postMessage('abort');
    }),
  );
  return await new Promise((resolve, reject) => {
    worker.on('error', reject);
    worker.on('message', (output: WorkerOutput) => {
      if (typeof output === 'string') print(output);
      else if (output instanceof Error) reject(output);
      else resolve(output);
    });
  });
}
