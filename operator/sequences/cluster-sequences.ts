import { messageOf } from '../../common/model/error.ts';
import type { SequenceStatus } from '../../common/counters/sequences.ts';
import type { SequencesStatus } from '../api/cluster/sequences.ts';
import type { Replicas } from '../observation/group/replicas.ts';
import type { Observation } from '../observation/observe.ts';
import { RangeJobs, type RangeContext } from './range-jobs.ts';
import { isJobDue, nextStatus } from './rule-status.ts';

/** Requeue delay of a cluster with rules. It bounds how late a Job starts. */
export const SEQUENCES_REQUEUE_MS = 2_000;
/** A Job runs at least this often, because it notices a destination that has lost its ranges. */
const CHECK_MS = 3_600_000;
const CLOSE_TIMEOUT_MS = 5_000;

type Context = RangeContext & { readonly replicas: Replicas };

/** Keeps the sequences of one cluster supplied with ranges, during any operation and while it is paused. */
export class ClusterSequences {
  readonly #jobs = new RangeJobs();
  /** Outlasts a failed update of the status, because the Job with a result is deleted. */
  #status: SequencesStatus | undefined;
  #checkAtMs: number | undefined;

  /**
   * Returns the observation with the present `status.sequences`. It keeps the decision about a
   * history conflict only once the sequences are closed, so that it is not recorded before that.
   */
  async reconcile(observation: Observation, context: Context): Promise<Observation> {
    const { spec, status, deleting } = observation;
    if (!mayHaveRules(observation)) return observation;
    const mayAccept = !deleting && !spec.paused;
    const report = deleting ? undefined : await this.#jobs.follow(observation, context);
    const { listed, error } = await readRules(observation, mayAccept, context);
    this.#status = nextStatus(observation, this.#status ?? status.sequences, { report, listed });
    const isCheckDue = this.#isCheckDue(report !== undefined, context.nowMs);
    if (!deleting) await this.#advance(observation, context, { listed, isCheckDue });
    return {
      ...observation,
      status: { ...status, sequences: this.#status },
      sequenceError: error,
      acceptHistory: mayAccept && error === undefined ? observation.acceptHistory : undefined,
    };
  }

  async #advance(
    observation: Observation,
    context: Context,
    {
      listed = [],
      isCheckDue,
    }: { readonly listed: readonly SequenceStatus[] | undefined; readonly isCheckDue: boolean },
  ): Promise<void> {
    const isDue = this.#status !== undefined && isJobDue(listed, this.#status, isCheckDue);
    const report = await this.#jobs.advance(observation, context, isDue);
    this.#status &&= { ...this.#status, ...report };
  }

  #isCheckDue(hasJobEnded: boolean, nowMs: number): boolean {
    if (hasJobEnded || this.#checkAtMs === undefined) this.#checkAtMs = nowMs + CHECK_MS;
    return nowMs >= this.#checkAtMs;
  }
}

/** The group keeps a rule that was removed from the spec until the last pod is updated. */
function mayHaveRules({ spec, status, pods }: Observation): boolean {
  const isInUse = status.sequences !== undefined || pods.some(({ rules }) => rules !== undefined);
  return isInUse || (spec.sequences ?? []).length > 0;
}

/** Returns the leader's rules, after closing them if its history is about to be accepted. */
async function readRules(
  observation: Observation,
  mayAccept: boolean,
  { replicas, signal }: Context,
): Promise<{ readonly listed?: readonly SequenceStatus[]; readonly error?: string }> {
  const ip = observation.addresses.get(observation.group?.leader ?? -1);
  if (ip === undefined) return { error: 'no leader is confirmed by a quorum' };
  signal.throwIfAborted();
  try {
    if (mayAccept && isAccepting(observation))
      await replicas.at(ip).closeSequences(CLOSE_TIMEOUT_MS);
    return { listed: await replicas.sequences(ip) };
  } catch (error) {
    return { error: `cannot read or close the sequences at the leader: ${messageOf(error)}` };
  }
}

function isAccepting({ status, acceptHistory, group }: Observation): boolean {
  const { historyConflict: conflict } = status;
  if (conflict === undefined || conflict.acceptedAt !== undefined) return false;
  return conflict.id === acceptHistory && conflict.lineage === group?.lineage;
}
