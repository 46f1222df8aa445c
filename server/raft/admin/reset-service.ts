import type { handleUnaryCall } from '@grpc/grpc-js';
import type * as wire from '../../../proto/gen/raft/v1/cli.ts';
import {
  Incarnation,
  Lineage,
  LogIndex,
  Term,
  type LogId,
  type PeerId,
} from '../../../proto/model/ids.ts';
import { RaftError } from '../../../proto/model/error.ts';
import type { NodeApi, ResetPlan } from '../node/node-api.ts';

type Guarded = <Request, Response>(
  serve: (request: Request) => Promise<Response>,
) => handleUnaryCall<Request, Response>;

/** CommitResetRequest and those that follow it are alike. */
type StepRequest = wire.CommitResetRequest;

type Resettable = Pick<
  NodeApi<unknown>,
  'prepareReset' | 'commitReset' | 'reopenReset' | 'closeReset' | 'undoReset'
>;

/** The steps of a planned reset, each for one node. */
export function resetHandlers(
  guarded: Guarded,
  tools: {
    readonly find: (group: string, id: string) => Resettable;
    readonly peers: (texts: readonly string[]) => ReadonlySet<PeerId>;
    /** Ends the server in order, to be started again. Absent: the caller must. */
    readonly restart: ((group: string, reason: string) => void) | undefined;
  },
) {
  const { find, peers, restart } = tools;
  const stepOf = async (
    step: 'commitReset' | 'reopenReset' | 'closeReset',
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
    commitReset: guarded((request: StepRequest) => stepOf('commitReset', request)),
    reopenReset: guarded((request: StepRequest) => stepOf('reopenReset', request)),
    closeReset: guarded((request: StepRequest) => stepOf('closeReset', request)),
    undoReset: guarded(async ({ groupId, peerId, planHash }: StepRequest) => {
      const outcome = await find(groupId, peerId).undoReset(planHash);
      if (outcome === 'atRestart') restart?.(groupId, `the reset of plan ${planHash} is undone`);
      return {};
    }),
  };
}

/** The plan in a request, whose peers are parsed already. @throws RaftError EINVAL. */
export function planFrom(
  request: wire.PrepareResetRequest,
  voters: ReadonlySet<PeerId>,
): ResetPlan {
  const { planHash, term, lastLog, expectedLastLog } = request;
  if (expectedLastLog === undefined) {
    throw new RaftError('EINVAL', 'expected_last_log is missing: say where the log must end');
  }
  if (lastLog === undefined) {
    const text = 'last_log is missing: say where the longest log of the survivors ends';
    throw new RaftError('EINVAL', text);
  }
  return {
    planHash,
    voters,
    term: Term(term),
    lineage: Lineage(request.lineage),
    lastLog: logIdOf(lastLog),
    expected: {
      incarnation: Incarnation(request.expectedIncarnation),
      lineage: Lineage(request.expectedLineage),
      lastLog: logIdOf(expectedLastLog),
    },
  };
}

function logIdOf({ term, index }: wire.ReplicaLogId): LogId {
  return { term: Term(term), index: LogIndex(index) };
}
