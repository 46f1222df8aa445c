import { STOPPING, type Failure } from '../../../common/counters/failure.ts';
import { WAIT_KEEPALIVE_MS } from '../../../common/counters/locks.ts';
import type {
  Call,
  EvaluateCall,
  LinkService,
  LockCall,
  WriteCall,
} from '../../../common/counters/service.ts';
import { callMetadata } from '../../../common/grpc/call-metadata.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import { percentEncoded } from '../../../common/model/lineage-path.ts';
import type {
  LeaderConnection,
  LeaderStream,
} from '../../../server/atomic/forwarding/leader-link.ts';
import type { RouterOptions } from '../../../server/atomic/forwarding/router.ts';
import { OriginMetadata } from '../../../server/ports/grpc/counters/origin.ts';
import { canUseEvidence } from '../../../server/ports/grpc/counters/stream-evidence.ts';
import type { Clock, NodeApi, Origin } from '../../../server/raft/index.ts';
import type { RequestDelays } from '../locks/request-delays.ts';
import type { SimulationRandom } from '../random.ts';
import type { SimulatedNetwork } from './network.ts';
import type { ProcessGate } from './process-gate.ts';

/** The part of a running server that other members forward calls to. */
export type ForwardingTarget = {
  readonly localOf: (keyspace: string) => LinkService;
  readonly clock: Clock;
  readonly node: Pick<NodeApi<unknown>, 'origin' | 'commitPosition' | 'evidenceFor'>;
};

type Member = {
  readonly peer: PeerId;
  readonly gate: ProcessGate;
  readonly clock: Clock;
  readonly network: SimulatedNetwork;
  readonly random: SimulationRandom;
  readonly delays: RequestDelays;
  readonly targetAt: (peer: PeerId) => ForwardingTarget | undefined;
};

type Invoke<Value> = (
  target: ForwardingTarget,
  reply: Call<Value> & Pick<WriteCall, 'isOnlyCopy'>,
) => void;

/** From `dueAt` on, a missing response counts as silence. */
type OpenCall = Pick<Call<never>, 'failed'> & { readonly dueAt: number };

const CONNECTION_LOST: Failure = {
  outcome: 'unknown',
  code: 'unavailable',
  reason: 'EHOSTUNREACH',
  message: 'the connection to the leader was lost',
};

/** Network faults alone would rarely make a member resend procedures that were applied. */
const OUTPUT_LOSS_CHANCE = 0.05;

/** Forwards calls over the simulated network, which loses, delays, reorders and duplicates them. */
export function simulatedForwarding(member: Member): RouterOptions['connect'] {
  return (leader, origin) => new SimulatedConnection(member, leader, origin);
}

class SimulatedConnection implements LeaderConnection {
  readonly #member: Member;
  readonly #leader: PeerId;
  readonly #metadata: ReturnType<typeof callMetadata>;
  readonly #open = new Set<OpenCall>();
  #receivedAt = 0;
  readonly #streams = new Map<string, LeaderStream>();

  constructor(member: Member, leader: PeerId, { lineage, clusterId }: Origin) {
    this.#member = member;
    this.#leader = leader;
    const origin = { lineage: percentEncoded(lineage), clusterId: percentEncoded(clusterId) };
    this.#metadata = callMetadata('simulated', origin);
  }

  stream(keyspace: string): LeaderStream {
    const stream = this.#streams.get(keyspace) ?? this.#newStream(keyspace);
    this.#streams.set(keyspace, stream);
    return stream;
  }

