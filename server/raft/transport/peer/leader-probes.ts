import { peerAddress } from '../../../../common/model/peer-id.ts';
import { OutgoingStream } from './outgoing-stream.ts';
import { PairMap, type Pair } from './pair-map.ts';
import type { TransportContext } from './transport-context.ts';

type Probe = {
  readonly stream: OutgoingStream;
  /** What to do for each follower if the probe fails. */
  readonly onFailure: PairMap<() => void>;
};

/**
 * Distinguishes a dead leader from a stream that a proxy has cut. The status of the stream cannot do
 * that, and a proxy accepts connections for a dead backend, so the follower attempts a full
 * handshake with the leader. Only a failed attempt shortens its election timeout.
 */
export class LeaderProbes {
  readonly #context: TransportContext;
  /** By address: the groups of one server share a probe. */
  readonly #probes = new Map<string, Probe>();

  constructor(context: TransportContext) {
    this.#context = context;
  }

  /**
   * Reports that the stream with the requests of `pair.from` has ended. Does nothing unless that node is
   * the leader of `pair.to`.
   *
   * @param isReopened - whether requests have since arrived on a new stream.
   */
  streamEnded(pair: Pair, isReopened: () => boolean): void {
    const { registry } = this.#context;
    const { group, from, to } = pair;
    if (registry.receiverOf(group, to)?.follows(from) !== true) return;
    const probe = this.#probes.get(peerAddress(from)) ?? this.#start(pair);
    probe.onFailure.set(pair, () => {
      if (!isReopened()) registry.receiverOf(group, to)?.disconnected(from);
    });
  }

  close(): void {
    for (const { stream } of this.#probes.values()) stream.close();
    this.#probes.clear();
  }

  #start({ from }: Pair): Probe {
    const address = peerAddress(from);
    const onFailure = new PairMap<() => void>();
    const stream: OutgoingStream = new OutgoingStream(this.#context, from, {
      opened: () => {
        this.#probes.delete(address);
        stream.close();
      },
      lost: () => {
        this.#probes.delete(address);
        for (const report of onFailure.values()) report();
      },
    });
    const probe = { stream, onFailure };
    this.#probes.set(address, probe);
    return probe;
  }
}
