// The negotiation of format versions is an extension; neither the Raft paper nor braft has one.
import type { PeerId } from '../../../common/model/ids.ts';
import { membersOf } from './configuration.ts';
import type { Configuration } from './membership.ts';
import type { AnnouncedFormats } from './options.ts';
import type { RaftState } from './state.ts';

/** How long a leader waits for the version of a server that has never responded to the group. */
export const ANNOUNCEMENT_GRACE_MS = 1_000;

/** The group's format version, and what this node knows about the versions of the other members. */
export type FormatStatus = {
  /** The version in the latest configuration. Entries proposed from now on may use it. */
  readonly version: number;
  /** Members that have announced a `formatVersionMax` below the desired version. */
  readonly older: readonly PeerId[];
  /** Members, including this node, whose `formatVersionKept` is below the desired version. */
  readonly keeping: readonly PeerId[];
  /** Members that have announced no version to this node since it started. */
  readonly unknown: readonly PeerId[];
  /** Members that are not bound to an incarnation, because no leader has heard from them. */
  readonly unbound: readonly PeerId[];
  /** All voters and learners except this node. */
  readonly others: readonly PeerId[];
};

/** Describes the latest configuration's format version and the members that keep it below `desired`. */
export function formatStatus(
  state: RaftState,
  desired = state.options.formatVersionMax,
): FormatStatus {
  const { options, announcedFormats } = state;
  const { configuration, formatVersion } = state.configurations.latest();
  const members = [...membersOf(configuration)];
  const others = members.filter((peer) => peer !== options.id);
  const isBelow = (limit: keyof AnnouncedFormats) => (peer: PeerId) =>
    ((peer === options.id ? options : announcedFormats.get(peer))?.[limit] ?? Infinity) < desired;
  return {
    version: formatVersion,
    older: others.filter(isBelow('formatVersionMax')),
    keeping: members.filter(isBelow('formatVersionKept')),
    unknown: others.filter((peer) => !announcedFormats.has(peer)),
    unbound: others.filter((peer) => !configuration.incarnations.has(peer)),
    others,
  };
}

/** Returns the highest version to which a node lets its group rise. */
export function wantedFormat({ formatVersionMax, formatVersionKept }: AnnouncedFormats): number {
  return Math.min(formatVersionMax, formatVersionKept ?? Infinity);
}

/**
 * Returns the highest format version that every member has announced it reads and wants. With
 * `skipsAbsent`, a member that has never been heard from does not count, so that a group can raise
 * its version although one of its initial voters was never started. The announcement of a member that
 * is no longer present does not count, because it may return with an older program.
 */
export function commonFormat(
  state: RaftState,
  configuration: Configuration,
  {
    skipsAbsent,
    isPresent,
  }: { readonly skipsAbsent: boolean; readonly isPresent: (peer: PeerId) => boolean },
): number {
  let common = wantedFormat(state.options);
  for (const peer of membersOf(configuration)) {
    if (peer === state.options.id) continue;
    const isBound = configuration.incarnations.has(peer);
    const announced = state.announcedFormats.get(peer);
    const wanted = isBound && !isPresent(peer) ? 0 : announced && wantedFormat(announced);
    common = Math.min(common, wanted ?? (skipsAbsent && !isBound ? common : 0));
  }
  // The transport rejects servers that lack the lowest version, so it needs no announcement.
  return Math.max(common, state.options.formatVersionMin);
}

/** Returns why `peer` cannot join, if it has announced that it cannot read the group's format. */
export function formatMismatch(state: RaftState, peer: PeerId): string | undefined {
  const { formatVersion } = state.configurations.latest();
  const supported = state.announcedFormats.get(peer)?.formatVersionMax ?? Infinity;
  if (supported < state.options.formatVersionMin) return tooOldMessage(state, peer, supported);
  if (supported >= formatVersion) return undefined;
  return (
    `${peer} supports format version ${supported}, but the group writes version ` +
    `${formatVersion}: upgrade that server, then add it again`
  );
}

/** Describes a server whose newest format version, `supported`, is below this one's `formatVersionMin`. */
export function tooOldMessage({ options }: RaftState, peer: PeerId, supported: number): string {
  const { formatVersionMin, oldestRelease = 'a newer release' } = options;
  return (
    `${peer} supports format version ${supported}, but this server needs at least version ` +
    `${formatVersionMin}: upgrade that server to ${oldestRelease} first`
  );
}
