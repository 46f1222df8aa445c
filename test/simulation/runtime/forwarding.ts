import { STOPPING, type Failure } from '../../../common/counters/failure.ts';
import type {
  Call,
  EvaluateCall,
  LinkService,
  WriteCall,
} from '../../../common/counters/service.ts';
import { callMetadata } from '../../../common/grpc/call-metadata.ts';
import type { PeerId } from '../../../common/model/ids.ts';
import { percentEncoded } from '../../../common/model/lineage-path.ts';
import type {
  LeaderConnection,
  LeaderStream,
  RouterOptions,
} from '../../../server/atomic/forwarding/router.ts';
import { OriginMetadata } from '../../../server/ports/grpc/counters/origin.ts';
import type { Clock, NodeApi, Origin } from '../../../server/raft/index.ts';
import type { SimulationRandom } from '../random.ts';
import type { SimulatedNetwork } from './network.ts';
import type { ProcessGate } from './process-gate.ts';

/** The part of a running server that other members forward calls to. */
export type ForwardingTarget = {
  readonly localOf: (keyspace: string) => LinkService;
  readonly clock: Clock;
  readonly node: Pick<NodeApi<unknown>, 'origin' | 'commitPosition'>;
};

type Member = {
  readonly peer: PeerId;
  readonly gate: ProcessGate;
  readonly clock: Clock;
  readonly network: SimulatedNetwork;
  readonly random: SimulationRandom;
  readonly targetAt: (peer: PeerId) => ForwardingTarget | undefined;
};

type Invoke<Value> = (
  target: ForwardingTarget,
  reply: Call<Value> & Pick<WriteCall, 'isOnlyCopy'>,
) => void;

type OpenCall = Pick<Call<never>, 'failed'> & { readonly sentAt: number };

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
  /** Oldest first. */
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
    const [oldest] = this.#open;
    const now = this.#member.clock.now();
    return now - Math.max(oldest?.sentAt ?? now, this.#receivedAt);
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
      lock: (call) =>
        this.#send(call, ({ localOf }, reply) => localOf(keyspace).lock({ ...call, ...reply })),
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

  #losingSomeResponses(call: EvaluateCall): EvaluateCall {
    if (!this.#member.random.chance(OUTPUT_LOSS_CHANCE)) return call;
    return { ...call, succeeded: () => call.failed(CONNECTION_LOST) };
  }

  #send<Value>(call: Call<Value> & Pick<WriteCall, 'isOnlyCopy'>, invoke: Invoke<Value>): void {
    const { peer, gate, clock, network, random, targetAt } = this.#member;
    const leader = this.#leader;
    const timeoutMs = call.deadline - clock.now();
    const copies = random.chance(network.quality.duplicateChance) ? 2 : 1;
    const open = { failed: call.failed, sentAt: clock.now() };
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
        // A duplicate stands for a proxy's replay of a new stream, on which no call has this flag.
        isOnlyCopy: call.isOnlyCopy === true && copies === 1,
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
}
