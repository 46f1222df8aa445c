import type { Incarnation, LogId, LogIndex, PeerId, Term } from '../../../common/model/ids.ts';
import type { Configuration, ConfigurationRecord, IndexedConfiguration } from './membership.ts';

/** Returns a stable configuration with no learners and no bound incarnations (§6). */
export function configurationOf(voters: ReadonlySet<PeerId>): Configuration {
  return { voters, learners: new Set(), incarnations: new Map() };
}

/** Returns the record that applies before the first CONFIGURATION entry (braft initial_conf). */
export function initialRecord(voters: ReadonlySet<PeerId>): ConfigurationRecord {
  return { configuration: configurationOf(voters), fence: 0, operations: [], formatVersion: 1 };
}

/** Whether `peer` votes, in either half of a joint configuration (§6). */
export function isVoter(configuration: Configuration, peer: PeerId): boolean {
  return configuration.voters.has(peer) || configuration.outgoing?.has(peer) === true;
}

/** Returns all members: the voters of both halves, then the learners. */
export function membersOf(configuration: Configuration): ReadonlySet<PeerId> {
  const { voters, outgoing, learners } = configuration;
  return new Set([...voters, ...(outgoing ?? []), ...learners]);
}

/**
 * Whether a response from `peer` with this `incarnation` may be counted. The member must be bound
 * to that incarnation or not bound yet.
 */
export function isBoundTo(
  configuration: Configuration,
  peer: PeerId,
  incarnation: Incarnation,
): boolean {
  const bound = configuration.incarnations.get(peer);
  return bound === undefined || bound === incarnation;
}

/** Returns the record with which reset_peers replaces `latest`, keeping the known incarnations. */
export function resetRecord(
  latest: ConfigurationRecord,
  voters: ReadonlySet<PeerId>,
  self: { readonly id: PeerId; readonly incarnation: Incarnation },
): ConfigurationRecord {
  const { configuration, fence, formatVersion } = latest;
  const fresh = initialRecord(voters);
  const kept = [...configuration.incarnations].filter(([peer]) => voters.has(peer));
  // Members that bootstrap a group do not know each other's incarnations. They start unbound, as
  // with initial_conf; otherwise each would reject the others.
  const bootstraps = configuration.voters.size === 0;
  const incarnations = new Map(bootstraps ? [] : [...kept, [self.id, self.incarnation] as const]);
  return {
    ...fresh,
    fence,
    formatVersion,
    configuration: { ...fresh.configuration, incarnations },
  };
}

/** Binds unbound members to their known incarnations and drops the bindings of non-members. */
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

/**
 * Counts added plus removed voters. More than one needs joint consensus (§6; dissertation §4.3).
 */
export function votersChanged(a: ReadonlySet<PeerId>, b: ReadonlySet<PeerId>): number {
  const missingFrom = (x: ReadonlySet<PeerId>, y: ReadonlySet<PeerId>): number =>
    [...x].filter((peer) => !y.has(peer)).length;
  return missingFrom(a, b) + missingFrom(b, a);
}

/** The configuration that reset_peers activates instead of the one in the log. */
type Override = {
  readonly record: ConfigurationRecord;
  readonly sinceTerm: Term;
  /** For a planned reset: the last entry of the log that the group must preserve. */
  readonly lastLog?: LogId | undefined;
};

/**
 * Tracks the configurations in the log (braft ConfigurationManager). A configuration is active as
 * soon as it is appended. If it is truncated, the previous one becomes active again (§6).
 */
export class ConfigurationManager {
  /** The configuration from the snapshot or initial_conf. */
  #base: IndexedConfiguration;
  /** The configuration entries after `#base`, in increasing order of index. */
  #later: readonly IndexedConfiguration[];
  /**
   * Set by reset_peers. Active on this node only, until the log holds a configuration of
   * `sinceTerm` or later. Configurations of earlier terms belong to the previous lineage.
   */
  #override: Override | undefined;
  /** Index of the configuration entry that replaced the override, if any. */
  #resumedAt: LogIndex | undefined;

