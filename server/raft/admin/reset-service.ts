import type { handleUnaryCall } from '@grpc/grpc-js';
import type * as wire from '../../../proto/gen/raft/v1/cli.ts';
import {
  Incarnation,
  Lineage,
  LogIndex,
  Term,
  type LogId,
  type PeerId,
} from '../../../common/model/ids.ts';
import { RaftError } from '../../../common/model/error.ts';
import type { NodeApi, ResetPlan } from '../node/node-api.ts';

/**
 * The largest term or index in a plan. It leaves room for later elections and entries within the
 * fifteen digits of a commit position.
 */
const PLAN_NUMBER_MAX = 1e14;

export type Guarded = <Request, Response>(
  serve: (request: Request) => Response | Promise<Response>,
) => handleUnaryCall<Request, Response>;

/** The commit, reopen, close and undo requests all have the same fields. */
type StepRequest = wire.CommitResetRequest;

type Resettable = Pick<
  NodeApi<unknown>,
  'prepareReset' | 'commitReset' | 'reopenReset' | 'closeReset' | 'undoReset' | 'status'
>;

/** Creates the handlers for the steps of a planned reset. Each call affects one node. */
export function resetHandlers(
  guarded: Guarded,
  deps: {
    readonly find: (group: string, id: string) => Resettable;
    readonly peers: (texts: readonly string[]) => ReadonlySet<PeerId>;
    /**
     * Shuts the server down gracefully so that it can be restarted. If undefined, the client must
     * restart it.
     */
    readonly restart: ((group: string, reason: string) => void) | undefined;
  },
) {
  const { find, peers, restart } = deps;
  const stepOf = async (
    step: 'reopenReset' | 'closeReset',
    { groupId, peerId, planHash }: StepRequest,
  ): Promise<object> => {
    await find(groupId, peerId)[step](planHash);
    return {};
  };
  return {
    prepareReset: guarded(async (request: wire.PrepareResetRequest) => {
      const { groupId, peerId, newPeers } = request;
      await find(groupId, peerId).prepareReset(planFrom(request, peers(newPeers)));
      return {};
    }),
    commitReset: guarded(async ({ groupId, peerId, planHash }: StepRequest) => {
      const node = find(groupId, peerId);
      await node.commitReset(planHash);
      const awaitsRestart = node.status().identity.reset?.phase === 'prepared';
      if (awaitsRestart) restart?.(groupId, `plan ${planHash} replaces the data`);
      return {};
    }),
    reopenReset: guarded((request: StepRequest) => stepOf('reopenReset', request)),
    closeReset: guarded((request: StepRequest) => stepOf('closeReset', request)),
    undoReset: guarded(async ({ groupId, peerId, planHash }: StepRequest) => {
      const outcome = await find(groupId, peerId).undoReset(planHash);
      if (outcome === 'atRestart') restart?.(groupId, `the reset of plan ${planHash} is undone`);
      return {};
    }),
  };
}

/**
 * Builds the plan from a request and its parsed peers.
 *
 * @throws RaftError EINVAL if a log position is missing, or a term or index is out of range.
 */
export function planFrom(
  request: wire.PrepareResetRequest,
  voters: ReadonlySet<PeerId>,
): ResetPlan {
  const { planHash, term, lastLog, expectedLastLog } = request;
  if (expectedLastLog === undefined) {
    throw new RaftError(
      'EINVAL',
      'expected_last_log is missing: specify the last log entry that this server must have',
    );
  }
  if (lastLog === undefined) {
    const text = 'last_log is missing: specify the last entry of the longest surviving log';
    throw new RaftError('EINVAL', text);
  }
  return {
    planHash,
    voters,
    term: Term(inRange('term', term)),
    lineage: Lineage(request.lineage),
    lastLog: logIdOf('last_log', lastLog),
    ...(request.replacesData === true && { replacement: 'staged' }),
    expected: {
      incarnation: Incarnation(request.expectedIncarnation),
      lineage: Lineage(request.expectedLineage),
      lastLog: logIdOf('expected_last_log', expectedLastLog),
    },
  };
}

function logIdOf(field: string, { term, index }: wire.ReplicaLogId): LogId {
  return {
    term: Term(inRange(`${field}.term`, term)),
    index: LogIndex(inRange(`${field}.index`, index)),
  };
}

function inRange(field: string, value: number): number {
  if (value >= 0 && value <= PLAN_NUMBER_MAX) return value;
  throw new RaftError('EINVAL', `${field} must be between 0 and ${PLAN_NUMBER_MAX}, not ${value}`);
}
