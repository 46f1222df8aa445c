import type { FakeClock } from '../kubernetes/fake-clock.ts';
import type { FakeKubernetes } from './fake-kubernetes.ts';
import { FakeRestoreJobs } from './fake-restore-jobs.ts';

const STEP_MS = 1_000;
/** Only guards against a hang. */
const STEPS_MAX = 600;

/** Advances the clock until `count` clusters have settled. Returns the number that did. */
export async function stepUntilSettled(
  kubernetes: FakeKubernetes,
  clock: FakeClock,
  count = 1,
): Promise<number> {
  // The backup destination of every new cluster is empty.
  const jobs = new FakeRestoreJobs(kubernetes);
  for (let step = 0; step < STEPS_MAX && kubernetes.settled() < count; step++) {
    await clock.advance(STEP_MS);
    jobs.run();
  }
  return kubernetes.settled();
}
