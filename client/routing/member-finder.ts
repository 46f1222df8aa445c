import { performance } from 'node:perf_hooks';
import type { PeerId } from '../../proto/model/ids.ts';
import type { LeaderFinder } from './leader-finder.ts';
import type { RouteTable } from './route-table.ts';
import type { ServerFinder } from './server-finder.ts';

/** A failed member is avoided for this long if other members are available. */
const SUSPICION_MS = 2_000;

export type MemberFinderOptions = {
  readonly group: string;
  readonly table: RouteTable;
  /** Used when all members have failed, to wait for a leader and discover new members. */
  readonly leaders: LeaderFinder;
};

/** Chooses any member to read from, and another one after a failure. */
export class MemberFinder implements ServerFinder {
  readonly target = 'member';
  readonly #options: MemberFinderOptions;
  readonly #suspectedUntil = new Map<PeerId, number>();
  /** Starts at a random position to spread clients across the members. */
  #next = Math.floor(Math.random() * 1_000);
  #refreshedAt = -Infinity;

  constructor(options: MemberFinderOptions) {
    this.#options = options;
  }

  get lastError(): string {
    return this.#options.leaders.lastError;
  }

  get mismatch(): string {
    return this.#options.leaders.mismatch;
  }

  get membersAgeMs(): number {
    return performance.now() - this.#refreshedAt;
  }

  async find({ signal }: { readonly signal: AbortSignal }): Promise<PeerId> {
    const member = this.#nextAvailable();
    if (member !== undefined) return member;
    const leader = await this.#options.leaders.find({ signal });
    // Once there is a leader, the other members can serve reads again.
    this.#suspectedUntil.clear();
    return this.#nextAvailable() ?? leader;
  }

  choose(peer: PeerId): boolean {
    return this.#options.table.isMember(this.#options.group, peer);
  }

  suspect(peer: PeerId): void {
    this.#suspectedUntil.set(peer, performance.now() + SUSPICION_MS);
  }

  /** Ignores redirects to the leader, because any other member can serve the read. */
  trusted(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  refreshMembers(peer: PeerId): Promise<boolean> {
    this.#refreshedAt = performance.now();
    return this.#options.leaders.refreshMembersFrom(peer);
  }

  #nextAvailable(): PeerId | undefined {
    const { table, group } = this.#options;
    const now = performance.now();
    const available = table
      .refreshPlan(group)
      .filter((peer) => (this.#suspectedUntil.get(peer) ?? 0) <= now);
    return available[this.#next++ % Math.max(1, available.length)];
  }
}