  /** `base` comes from the snapshot or initial_conf; `entries` are those found in the log. */
  constructor(base: IndexedConfiguration, entries: readonly IndexedConfiguration[]) {
    this.#base = base;
    this.#later = entries.filter((entry) => entry.index > base.index);
  }

  /** Returns the active configuration. */
  latest(): IndexedConfiguration {
    const newest = this.#later.at(-1) ?? this.#base;
    if (this.#override === undefined || this.#resumedAt !== undefined) return newest;
    return { ...this.#override.record, index: newest.index };
  }

  /** Returns the configuration active at `index`, which a snapshot at `index` must record. */
  at(index: LogIndex): IndexedConfiguration {
    return this.#later.findLast((entry) => entry.index <= index) ?? this.#base;
  }

  /** Returns the configuration active at `index`, followed by all later ones. */
  since(index: LogIndex): readonly IndexedConfiguration[] {
    if (this.isOverridden()) return [this.latest()];
    const base = this.at(index);
    return [base, ...this.#later.filter((entry) => entry.index > base.index)];
  }

  /** Returns the latest stable (non-joint) configuration at or below `commitIndex`. */
  committedStable(commitIndex: LogIndex): IndexedConfiguration {
    const stable = this.#later.findLast(
      ({ index, configuration }) => index <= commitIndex && configuration.outgoing === undefined,
    );
    return stable ?? this.#base;
  }

  append(entry: IndexedConfiguration, term: Term): void {
    this.#later = [...this.#later, entry];
    this.#resumeAt(entry.index, term);
  }

  /** Drops the configurations at and after `index`. Returns whether there were any. */
  truncateFrom(index: LogIndex): boolean {
    const kept = this.#later.filter((entry) => entry.index < index);
    const undone = kept.length < this.#later.length;
    this.#later = kept;
    if (this.#resumedAt !== undefined && this.#resumedAt >= index) this.#resumedAt = undefined;
    return undone;
  }

  /** Drops the configurations before the one that is active at `index`. */
  compactTo(index: LogIndex): void {
    this.#base = this.at(index);
    this.#later = this.#later.filter((entry) => entry.index > this.#base.index);
  }

  /** Restarts from an installed snapshot whose last entry has `term` (§7). */
  restart(base: IndexedConfiguration, term: Term, keepAfter: LogIndex): void {
    this.#base = base;
    this.#later = this.#later.filter((entry) => entry.index > keepAfter);
    if (this.#resumedAt !== undefined && this.#resumedAt <= keepAfter) this.#resumedAt = undefined;
    this.#resumeAt(base.index, term);
  }

  /** Activates a record until the log holds a configuration of `sinceTerm` or later. */
  override(override: Override): void {
    this.#override = override;
    this.#resumedAt = undefined;
  }

  /** Removes the override, so that the configuration in the log is active again. */
  endOverride(): void {
    this.#override = undefined;
  }

  /** Whether a reset_peers override is active and no log entry has replaced it yet. */
  isOverridden(): boolean {
    return this.#override !== undefined && this.#resumedAt === undefined;
  }

  /**
   * Returns the last entry that a planned reset requires in any leader's log. Undefined once a new
   * leader has appended to this log, because this log then contains that entry too.
   */
  leaderLogMin(): LogId | undefined {
    return this.isOverridden() ? this.#override?.lastLog : undefined;
  }

  /**
   * Ends the override at a configuration entry of `sinceTerm` or later. Such an entry reflects the
   * reset, because every leader starts its term by appending its active configuration.
   */
  #resumeAt(index: LogIndex, term: Term): void {
    if (this.#override === undefined || term < this.#override.sinceTerm) return;
    this.#resumedAt ??= index;
  }
}
