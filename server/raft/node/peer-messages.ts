import type { Incarnation, Lineage, PeerId } from '../../../proto/model/ids.ts';
import { supersedes } from '../../../proto/model/lineage-path.ts';
import type { Message } from '../core/message.ts';
import { RaftError } from '../../../proto/model/error.ts';
import type { IdentityStorage } from '../storage/meta/identity-storage.ts';
import type {
  AddressedMessage,
  ReceiveRefusal,
  Refusal,
  Transport,
} from '../transport/transport.ts';
import { closureOf } from './closed-disk.ts';
import type { Logger } from './logger.ts';
import { checkMessage, type IdentityChange } from './peer-gate.ts';

/** A message that waits for the identity to be durable, with all that came after it. */
const HELD_MESSAGES_MAX = 10_000;

/** Peers whose disk and formats are remembered, members aside. */
const PEERS_REMEMBERED_MAX = 1_000;

export type PeerMessagesPorts = {
  readonly group: string;
  readonly identity: IdentityStorage;
  readonly transport: Pick<Transport, 'send'>;
  readonly logger: Logger;
  /** A node that has failed or stops takes nothing any more. */
  readonly isActive: () => boolean;
  readonly isMember: (peer: PeerId) => boolean;
  readonly deliver: (message: Message) => void;
  /** This disk serves nobody any more. */
  readonly close: () => void;
  readonly onFailure: (error: unknown) => void;
};

/** What passes between this disk and its peers: whom it listens to, and as whom it speaks. */
export class PeerMessages {
  readonly refusals: Record<ReceiveRefusal, number> = {
    unknownGroup: 0,
    clusterMismatch: 0,
    lineageMismatch: 0,
    incarnationMismatch: 0,
    notActive: 0,
    superseded: 0,
  };
  readonly #ports: PeerMessagesPorts;
  /** The disk that each peer spoke from last. */
  readonly #heard = new Map<PeerId, Incarnation>();
  #held: AddressedMessage[] | undefined;

  constructor(ports: PeerMessagesPorts) {
    this.#ports = ports;
  }

  /** Takes a message from the transport, or says why not. */
  receive(addressed: AddressedMessage): Refusal | undefined {
    if (!this.#ports.isActive()) return this.#refuse('notActive');
    if (this.#held !== undefined) {
      // An identity change is being made durable: keep the order.
      if (this.#held.length < HELD_MESSAGES_MAX) this.#held.push(addressed);
      return undefined;
    }
    const verdict = checkMessage(this.#ports.identity.current(), addressed);
    if (verdict.type === 'refuse') return this.#refuse(verdict.reason);
    if (verdict.type === 'supersede') {
      this.#supersede(verdict.by);
      return this.#refuse('lineageMismatch');
    }
    const { message } = addressed;
    this.hear(message.from, message.fromIncarnation);
    if (verdict.type === 'pass') {
      this.#ports.deliver(message);
      return undefined;
    }
    // A failure is the node's: it has been told.
    void this.changeIdentity(verdict.change, () => {
      this.#ports.deliver(message);
    }).catch(() => undefined);
    return undefined;
  }

  /** A peer did not take our messages: its history may have gone on from ours. */
  refused({ lineage }: Refusal): void {
    if (lineage === undefined || !this.#ports.isActive()) return;
    const own = this.#ports.identity.current();
    if (closureOf(own) !== undefined || own.lineage === undefined) return;
    if (supersedes(lineage, own.lineage)) this.#supersede(lineage);
  }

  /** Which disk a peer speaks from. */
  hear(peer: PeerId, incarnation: Incarnation): void {
    if (this.mayRemember(this.#heard, peer)) this.#heard.set(peer, incarnation);
  }

  /** Strangers choose their names: they must neither fill the memory nor keep members out of it. */
  mayRemember(peers: ReadonlyMap<PeerId, unknown>, peer: PeerId): boolean {
    return peers.size < PEERS_REMEMBERED_MAX || peers.has(peer) || this.#ports.isMember(peer);
  }

  send(messages: readonly Message[], atOnce: boolean): void {
    const { group, identity, transport } = this.#ports;
    const disk = identity.current();
    if (closureOf(disk) !== undefined) return;
    const { clusterId, lineage } = disk;
    transport.send(
      messages.map((message) => ({
        group,
        clusterId,
        lineage,
        message: this.#addressed(message),
      })),
      atOnce,
    );
  }

  /**
   * Makes a change of who this disk is durable and runs `then`, before any message is looked at.
   *
   * @throws RaftError EBUSY while another change is under way; EIO, and the node has failed.
   */
  async changeIdentity(change: IdentityChange, then: () => void): Promise<void> {
    if (this.#held !== undefined) {
      throw new RaftError('EBUSY', 'this disk is just being taken in; try again');
    }
    this.#held = [];
    try {
      await this.#ports.identity.update(change);
      then();
      this.#releaseHeld();
    } catch (error) {
      this.#ports.onFailure(error);
      throw error;
    }
  }

  /** Whether a change of who this disk is is being made durable. */
  isChangingIdentity(): boolean {
    return this.#held !== undefined;
  }

  /** Noted before anything else: not even a crash may make this disk a member of its group again. */
  #supersede(by: Lineage): void {
    this.#ports.logger.warn('this disk is superseded and serves nobody any more', { by });
    // It stops now; that it stays so is told once it is durable. While another change is made
    // durable, the next message leads here again.
    this.changeIdentity({ supersededBy: by }, this.#ports.close).catch(() => undefined);
  }

  #releaseHeld(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const addressed of held) this.receive(addressed);
  }

  #refuse(reason: ReceiveRefusal): Refusal {
    this.refusals[reason]++;
    // A disk that is superseded only knows of the later history, which may have been taken back since:
    // it would turn away those that are to go on.
    if (reason !== 'lineageMismatch') return { reason };
    return { reason, lineage: this.#ports.identity.current().lineage };
  }

  /**
   * A peer that the configuration does not bind, or binds no more, may be bound in its own eyes, and
   * refuses requests that name no disk. So the one is named that it has been heard from: otherwise
   * a candidate might never win, and a former member could not be added again.
   */
  #addressed(message: Message): Message {
    if (message.toIncarnation !== undefined) return message;
    return { ...message, toIncarnation: this.#heard.get(message.to) };
  }
}
