import type { Incarnation, LogId, LogIndex, PeerId, Term } from '../../../proto/model/ids.ts';
import type { Configuration, ConfigurationRecord, IndexedConfiguration } from './membership.ts';

/** A stable configuration of voters alone, nobody bound to a disk yet (§6). */
export function configurationOf(voters: ReadonlySet<PeerId>): Configuration {
  return { voters, learners: new Set(), incarnations: new Map() };
}

/** What a group starts from before its first CONFIGURATION entry (braft initial_conf). */
export function initialRecord(voters: ReadonlySet<PeerId>): ConfigurationRecord {
  return { configuration: configurationOf(voters), fence: 0, operations: [], formatVersion: 1 };
}

/** Whether `peer` votes, in either half of a joint configuration (§6). */
export function isVoter(configuration: Configuration, peer: PeerId): boolean {
  return configuration.voters.has(peer) || configuration.outgoing?.has(peer) === true;
}

/** All members: voters of both halves, then learners. */
export function membersOf(configuration: Configuration): ReadonlySet<PeerId> {
  const { voters, outgoing, learners } = configuration;
  return new Set([...voters, ...(outgoing ?? []), ...learners]);
}

/**
 * Whether an answer of `peer` from the disk `incarnation` may be counted: the member must be bound
 * to that disk, or not bound yet.
 */
export function isBoundTo(
  configuration: Configuration,
  peer: PeerId,
  incarnation: Incarnation,
): boolean {
  const bound = configuration.incarnations.get(peer);
  return bound === undefined || bound === incarnation;
}

/** What reset_peers puts in the place of `latest`: other voters, and disks bound as far as known. */
export function resetRecord(
  latest: ConfigurationRecord,
  voters: ReadonlySet<PeerId>,
  self: { readonly id: PeerId; readonly incarnation: Incarnation },
): ConfigurationRecord {
  const { configuration, fence, formatVersion } = latest;
  const fresh = initialRecord(voters);
  const kept = [...configuration.incarnations].filter(([peer]) => voters.has(peer));
  // Disks that found a group together know nothing of each other: they start unbound, as with
  // initial_conf, or each would refuse the others.
  const founds = configuration.voters.size === 0;
  const incarnations = new Map(founds ? [] : [...kept, [self.id, self.incarnation] as const]);
  return {
    ...fresh,
    fence,
    formatVersion,
    configuration: { ...fresh.configuration, incarnations },
  };
}

/** The same configuration with disks bound that were not, and nobody bound who is no member. */
export function bindMembers(
  configuration: Configuration,
  incarnationOf: (peer: PeerId) => Incarnation | undefined,
): Configuration {
  const incarnations = new Map<PeerId, Incarnation>();
  for (const peer of membersOf(configuration)) {
    const incarnation = configuration.incarnations.get(peer) ?? incarnationOf(peer);
    if (incarnation !== undefined) incarnations.set(peer, incarnation);
  }
  return { ...configuration, incarnations };
}

/** How many voters differ: more than one needs joint consensus (§6; dissertation §4.3). */
export function votersChanged(a: ReadonlySet<PeerId>, b: ReadonlySet<PeerId>): number {
  const missingFrom = (x: ReadonlySet<PeerId>, y: ReadonlySet<PeerId>): number =>
    [...x].filter((peer) => !y.has(peer)).length;
  return missingFrom(a, b) + missingFrom(b, a);
}

/** What reset_peers puts in the place of the configuration that the log holds. */
type Override = {
  readonly record: ConfigurationRecord;
  readonly sinceTerm: Term;
  /** Of a planned reset: where the log ends that the group goes on with. */
  readonly lastLog?: LogId | undefined;
};

/**
 * The configurations along the log (braft ConfigurationManager). The newest one in the log is in
 * force from its append on, and the one before it again when it is truncated (§6).
 */
