// Lets the leader deny a delayed request for a lock whose caller has already unlocked the token. A
// request's arrival is the newest log entry that its member knew of when the request came in. A
// grant would block the lock for a whole TTL, and a Redis connection's barrier does not prevent it,
// because the unlock may use another member.
//
// Every unlock therefore enters the log, even if its token holds nothing. For example, a follower
// notes entry 40, and the network delays its request. The unlock becomes entry 41, so the leader
// denies the request. If the caller asks again, the arrival is 41, and it can be granted. A member
// that has not yet received entry 41 cannot show that, so one such request may be denied needlessly.
//
// A request that is older than the records is denied too, or times out if it waits. A batch that
// reads, and both locks and unlocks one token, runs as a procedure, so that a connection's own
// unlock does not cancel the request behind it.
import { FIXED_BYTES } from '../../common/model/memory-plan.ts';
import { laterEntry } from '../../common/counters/arrivals.ts';
import { compareLogIds, type EntryId } from '../../common/model/ids.ts';
import type { Key } from '../../common/counters/operation.ts';

/** The size of each of the two generations. It has room for about 14,000 UUIDs. */
const GENERATION_BYTES_MAX = FIXED_BYTES.recentUnlocks / 2;
/** A map's entry, a string's header and an `EntryId`. */
const RECORD_OVERHEAD_BYTES = 112;

/** For each keyspace, the entry that last unlocked each token, and the latest of those entries. */
type Generation = Map<string, { readonly tokens: Map<string, EntryId>; latest: EntryId }>;

/** Whether a token was unlocked after a request arrived. It is `unknown` if that is too long ago. */
export type UnlockCheck = 'no' | 'yes' | 'unknown';

/**
 * The tokens that recent log entries have unlocked. Every member keeps them in memory, so that a new
 * leader knows them too. They are not part of the replicated state, and apply never reads them.
 */
export class RecentUnlocks {
  #newer: Generation = new Map();
  #older: Generation = new Map();
  #newerBytes = 0;
  /** For each keyspace, the latest entry whose unlocks may have been evicted. */
  readonly #evicted = new Map<string, EntryId>();
  #snapshot: EntryId | undefined;
  readonly #generationBytesMax: number;

  constructor(generationBytesMax = GENERATION_BYTES_MAX) {
    this.#generationBytesMax = generationBytesMax;
  }

  record(keyspace: string, database: number, token: Key, entry: EntryId): void {
    if (this.#newerBytes >= this.#generationBytesMax) this.#evictOlder();
    const id = `${database} ${token}`;
    const records = this.#newer.get(keyspace) ?? {
      tokens: new Map<string, EntryId>(),
      latest: entry,
    };
    this.#newer.set(keyspace, records);
    const known = records.tokens.get(id);
    if (known === undefined) this.#newerBytes += RECORD_OVERHEAD_BYTES + id.length;
    records.tokens.set(id, laterEntry(known, entry));
    records.latest = laterEntry(records.latest, entry);
  }

  /** Call it after loading a snapshot, which does not tell what its entries have unlocked. */
  skipTo(lastIncluded: EntryId): void {
    this.#snapshot = lastIncluded;
  }

  check(keyspace: string, database: number, token: Key, arrival: EntryId | undefined): UnlockCheck {
    if (arrival === undefined) return 'no';
    const id = `${database} ${token}`;
    const isLater = (entry: EntryId | undefined) =>
      entry !== undefined && compareLogIds(arrival, entry) < 0;
    for (const generation of [this.#newer, this.#older]) {
      if (isLater(generation.get(keyspace)?.tokens.get(id))) return 'yes';
    }
    return isLater(this.#evicted.get(keyspace)) || isLater(this.#snapshot) ? 'unknown' : 'no';
  }

  #evictOlder(): void {
    for (const [keyspace, { latest }] of this.#older) {
      this.#evicted.set(keyspace, laterEntry(this.#evicted.get(keyspace), latest));
    }
    this.#older = this.#newer;
    this.#newer = new Map();
    this.#newerBytes = 0;
  }
}
