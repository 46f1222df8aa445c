import { MembershipError, type ReplicaStatus } from '../../../client/index.ts';
import type { Replica } from '../../../operator/observation/replicas.ts';
import { ordinalOfPeer, peerId, type ClusterName } from '../../../operator/resources/names.ts';
import type { PeerId } from '../../../proto/model/ids.ts';
import { RaftError } from '../../../proto/model/error.ts';
import { replicaToWire } from '../../../server/raft/admin/replica-status.ts';
import { planFrom } from '../../../server/raft/admin/reset-service.ts';
import { statusToWire } from '../../../server/raft/admin/node-status.ts';
import type { CounterNode } from '../counter-node.ts';
import type { SimulationRandom } from '../random.ts';
import type { Scheduler } from '../scheduler.ts';
import type { SimulatedServer } from '../simulated-server.ts';

/** The cluster that the operator takes the simulated servers for. */
export const CLUSTER: ClusterName = { namespace: 'simulation', name: 'server' };

const VERSION = 'simulated';
const DELAY_MS = 10;
const BREAK_MS = 200;
const LOSS_CHANCE = 0.02;
/** How often a server crashes while it changes who its disk is, within the time that this takes. */
const CRASH_CHANCE = 0.08;
const CHANGE_MS = 40;

/** What the operator asks of a server. */
export type AskedReplica = Pick<Replica, 'replica' | 'status' | 'prepareReset' | 'resetStep'>;

type Surroundings = {
  readonly scheduler: Scheduler;
  readonly random: SimulationRandom;
  readonly servers: readonly SimulatedServer[];
  /** Whether the operator's calls reach it. */
  readonly isReachable: (server: SimulatedServer) => boolean;
  /** Ends its process in order to start it again. */
  readonly restart: (server: SimulatedServer) => void;
  /** Takes its power away for a moment. */
  readonly crash: (server: SimulatedServer) => void;
};

/** Calls a simulated server as the operator's client calls a real one: late, in vain, or both. */
export function simulatedReplica(
  server: SimulatedServer,
  surroundings: Surroundings,
): AskedReplica {
  const { servers, restart, scheduler, random, crash } = surroundings;
  const call = <T>(timeoutMs: number, act: (running: CounterNode) => Promise<T>): Promise<T> =>
    callServer(server, { ...surroundings, timeoutMs, act });
  const change: typeof call = (timeoutMs, act) =>
    call(timeoutMs, (running) => {
      if (random.chance(CRASH_CHANCE)) {
        scheduler.after(random.between(0, CHANGE_MS), () => {
          crash(server);
        });
      }
      return act(running);
    });
  const peers = (named: readonly string[]): ReadonlySet<PeerId> =>
    new Set(named.flatMap((peer) => servers[ordinalOfPeer(CLUSTER, peer) ?? -1]?.peer ?? []));
  const named = (peer: string): string => {
    const number = servers.findIndex((one) => one.peer === peer);
    return number < 0 ? '' : peerId(CLUSTER, number);
  };
  return {
    replica: ({ verify, timeoutMs }) =>
      call(timeoutMs, async ({ node, machine }) => {
        const corruption = verify ? await node.verifyDisk() : '';
        const status = node.status();
        const stateHash = machine.stateHash();
        const facts = { version: VERSION, corruption, verified: verify, stateHash };
        return withNames(replicaToWire(status, facts), named);
      }),
    status: ({ linearizable, timeoutMs }) =>
      call(timeoutMs, async ({ node }): Promise<ReplicaStatus> => {
        if (linearizable) await node.readIndex();
        const status = withNames(statusToWire(node.status(), VERSION), named);
        const followers = status.followers.map((one) => ({ ...one, peerId: named(one.peerId) }));
        return { ...status, followers };
      }),
    prepareReset: ({ newPeers, ...plan }, timeoutMs) =>
      change(timeoutMs, ({ node }) => {
        const request = { groupId: '', newPeers: [...newPeers], ...plan };
        return node.prepareReset(planFrom(request, peers(newPeers)));
      }),
    resetStep: (step, { planHash }, timeoutMs) =>
      change(timeoutMs, async ({ node }) => {
        if (step !== 'undo') return node[`${step}Reset`](planHash);
        if ((await node.undoReset(planHash)) === 'atRestart') restart(server);
      }),
  };
}

type Named = {
  readonly peerId: string;
  readonly peers: readonly string[];
  readonly outgoingPeers: readonly string[];
  readonly learners: readonly string[];
};

/** Peers by the names that the operator gives them. */
function withNames<T extends Named>(said: T, named: (peer: string) => string): T {
  return {
    ...said,
    peerId: named(said.peerId),
    peers: said.peers.map(named),
    outgoingPeers: said.outgoingPeers.map(named),
    learners: said.learners.map(named),
  };
}

async function callServer<T>(
  server: SimulatedServer,
  call: Surroundings & {
    readonly timeoutMs: number;
    readonly act: (running: CounterNode) => Promise<T>;
  },
): Promise<T> {
  const { scheduler, random, timeoutMs, act, isReachable } = call;
  const answer = Promise.withResolvers<T>();
  const cancelTimeout = scheduler.after(timeoutMs, () => {
    answer.reject(silence('no answer in time'));
  });
  const carry = (deliver: () => void): void => {
    const arrives = isReachable(server) && !random.chance(LOSS_CHANCE);
    const delayMs = arrives ? random.exponential(DELAY_MS) : BREAK_MS;
    scheduler.after(delayMs, () => {
      if (arrives) deliver();
      else answer.reject(silence('the connection broke'));
    });
  };
  carry(() => {
    const gate = server.gate();
    if (gate === undefined) {
      answer.reject(silence('nothing listens'));
      return;
    }
    gate.enter('input', () => {
      const running = server.node();
      const work = running === undefined ? Promise.reject(silence('it starts')) : act(running);
      work.then(
        (value) => {
          carry(() => {
            answer.resolve(value);
          });
        },
        (error: unknown) => {
          carry(() => {
            answer.reject(asMembershipError(error));
          });
        },
      );
    });
  });
  return answer.promise.finally(cancelTimeout);
}

function silence(message: string): MembershipError {
  return new MembershipError('EHOSTDOWN', message, { number: 112, outcome: 'unknown' });
}

function asMembershipError(error: unknown): Error {
  if (!(error instanceof RaftError)) return error instanceof Error ? error : silence(String(error));
  const { code, message, number, outcome } = error;
  return new MembershipError(code, message, { number, outcome });
}
