import type { PeerId } from '../../../proto/model/ids.ts';
import {
  checkForwarder,
  type ForwardingTransport,
  type LeaderLink,
  type LeaderService,
} from '../../../server/atomic/forwarding/transport.ts';
import { STOPPING, type Failure } from '../../../proto/counters/failure.ts';
import type { Call } from '../../../proto/counters/service.ts';
import type { Clock, NodeApi, Origin } from '../../../server/raft/index.ts';
import type { SimulationRandom } from '../random.ts';
import type { SimulatedNetwork } from './network.ts';
import type { ProcessGate } from './process-gate.ts';

/** The part of a running server that other members forward calls to. */
export type ForwardingTarget = {
  readonly local: LeaderService;
  readonly clock: Clock;
  readonly node: Pick<NodeApi<unknown>, 'origin' | 'commitPosition'>;
};

type Sender = {
  readonly peer: PeerId;
  readonly gate: ProcessGate;
  readonly clock: Clock;
  readonly network: SimulatedNetwork;
  readonly random: SimulationRandom;
  readonly targetAt: (peer: PeerId) => ForwardingTarget | undefined;
};

type Route = { readonly leader: PeerId; readonly origin: Origin };

const CONNECTION_LOST: Failure = {
  outcome: 'unknown',
  code: 'unavailable',
  reason: 'EHOSTUNREACH',
  message: 'the connection to the leader was lost',
};

/** Forwards calls over the simulated network, which loses, delays, reorders and duplicates them. */
export function simulatedForwarding(sender: Sender): ForwardingTransport {
  return {
    connect: (leader, origin): LeaderLink => {
      const route = { leader, origin };
      const send = <Value>(call: Call<Value>, invoke: Invoke<Value>): void => {
        forward(sender, route, { call, invoke });
      };
      return {
        write: (call) => send(call, (local, reply) => local.write({ ...call, ...reply })),
        read: (call) => send(call, (local, reply) => local.read({ ...call, ...reply })),
        list: (call) => send(call, (local, reply) => local.list({ ...call, ...reply })),
        ping: (call) =>
          send(call, (_local, reply) => {
            reply.succeeded(undefined, sender.targetAt(leader)?.node.commitPosition());
          }),
        registerSession: (call) =>
          send(call, (local, reply) => local.registerSession({ ...call, ...reply })),
        closeSession: (call) =>
          send(call, (local, reply) => local.closeSession({ ...call, ...reply })),
        // Calls in flight may still arrive, as bytes in a socket's buffer do.
        close: () => undefined,
      };
    },
  };
}

type Invoke<Value> = (local: LeaderService, reply: Call<Value>) => void;

function forward<Value>(
  { peer, gate, clock, network, random, targetAt }: Sender,
  { leader, origin }: Route,
  { call, invoke }: { readonly call: Call<Value>; readonly invoke: Invoke<Value> },
): void {
  const timeoutMs = call.deadline - clock.now();
  const copies = random.chance(network.quality.duplicateChance) ? 2 : 1;
  let isOpen = true;
  const complete = (report: () => void): void => {
    if (!isOpen || !gate.isAlive()) return;
    isOpen = false;
    report();
  };
  const respond = (report: () => void): void => {
    network.carry(leader, peer, () => complete(report));
  };
  const failed = (failure: Failure): void => {
    // The rejection of one copy does not show that the other had no effect.
    respond(() => call.failed(copies > 1 ? CONNECTION_LOST : failure));
  };
  const deliver = (): void => {
    const target = targetAt(leader);
    const rejection = target && checkForwarder(target.node.origin(), origin);
    if (target === undefined || rejection !== undefined) {
      failed(rejection ?? STOPPING);
      return;
    }
    invoke(target.local, {
      deadline: target.clock.now() + timeoutMs,
      seen: call.seen,
      succeeded: (value, position) => respond(() => call.succeeded(value, position)),
      failed,
    });
  };
  for (let copy = 0; copy < copies; copy++) {
    // The sender notices a loss only some of the time.
    if (network.carry(peer, leader, deliver) || random.chance(0.5)) continue;
    clock.afterPendingInput(() => complete(() => call.failed(CONNECTION_LOST)));
  }
}
