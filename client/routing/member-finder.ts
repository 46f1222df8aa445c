import { performance } from 'node:perf_hooks';
import type { PeerId } from '../../proto/model/ids.ts';
import type { LeaderFinder } from './leader-finder.ts';
import type { RouteTable } from './route-table.ts';
import type { ServerFinder } from './server-finder.ts';

/** A member that failed is left alone for so long, if there are others. */
const SUSPICION_MS = 2_000;

export type MemberFinderOptions = {
  readonly group: string;
  readonly table: RouteTable;
  /** Asked when no member is left: it knows who lives, and who has joined. */
  readonly leaders: LeaderFinder;
};

/** Chooses a member to read from: any, and after a failure another one. */
export class MemberFinder implements ServerFinder {
  readonly wanted = 'member';
  readonly #options: MemberFinderOptions;
  readonly #suspectedUntil = new Map<PeerId, number>();
  /** Clients begin at different members. */
  #next = Math.floor(Math.random() * 1_000);
  #refreshedAt = -Infinity;

  constructor(options: MemberFinderOptions) {
    this.#options = options;
  }

  get lastAnswer(): string {
    return this.#options.leaders.lastAnswer;
  }

  get objection(): string {
    return this.#options.leaders.objection;
  }

  get membersAgeMs(): number {
    return performance.now() - this.#refreshedAt;
  }

  async find({ signal }: { readonly signal: AbortSignal }): Promise<PeerId> {
    const member = this.#nextFit();
    if (member !== undefined) return member;
    const leader = await this.#options.leaders.find({ signal });
    // As soon as there is one, the others can read again as well.
    this.#suspectedUntil.clear();
    return this.#nextFit() ?? leader;
  }

  choose(peer: PeerId): boolean {
    return this.#options.table.isMember(this.#options.group, peer);
  }

  suspect(peer: PeerId): void {
    this.#suspectedUntil.set(peer, performance.now() + SUSPICION_MS);
  }

  /** A member that cannot read does not send readers to the leader: another one will do. */
  trusted(): Promise<undefined> {
    return Promise.resolve(undefined);
  }

  refreshMembers(peer: PeerId): Promise<boolean> {
    this.#refreshedAt = performance.now();
    return this.#options.leaders.refreshMembersFrom(peer);
  }

  #nextFit(): PeerId | undefined {
    const { table, group } = this.#options;
    const now = performance.now();
    const fit = table
      .refreshPlan(group)
      .filter((peer) => (this.#suspectedUntil.get(peer) ?? 0) <= now);
    return fit[this.#next++ % Math.max(1, fit.length)];
  }
}
