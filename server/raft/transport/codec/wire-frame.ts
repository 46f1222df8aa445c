import type { Incarnation, Lineage, PeerId } from '../../../../proto/model/ids.ts';
import type { AddressedMessage, ReceiveRefusal } from '../transport.ts';
import type { BatchEnvelope } from './wire.ts';

/** Who speaks on a connection and which formats it reads; both versions 0: no node there yet. */
export type Hello = {
  readonly formatVersionMin: number;
  readonly formatVersionMax: number;
  readonly nodes: readonly HelloNode[];
};

export type HelloNode = {
  readonly group: string;
  readonly peer: PeerId;
  readonly incarnation: Incarnation;
};

/** Tells a sender that `peer` did not take its messages, and why. */
export type RefusedNotice = {
  readonly group: string;
  readonly peer: PeerId;
  readonly reason: ReceiveRefusal;
  /** The history of the one that refused, when that is why. */
  readonly lineage?: Lineage | undefined;
};

/** Why a server will not talk to the one that has connected: the last thing it says. */
export type GoAway = {
  readonly reason: string;
  /** It would, to one that shows the right secret. */
  readonly denied: boolean;
};

/** What one side writes at once. */
export type Frame = {
  readonly hello?: Hello;
  readonly messages?: readonly AddressedMessage[];
  readonly refused?: readonly RefusedNotice[];
  /** What the servers of a cluster have in common, with the first greeting of whoever connects. */
  readonly secret?: string;
  readonly goAway?: GoAway;
};

/** Messages that share an envelope, as received. */
export type ReceivedBatch = {
  readonly envelope: BatchEnvelope;
  readonly messages: readonly AddressedMessage[];
};

/** A frame as received: what could be read, and what was wrong with the rest. */
export type ReceivedFrame = {
  readonly hello: Hello | undefined;
  readonly batches: readonly ReceivedBatch[];
  readonly refused: readonly RefusedNotice[];
  readonly secret: string;
  readonly goAway: GoAway | undefined;
  /** One sentence for each part that was dropped. */
  readonly malformed: readonly string[];
};
