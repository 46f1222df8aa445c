import { PeerBatch } from '../../../../proto/gen/raft/v1/raft.ts';
import type { BatchEnvelope } from './wire.ts';

/** The protobuf tags of `PeerFrame.batches` and `PeerBatch.messages`. */
export const BATCH_TAG = 0x12;
export const MESSAGE_TAG = 0x42;

/** A leader has one envelope for each follower. A search must stay cheaper than an encoding. */
const ENVELOPES_MAX = 16;

/** An envelope and its encoding, which is a `raft.v1.PeerBatch` without messages. */
export type EncodedEnvelope = { readonly envelope: BatchEnvelope; readonly bytes: Uint8Array };

/**
 * The envelopes of the latest batches in one direction. An envelope is most of a typical frame and
 * rarely changes, so the sender encodes it once. The receiver parses and validates it once, except
 * in frames with several batches, which only a process with several groups sends regularly.
 */
export class RecentEnvelopes {
  readonly #recent: EncodedEnvelope[] = [];

  /** Remembers a valid envelope, and returns it with its encoding. */
  add(envelope: BatchEnvelope): EncodedEnvelope {
    for (const known of this.#recent) if (isSameEnvelope(known.envelope, envelope)) return known;
    const added = {
      envelope,
      bytes: PeerBatch.encode({ ...envelope, messages: [] }).finish(),
    };
    if (this.#recent.unshift(added) > ENVELOPES_MAX) this.#recent.pop();
    return added;
  }

  /** Returns the envelope that `frame` has at `offset`, directly before a message. */
  findAt(frame: Uint8Array, offset: number): EncodedEnvelope | undefined {
    return this.#recent.find(({ bytes }) => {
      if (frame[offset + bytes.length] !== MESSAGE_TAG) return false;
      let at = bytes.length - 1;
      while (at >= 0 && frame[offset + at] === bytes[at]) at--;
      return at < 0;
    });
  }
}

export function isSameEnvelope(a: BatchEnvelope, b: BatchEnvelope): boolean {
  return (
    a.to === b.to &&
    a.from === b.from &&
    a.group === b.group &&
    a.clusterId === b.clusterId &&
    a.lineage === b.lineage &&
    a.fromIncarnation === b.fromIncarnation &&
    a.toIncarnation === b.toIncarnation
  );
}
