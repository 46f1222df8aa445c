import type { Incarnation, Lineage, PeerId } from '../../../../common/model/ids.ts';
import type { AddressedMessage, RejectionReason } from '../transport.ts';
import type { BatchEnvelope } from './wire.ts';

/** The handshake: a server's nodes and supported formats. Both versions are 0 without nodes. */
export type Hello = {
  readonly formatVersionMin: number;
  readonly formatVersionMax: number;
  readonly formatVersionKept?: number | undefined;
  readonly nodes: readonly HelloNode[];
  /** Whether the server supports batches that omit a repeated envelope. */
  readonly omitsEnvelopes?: boolean;
};

export type HelloNode = {
  readonly group: string;
  readonly peer: PeerId;
  readonly incarnation: Incarnation;
};

/** Notifies a sender that `peer` rejected its messages, and why. */
export type RejectionNotice = {
  readonly group: string;
  readonly peer: PeerId;
  readonly reason: RejectionReason;
  /** The rejecting peer's lineage, if the reason is a lineage mismatch. */
  readonly lineage?: Lineage | undefined;
};

/** The contents of one gRPC message on a peer stream. */
export type Frame = {
  readonly hello?: Hello;
  readonly messages?: readonly AddressedMessage[];
  readonly rejections?: readonly RejectionNotice[];
};

/** Messages that share an envelope, as received. */
export type ReceivedBatch = {
  readonly envelope: BatchEnvelope;
  readonly messages: readonly AddressedMessage[];
};

/** The valid parts of a received frame, and the errors in the rest. */
export type ReceivedFrame = {
  readonly hello: Hello | undefined;
  readonly batches: readonly ReceivedBatch[];
  readonly rejections: readonly RejectionNotice[];
  /** One error message for each dropped part. */
  readonly malformed: readonly string[];
  /** The frame or a whole batch was dropped, and with it perhaps a change of the envelope. */
  readonly hasLostBatches: boolean;
};