  silentMs(): number {
    const now = this.#member.clock.now();
    const dueAt = Math.min(now, ...Array.from(this.#open, (call) => call.dueAt));
    return now - Math.max(dueAt, this.#receivedAt);
  }

  /** The simulated network has no accept queues. */
  isQueued(): boolean {
    return false;
  }

  /** Calls in flight may still arrive, as bytes in a socket's buffer do. */
  close(): void {
    const open = [...this.#open];
    this.#open.clear();
    for (const { failed } of open) failed(CONNECTION_LOST);
  }

  #newStream(keyspace: string): LeaderStream {
    return {
      write: (call) =>
        this.#send(call, ({ localOf }, reply) => localOf(keyspace).write({ ...call, ...reply })),
      read: (call) =>
        this.#send(call, ({ localOf }, reply) => localOf(keyspace).read({ ...call, ...reply })),
      evaluate: (call) =>
        this.#send(this.#losingSomeResponses(call), ({ localOf }, reply) =>
          localOf(keyspace).evaluate({ ...call, ...reply }),
        ),
      list: (call) =>
        this.#send(call, ({ localOf }, reply) => localOf(keyspace).list({ ...call, ...reply })),
      lock: (call) => this.#lock(keyspace, call),
      registerSession: (call) =>
        this.#send(call, ({ localOf }, reply) =>
          localOf(keyspace).registerSession({ ...call, ...reply }),
        ),
      closeSession: (call) =>
        this.#send(call, ({ localOf }, reply) =>
          localOf(keyspace).closeSession({ ...call, ...reply }),
        ),
      ping: (call) =>
        this.#send(call, ({ node }, reply) => reply.succeeded(undefined, node.commitPosition())),
    };
  }

  /** The leader learns of a cancellation or a closed connection by a message, which can be lost. */
  #lock(keyspace: string, call: LockCall): void {
    const { peer, clock, network, targetAt } = this.#member;
    const { request, arrivals, signal } = call;
    const waitMs = Math.max(0, call.waitsUntil - clock.now());
    const atLeader = new AbortController();
    const receiver = targetAt(this.#leader);
    const cancel = (): void => {
      network.carry(peer, this.#leader, () => {
        // The listeners of a process that has ended must not run.
        if (targetAt(this.#leader) === receiver) atLeader.abort();
      });
    };
    signal.addEventListener('abort', cancel);
    const succeeded: LockCall['succeeded'] = (result, position) => {
      signal.removeEventListener('abort', cancel);
      call.succeeded(result, position);
    };
    const failed = (failure: Failure): void => {
      signal.removeEventListener('abort', cancel);
      if (failure === CONNECTION_LOST) cancel();
      call.failed(failure);
    };
    this.#send(
      { ...call, succeeded, failed },
      (target, reply) => {
        const waitsUntil = target.clock.now() + waitMs;
        target
          .localOf(keyspace)
          .lock({ ...reply, request, arrivals, waitsUntil, signal: atLeader.signal });
      },
      Math.min(waitMs, WAIT_KEEPALIVE_MS),
    );
  }

  #losingSomeResponses(call: EvaluateCall): EvaluateCall {
    if (!this.#member.random.chance(OUTPUT_LOSS_CHANCE)) return call;
    return { ...call, succeeded: () => call.failed(CONNECTION_LOST) };
  }

  #send<Value>(
    call: Call<Value> & Pick<WriteCall, 'isOnlyCopy' | 'arrivals'>,
    invoke: Invoke<Value>,
    heldMs = 0,
  ): void {
    const { peer, gate, clock, network, random, delays, targetAt } = this.#member;
    const leader = this.#leader;
    const timeoutMs = call.deadline - clock.now();
    const evidence = canUseEvidence(call) ? targetAt(peer)?.node.evidenceFor(leader) : undefined;
    const copies = random.chance(network.quality.duplicateChance) ? 2 : 1;
    const open = { failed: call.failed, dueAt: clock.now() + heldMs };
    this.#open.add(open);
    const complete = (report: () => void): void => {
      if (!gate.isAlive() || !this.#open.delete(open)) return;
      this.#receivedAt = clock.now();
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
      const origin = target && new OriginMetadata(() => target.node.origin());
      const rejection = origin?.checkMember(this.#metadata);
      if (target === undefined || rejection !== undefined) {
        failed(rejection ?? STOPPING);
        return;
      }
      invoke(target, {
        deadline: target.clock.now() + timeoutMs,
        seen: call.seen,
        evidence,
        // A duplicate stands for a proxy's replay of a new stream, on which no call has this flag.
        isOnlyCopy: call.isOnlyCopy === true && copies === 1,
        succeeded: (value, position) => respond(() => call.succeeded(value, position)),
        failed,
      });
    };
    for (let copy = 0; copy < copies; copy++) {
      if (delays.postpone(call, () => network.carry(peer, leader, deliver))) continue;
      // The sender notices a loss only some of the time.
      if (network.carry(peer, leader, deliver) || random.chance(0.5)) continue;
      clock.afterPendingInput(() => complete(() => call.failed(CONNECTION_LOST)));
    }
  }
}
