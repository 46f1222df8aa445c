import { randomBytes } from 'node:crypto';
import type { LogIndex, PeerId } from '../../../../common/model/ids.ts';
import type { SnapshotReader } from '../../storage/snapshot/snapshot-storage.ts';
import type { SnapshotCopySource } from '../../transport/transport.ts';
import type { Clock } from '../../clock/clock.ts';

/** An offer expires this long after its last use. */
const LIFETIME_MS = 600_000;

/** Open offers per follower: the newest, and an older one that it may still be downloading. */
const OFFERS_PER_PEER_MAX = 2;

type Offer = {
  readonly to: PeerId;
  readonly reader: SnapshotReader;
  /** The first host that used the offer. Other hosts are rejected even if they know the ID. */
  fetchedBy: string | undefined;
  cancelExpiry: () => void;
};

/** Returns an unguessable ID for an offered snapshot: 128 random bits in hex. */
export function newCopyId(): string {
  return randomBytes(16).toString('hex');
}

/** The snapshots that followers may download for a limited time, under unguessable IDs. */
export class SnapshotOffers {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #newCopyId: () => string;
  readonly #offers = new Map<string, Offer>();

  constructor(clock: Pick<Clock, 'after'>, newId = newCopyId) {
    this.#clock = clock;
    this.#newCopyId = newId;
  }

  /** Takes ownership of `reader` and resolves with the ID under which it is offered. */
  async add(to: PeerId, reader: SnapshotReader): Promise<string> {
    const copyId = this.#newCopyId();
    const older = [...this.#offers].filter(([, other]) => other.to === to).map(([id]) => id);
    for (const id of older.slice(0, 1 - OFFERS_PER_PEER_MAX)) await this.#withdraw(id);
    const offer: Offer = { to, reader, fetchedBy: undefined, cancelExpiry: () => undefined };
    this.#offers.set(copyId, offer);
    this.#extend(copyId, offer);
    return copyId;
  }

  /** Returns the snapshot that the host `fetcher` may download under `copyId`, if any. */
  source(
    copyId: string,
    fetcher: string,
    isAwaited: (peer: PeerId) => boolean = () => false,
  ): SnapshotCopySource | undefined {
    const offer = this.#offers.get(copyId);
    if (offer === undefined || (offer.fetchedBy ??= fetcher) !== fetcher) return undefined;
    this.#extend(copyId, offer);
    const { reader } = offer;
    return {
      files: reader.files,
      read: (name, offset, bytesMax) => reader.read(name, offset, bytesMax),
      isUrgent: () => isAwaited(offer.to),
    };
  }

  /** Withdraws the offers that `to` no longer needs, because it has stored up to `matchIndex`. */
  async withdrawInstalled(to: PeerId, matchIndex: LogIndex): Promise<void> {
    const installed = [...this.#offers].filter(
      ([, offer]) => offer.to === to && offer.reader.meta.lastIncluded.index <= matchIndex,
    );
    await Promise.all(installed.map(([copyId]) => this.#withdraw(copyId)));
  }

  async close(): Promise<void> {
    await Promise.all([...this.#offers.keys()].map((copyId) => this.#withdraw(copyId)));
  }

  #extend(copyId: string, offer: Offer): void {
    offer.cancelExpiry();
    offer.cancelExpiry = this.#clock.after(LIFETIME_MS, () => {
      void this.#withdraw(copyId);
    });
  }

  async #withdraw(copyId: string): Promise<void> {
    const offer = this.#offers.get(copyId);
    if (offer === undefined) return;
    this.#offers.delete(copyId);
    offer.cancelExpiry();
    await offer.reader.close();
  }
}