export class ConfigurationHistory {
  /** Of the snapshot or initial_conf. */
  #base: IndexedConfiguration;
  /** What follows it in the log. */
  #later: readonly IndexedConfiguration[];
  /**
   * Set by reset_peers: in force on this node alone until the log holds a configuration of
   * `sinceTerm` or later. What the log brings of older terms belongs to the history left behind.
   */
  #override: Override | undefined;
  /** Where the log took over from the override. */
  #resumedAt: LogIndex | undefined;

  /** `base` is what the snapshot or initial_conf gives; `entries` follow it in the log. */
  constructor(base: IndexedConfiguration, entries: readonly IndexedConfiguration[]) {
    this.#base = base;
    this.#later = entries.filter((entry) => entry.index > base.index);
  }

  /** The configuration in force. */
  latest(): IndexedConfiguration {
    const newest = this.#later.at(-1) ?? this.#base;
    if (this.#override === undefined || this.#resumedAt !== undefined) return newest;
    return { ...this.#override.record, index: newest.index };
  }

  /** The configuration in force at `index`, as a snapshot at `index` must record it. */
  at(index: LogIndex): IndexedConfiguration {
    return this.#later.findLast((entry) => entry.index <= index) ?? this.#base;
  }

  /** The configuration in force at `index` and all that follow it, up to the one in force now. */
  since(index: LogIndex): readonly IndexedConfiguration[] {
    if (this.isOverridden()) return [this.latest()];
    const base = this.at(index);
    return [base, ...this.#later.filter((entry) => entry.index > base.index)];
  }

  /** The newest stable configuration at or below `commitIndex`. */
  committedStable(commitIndex: LogIndex): IndexedConfiguration {
    const stable = this.#later.findLast(
      ({ index, configuration }) => index <= commitIndex && configuration.outgoing === undefined,
    );
    return stable ?? this.#base;
  }

  append(entry: IndexedConfiguration, term: Term): void {
    this.#later = [...this.#later, entry];
    this.#follows(entry.index, term);
  }

  /** Undoes configurations from `index` on. Returns whether any was undone. */
  truncateFrom(index: LogIndex): boolean {
    const kept = this.#later.filter((entry) => entry.index < index);
    const undone = kept.length < this.#later.length;
    this.#later = kept;
    if (this.#resumedAt !== undefined && this.#resumedAt >= index) this.#resumedAt = undefined;
    return undone;
  }

  /** Forgets what lies before the configuration in force at `index`. */
  compactTo(index: LogIndex): void {
    this.#base = this.at(index);
    this.#later = this.#later.filter((entry) => entry.index > this.#base.index);
  }

  /** A snapshot whose last entry is of `term` replaced the log: its configuration is the base (§7). */
  restart(base: IndexedConfiguration, term: Term, keepAfter: LogIndex): void {
    this.#base = base;
    this.#later = this.#later.filter((entry) => entry.index > keepAfter);
    if (this.#resumedAt !== undefined && this.#resumedAt <= keepAfter) this.#resumedAt = undefined;
    this.#follows(base.index, term);
  }

  /** Puts a record in force until the log holds a configuration of `sinceTerm` or later. */
  override(override: Override): void {
    this.#override = override;
    this.#resumedAt = undefined;
  }

  /** Takes an override back: what the log says is in force again. */
  endOverride(): void {
    this.#override = undefined;
  }

  /** Whether reset_peers has put a configuration in force that no log entry here has replaced. */
  isOverridden(): boolean {
    return this.#override !== undefined && this.#resumedAt === undefined;
  }

  /**
   * Where the log of a leader must end at least, by what a planned reset has promised to keep. Once a
   * leader has written here, this log holds it too.
   */
  leaderLogMin(): LogId | undefined {
    return this.isOverridden() ? this.#override?.lastLog : undefined;
  }

  /** A leader opens its term with the configuration it knows: of that term, it is the new one. */
  #follows(index: LogIndex, term: Term): void {
    if (this.#override === undefined || term < this.#override.sinceTerm) return;
    this.#resumedAt ??= index;
  }
}
