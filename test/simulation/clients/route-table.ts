import type { PeerId } from '../../../common/model/ids.ts';
import { parsePeerId, parsePeers, peerKey, samePeer } from '../../../common/model/peer-id.ts';

/** Result of a route table update. `ignored` means that the group is not registered. */
export type RouteUpdate =
  | { readonly type: 'updated' }
  | { readonly type: 'ignored' }
  | { readonly type: 'invalid'; readonly reason: string }
  | { readonly type: 'notMember'; readonly peer: PeerId };

/** Result of `selectLeader`. braft's select_leader returns 0, -1 and 1 for these cases. */
export type LeaderSelection =
  | { readonly type: 'leader'; readonly peer: PeerId }
  | { readonly type: 'groupUnknown' }
  | { readonly type: 'leaderUnknown' };

type Route = {
  configured: ReadonlySet<PeerId>;
  /** Member list reported by a member. Each newer response replaces it. */
  advertised: ReadonlySet<PeerId>;
  leader: PeerId | undefined;
};

const UPDATED: RouteUpdate = { type: 'updated' };
const IGNORED: RouteUpdate = { type: 'ignored' };

/**
 * Stores the peers and leader of each group (braft RouteTable). It does no I/O: callers query the
 * peers and record the responses here.
 */
export class RouteTable {
  readonly #routes = new Map<string, Route>();

  /**
   * Registers a group or replaces its configured peers (braft update_configuration). Rejects an
   * empty or malformed list, and clears a leader that is no longer a member.
   */
  updateConfiguration(group: string, conf: string): RouteUpdate {
    const parsed = parsePeers(conf);
    if (!parsed.ok) return { type: 'invalid', reason: parsed.reason };
    if (parsed.peers.size === 0) return { type: 'invalid', reason: 'the list of servers is empty' };
    const route = this.#routes.get(group);
    if (route === undefined) {
      this.#routes.set(group, {
        configured: parsed.peers,
        advertised: new Set(),
        leader: undefined,
      });
      return UPDATED;
    }
    route.configured = parsed.peers;
    this.#forgetForeignLeader(route);
    return UPDATED;
  }

  /** Records the member list that a member reported, skipping malformed IDs. */
  advertise(group: string, peers: Iterable<string>): RouteUpdate {
    const route = this.#routes.get(group);
    if (route === undefined) return IGNORED;
    const advertised = new Set<PeerId>();
    for (const text of peers) {
      const parsed = parsePeerId(text);
      if (parsed.ok) advertised.add(parsed.peer);
    }
    route.advertised = advertised;
    this.#forgetForeignLeader(route);
    return UPDATED;
  }

  /**
   * Records the leader (braft update_leader). An empty string clears it, an unregistered group is
   * ignored, and a malformed ID is rejected. Unlike braft, accepts only a configured or advertised
   * member, so that a redirect cannot lead outside the group.
   */
  updateLeader(group: string, leader: string): RouteUpdate {
    const route = this.#routes.get(group);
    if (route === undefined) return IGNORED;
    if (leader === '') {
      route.leader = undefined;
      return UPDATED;
    }
    const parsed = parsePeerId(leader);
    if (!parsed.ok) return { type: 'invalid', reason: parsed.reason };
    if (!isMember(route, parsed.peer)) return { type: 'notMember', peer: parsed.peer };
    route.leader = parsed.peer;
    return UPDATED;
  }

  selectLeader(group: string): LeaderSelection {
    const route = this.#routes.get(group);
    if (route === undefined) return { type: 'groupUnknown' };
    if (route.leader === undefined) return { type: 'leaderUnknown' };
    return { type: 'leader', peer: route.leader };
  }

  /** Returns whether `peer` is a configured or advertised member of the group. */
  isMember(group: string, peer: PeerId): boolean {
    const route = this.#routes.get(group);
    return route !== undefined && isMember(route, peer);
  }

  /**
   * Returns the peers to query for the leader, in order (as in braft refresh_leader): configured
   * peers first, then advertised ones.
   */
  refreshPlan(group: string): readonly PeerId[] {
    const route = this.#routes.get(group);
    if (route === undefined) return [];
    const plan = new Map<string, PeerId>();
    for (const peer of [...route.configured, ...route.advertised]) {
      if (!plan.has(peerKey(peer))) plan.set(peerKey(peer), peer);
    }
    return [...plan.values()];
  }

  /** Removes a group (braft remove_group). Returns false if it was not registered. */
  removeGroup(group: string): boolean {
    return this.#routes.delete(group);
  }

  #forgetForeignLeader(route: Route): void {
    if (route.leader !== undefined && !isMember(route, route.leader)) route.leader = undefined;
  }
}

function isMember(route: Route, peer: PeerId): boolean {
  return [...route.configured, ...route.advertised].some((known) => samePeer(known, peer));
}
