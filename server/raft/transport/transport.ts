import type { Incarnation, Lineage, PeerId } from '../../../common/model/ids.ts';
import type { Message } from '../core/message.ts';
import type { SnapshotFile } from '../storage/snapshot/snapshot-storage.ts';

/** A Raft message with the fields that the receiving node validates before handling it. */
export type AddressedMessage = {
  readonly group: string;
  readonly clusterId: string;
  /** The sender's lineage; undefined for a new member that has none yet. */
  readonly lineage: Lineage | undefined;
  readonly message: Message;
};

/** Why a node rejected a message. The reason is counted, logged and returned to the sender. */
export const REJECTION_REASONS = [
  'unknownGroup',
  'clusterMismatch',
  'lineageMismatch',
  'incarnationMismatch',
  'notActive',
  'superseded',
] as const;
export type RejectionReason = (typeof REJECTION_REASONS)[number];

/** A node's rejection of a message. `lineage` is set for a lineage mismatch. */
export type MessageRejection = {
  readonly reason: RejectionReason;
  readonly lineage?: Lineage | undefined;
};

/** The callbacks of a node that is registered with a transport. */
export type Receiver = {
  /** Accepts a message or returns why it is rejected. Must not throw or block. */
  receive(message: AddressedMessage): MessageRejection | undefined;
  /** A peer rejected messages from this node's group. */
  rejected(rejection: MessageRejection): void;
  /** The connection to `peer` broke or could not be established. */
  unreachable(peer: PeerId): void;
  /** Whether this node is a follower of `peer`. */
  follows(peer: PeerId): boolean;
  /** The stream from the leader `peer` ended, and an immediate attempt to connect to it failed. */
  disconnected(peer: PeerId): void;
  /** A handshake with `peer` finished, or failed because the servers share no format version. */
  announced(peer: PeerId, announcement: PeerAnnouncement): void;
  /**
   * Returns the snapshot that this node offers under `copyId`. Undefined if the offer has expired
   * or a host other than `reader` used it first.
   */
  openCopy(copyId: string, reader: string): SnapshotCopySource | undefined;
};

export type PeerAnnouncement = {
  readonly incarnation: Incarnation;
  readonly formatVersionMin: number;
  readonly formatVersionMax: number;
  readonly formatVersionKept?: number | undefined;
};

/** The files of an offered snapshot, as served to a follower. */
export type SnapshotCopySource = {
  readonly files: readonly SnapshotFile[];
  read(name: string, offset: number, bytesMax: number): Promise<Uint8Array>;
  /** Whether commits currently wait for the follower. */
  readonly isUrgent?: () => boolean;
};

/** Downloads the files of an offered snapshot in bounded, checksummed chunks. */
export type SnapshotCopyClient = {
  list(signal: AbortSignal): Promise<readonly SnapshotFile[]>;
  read(
    name: string,
    offset: number,
    options: { readonly bytesMax: number; readonly signal: AbortSignal },
  ): Promise<Uint8Array>;
  /** Whether the leader reported with the latest chunk that commits wait for this node. */
  isUrgent?(): boolean;
  close(): void;
};

export type LocalNode = {
  readonly group: string;
  readonly peer: PeerId;
  readonly announcement: PeerAnnouncement;
};

export type CopyRequest = {
  readonly group: string;
  readonly local: PeerId;
  readonly peer: PeerId;
  readonly copyId: string;
};

/** Carries messages between the nodes of a group. Several groups share one transport and port. */
export type Transport = {
  /** Registers a node and returns the function that unregisters it. */
  register(local: LocalNode, receiver: Receiver): () => void;
  /**
   * Queues messages without blocking or throwing. Requests use a stream that this side opens, and
   * responses use the stream of their request. Undeliverable messages are dropped, because Raft
   * retries. Messages queued for one peer in the same turn of the event loop share one write.
   *
   * @param immediately - flush before returning, unless several groups share this transport.
   */
  send(messages: readonly AddressedMessage[], immediately?: boolean): void;
  /** Opens a separate channel for downloading a snapshot. */
  openCopy(from: CopyRequest): SnapshotCopyClient;
};
