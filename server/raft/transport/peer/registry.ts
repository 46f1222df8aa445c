import type { PeerId } from '../../../../common/model/ids.ts';
import type { LocalNode, Receiver } from '../transport.ts';
import type { Hello } from '../codec/wire-frame.ts';

type Registration = LocalNode & { readonly receiver: Receiver };

/** The local nodes that use a transport, by group and peer ID. */
export class Registry {
  readonly #byGroup = new Map<string, Map<PeerId, Registration>>();
  readonly #stopped = new Set<string>();
  readonly #changed: () => void;

  /** `changed` is called when a node is added or removed, because a Hello lists all nodes. */
  constructor(changed: () => void) {
    this.#changed = changed;
  }

  add(registration: Registration): () => void {
    const { group, peer } = registration;
    const members = this.#byGroup.get(group) ?? new Map<PeerId, Registration>();
    this.#byGroup.set(group, members.set(peer, registration));
    this.#changed();
    return () => {
      if (members.get(peer) !== registration) return;
      members.delete(peer);
      this.#stopped.add(`${peer} ${group}`);
      this.#changed();
    };
  }

  /** The number of nodes in all groups. */
  get size(): number {
    let size = 0;
    for (const members of this.#byGroup.values()) size += members.size;
    return size;
  }

  /** Returns the receivers of a group's local nodes. */
  receiversOf(group: string): readonly Receiver[] {
    return [...(this.#byGroup.get(group)?.values() ?? [])].map(({ receiver }) => receiver);
  }

  receiverOf(group: string, peer: PeerId): Receiver | undefined {
    return this.#byGroup.get(group)?.get(peer)?.receiver;
  }

  /** Whether a node that has no receiver was registered before. */
  hasStopped(group: string, peer: PeerId): boolean {
    return this.#stopped.has(`${peer} ${group}`);
  }

  /** Returns this process's Hello, with the format versions that all of its nodes support. */
  hello(): Hello {
    const all = [...this.#byGroup.values()].flatMap((members) => [...members.values()]);
    const announcements = all.map(({ announcement }) => announcement);
    const kept = announcements.flatMap((each) => each.formatVersionKept ?? []);
    return {
      formatVersionMin: Math.max(0, ...announcements.map((each) => each.formatVersionMin)),
      formatVersionMax:
        all.length === 0 ? 0 : Math.min(...announcements.map((each) => each.formatVersionMax)),
      formatVersionKept: kept.length === 0 ? undefined : Math.min(...kept),
      nodes: all.map(({ group, peer, announcement }) => ({
        group,
        peer,
        incarnation: announcement.incarnation,
      })),
    };
  }

  /** Passes each node in a received Hello to the local nodes of its group. */
  announce({ nodes, formatVersionMin, formatVersionMax, formatVersionKept }: Hello): void {
    for (const { group, peer, incarnation } of nodes) {
      const announcement = { incarnation, formatVersionMin, formatVersionMax, formatVersionKept };
      for (const local of [...(this.#byGroup.get(group)?.values() ?? [])]) {
        if (local.peer !== peer) local.receiver.announced(peer, announcement);
      }
    }
  }
}

/**
 * Returns an error message if two servers share no format version. A server without nodes is
 * compatible with every version.
 */
export function incompatibility(ours: Hello, theirs: Hello): string | undefined {
  if (ours.formatVersionMax === 0 || theirs.formatVersionMax === 0) return undefined;
  const newestOfBoth = Math.min(ours.formatVersionMax, theirs.formatVersionMax);
  if (newestOfBoth >= Math.max(ours.formatVersionMin, theirs.formatVersionMin)) return undefined;
  return (
    `format versions ${versions(theirs)} cannot be combined with ours, ${versions(ours)}: ` +
    'upgrade the older server'
  );
}

function versions({ formatVersionMin, formatVersionMax }: Hello): string {
  return `${formatVersionMin === 0 ? 'up' : formatVersionMin} to ${formatVersionMax}`;
}
