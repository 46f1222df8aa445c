// How keyspaces divide a group's memory. All members must admit and evict the same data, so these
// rules and sizes are part of the data format.
//
// A keyspace's limit covers its keys, reservations, request IDs and client sessions. Its callers can
// always make room, so it may exceed the limit by three reserves: for sessions, which evict its
// oldest; for the request IDs of batches that only delete and settle; and for settlements, which
// displace its oldest. The keyspaces without a limit share the rest of the budget, and one reserve
// for those request IDs. Lowering a limit removes no keys, so while one keyspace holds more than its
// part, another can be full below its limit.
import { FIXED_BYTES, RESERVE_BYTES_MIN, reserveOf } from '../../../common/model/memory-plan.ts';
import type { Sessions } from './retries/sessions.ts';
import type { Settings } from './settings.ts';

/** Bounds the time for forgetting settlements. It holds 65,000 that have a UUID and one amount. */
const SETTLEMENT_BYTES_MAX = 8 << 20;

/** A keyspace's part of the memory in logical bytes, which depends only on which keyspaces exist. */
export class Allotment {
  /** Undefined if the keyspace shares the remainder of the budget. */
  limitBytes: number | undefined = undefined;
  clientSessionBytesMax = FIXED_BYTES.clientSessions;
  /** A reserve beside the limit, so that settlements never take the memory of other data. */
  settlementBytesMax = SETTLEMENT_BYTES_MAX;
}

/**
 * The logical sizes, in bytes, up to which one keyspace may grow, given what all keyspaces hold. They
 * can be below its usage.
 */
export type Quota = {
  /** The keyspace's limit, or the part of the budget that it shares with the others that have none. */
  readonly memoryBytes: number;
  /** For the keys and reservations. */
  readonly keyBytesMax: number;
  readonly requestBytesMax: number;
  /** Replaces `requestBytesMax` for a batch that only deletes and settles. */
  readonly freeingRequestBytesMax: number;
};

/** A keyspace, as far as its memory is concerned. */
type Tenant = {
  readonly name: string;
  readonly allotment: Allotment;
  readonly keyBytes: number;
  readonly requestBytes: number;
  readonly sessions: Sessions;
};

/** The division of the memory that follows from one version of the settings. */
export class BudgetDivision {
  /** The active limits. If those of the settings exceed the budget, all are reduced in proportion. */
  readonly limits: ReadonlyMap<string, number>;
  readonly #budgetBytes: number;
  /** The part of the budget for the keyspaces without a limit. */
  readonly remainderBytes: number;
  /** The same part of the capacity for request IDs. */
  readonly sharedRequestBytes: number;

  constructor(settings: Settings | undefined) {
    const budget = settings?.memoryBudgetBytes ?? Infinity;
    const desired = [...(settings?.keyspaceLimits ?? [])];
    const sum = desired.reduce((bytes, [, limit]) => bytes + BigInt(limit), 0n);
    const activeOf = (limit: number): number =>
      sum > budget ? Number((BigInt(limit) * BigInt(budget)) / sum) : limit;
    this.limits = new Map(desired.map(([name, limit]) => [name, activeOf(limit)]));
    this.#budgetBytes = budget;
    this.remainderBytes = Math.max(0, budget - Number(sum));
    const share = sum === 0n ? 1 : this.remainderBytes / Math.max(1, budget);
    this.sharedRequestBytes = Math.floor((settings?.requestBytesMax ?? 0) * share);
  }

  /** Sets the allotments, and evicts the sessions beyond them. */
  assign(tenants: readonly Tenant[]): void {
    const sharing = tenants.filter(({ name }) => !this.limits.has(name)).length;
    for (const { name, allotment, sessions } of tenants) {
      const limit = this.limits.get(name);
      allotment.limitBytes = limit;
      const reserveBytes = reserveOf(limit ?? this.remainderBytes / sharing);
      allotment.settlementBytesMax = Math.min(SETTLEMENT_BYTES_MAX, reserveBytes);
      allotment.clientSessionBytesMax =
        limit === undefined
          ? Math.floor(FIXED_BYTES.clientSessions / sharing)
          : Math.min(FIXED_BYTES.clientSessions, reserveOf(limit));
      sessions.evictBeyond(allotment.clientSessionBytesMax, false);
    }
  }

  /** Returns the quota of one of `tenants`, from what they hold now. */
  quotaOf(tenant: Tenant, tenants: readonly Tenant[]): Quota {
    let sharedKeyBytes = 0;
    let sharedRequestBytes = 0;
    let limitedBytes = 0;
    for (const other of tenants) {
      if (other === tenant) continue;
      const { keyBytes, requestBytes } = other;
      const { limitBytes } = other.allotment;
      if (limitBytes === undefined) {
        sharedKeyBytes += keyBytes;
        sharedRequestBytes += requestBytes;
      } else {
        // Request IDs beyond the limit are in the reserve, which is not part of the budget.
        limitedBytes += Math.max(keyBytes, Math.min(limitBytes, keyBytes + requestBytes));
      }
    }
    // It is below the keyspace's own part only while another still holds more than a lowered limit.
    const unusedBytes = this.#budgetBytes - sharedKeyBytes - limitedBytes;
    const { limitBytes } = tenant.allotment;
    if (limitBytes === undefined) {
      const requestBytesMax = this.sharedRequestBytes - sharedRequestBytes;
      const withReserve = requestBytesMax + reserveOf(this.sharedRequestBytes);
      return {
        memoryBytes: this.remainderBytes,
        keyBytesMax: Math.min(unusedBytes, this.remainderBytes - sharedKeyBytes),
        requestBytesMax,
        freeingRequestBytesMax: Math.max(RESERVE_BYTES_MIN, withReserve),
      };
    }
    const bytes = Math.min(unusedBytes, limitBytes);
    const sessionBytes = tenant.sessions.bytesOf(false);
    return {
      memoryBytes: limitBytes,
      keyBytesMax: bytes - tenant.requestBytes - sessionBytes,
      requestBytesMax: bytes - tenant.keyBytes - sessionBytes,
      freeingRequestBytesMax: Math.max(0, bytes - tenant.keyBytes) + reserveOf(limitBytes),
    };
  }
}

/**
 * Evicts members' sessions beyond their quota, each from the keyspace that then holds the most. Equal
 * parts would be too small for one busy keyspace among many idle ones.
 */
export function evictMemberSessions(tenants: readonly Tenant[]): void {
  for (;;) {
    let totalBytes = 0;
    let largest: Sessions | undefined;
    for (const { sessions } of tenants) {
      totalBytes += sessions.bytesOf(true);
      if (largest === undefined || sessions.bytesOf(true) > largest.bytesOf(true)) {
        largest = sessions;
      }
    }
    if (largest === undefined || totalBytes <= FIXED_BYTES.memberSessions) return;
    largest.evictBeyond(largest.bytesOf(true) - 1, true);
  }
}
