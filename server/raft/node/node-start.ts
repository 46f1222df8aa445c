import { initialRecord } from '../core/configuration.ts';
import type { HardState } from '../core/event.ts';
import { LogIndex, type Lineage, type PeerId } from '../../../common/model/ids.ts';
import { peerFields } from '../../../common/model/peer-id.ts';
import type { ConfigurationRecord } from '../core/membership.ts';
import type { Recovered } from '../core/recovered.ts';
import { RaftError } from '../../../common/model/error.ts';
import type { NodeStorage } from '../storage/node-storage.ts';
import type { Clock } from '../clock/clock.ts';
import { formatVersionMaxOf } from './defaults.ts';
import type { NodeOptions } from './node-options.ts';
import { firstLineage, soleFounderLineage } from './lineage.ts';
import { leaseToPersist, type FollowerLeaseOptions } from './follower-lease.ts';

/** The parts of the storage that startup uses. */
type StartStorage = Pick<NodeStorage, 'meta' | 'identity'> & {
  readonly log: Pick<NodeStorage['log'], 'recovered' | 'reset'>;
  readonly snapshots?: Pick<NonNullable<NodeStorage['snapshots']>, 'recovered'>;
};

/** The node's identity and the options that determine how it starts. */
type Start = {
  readonly group: string;
  readonly peer: PeerId;
  readonly options: Pick<
    NodeOptions<unknown>,
    'initialVoters' | 'initialState' | 'formatVersionMax'
  > &
    FollowerLeaseOptions & {
      readonly clock: Pick<Clock, 'now'>;
      readonly storage: StartStorage;
    };
};

/**
 * Reconciles the log with the snapshot and decides whether this disk may vote (braft
 * LogManager::check_consistency and Node::init).
 *
 * @throws RaftError EIO if entries between the snapshot and the log are missing; EINVAL for a
 * witness or for a group that uses a newer format.
 */
export async function recover(start: Start): Promise<Recovered> {
  const { options, peer } = start;
  const { storage, initialVoters } = options;
  if (peerFields(peer).role === 'witness') {
    throw new RaftError('EINVAL', `${peer}: witnesses (role 1) are not supported; use role 0`);
  }
  checkFormat(storage, formatVersionMaxOf(options));
  const snapshot = storage.snapshots?.recovered;
  const log = await reconcileLog(storage);
  const hardState = await recoverTerm(storage);
  const empty = log.lastIndex === 0 && snapshot === undefined;
  // A disk that was never used has granted no follower lease.
  const isUsed = !empty || hardState.term > 1 || hardState.votedFor !== undefined;
  await initializeIdentity(start, empty);
  const { joined, reset, conflict, followerLeaseMs } = storage.identity.current();
  return {
    now: options.clock.now(),
    hardState,
    log,
    snapshot,
    initialVoters,
    joined,
    reset: reset && {
      voters: new Set(reset.voters),
      term: reset.term,
      lastLog: reset.planned?.lastLog,
    },
    ...(conflict !== undefined && { hasConflict: true }),
    ...(isUsed && followerLeaseMs !== undefined && { followerLeaseMs }),
  };
}

/** Returns the newest configuration that the storage had when it was opened. */
function storedConfiguration({ log, snapshots }: StartStorage): ConfigurationRecord | undefined {
  return log.recovered.configurations.at(-1) ?? snapshots?.recovered?.configuration;
}

/** Rejects a group whose active format version is newer than this program supports. */
function checkFormat(storage: StartStorage, supported: number): void {
  const active = storedConfiguration(storage)?.formatVersion ?? 0;
  if (active <= supported) return;
  const text = `the group writes format version ${active}`;
  const advice = `this program supports up to ${supported}: upgrade it`;
  throw new RaftError('EINVAL', `${text}; ${advice}`);
}

/** Raises the term to that of the last reset, in case of a crash between writing the two files. */
async function recoverTerm({ meta, identity }: StartStorage): Promise<HardState> {
  const { reset } = identity.current();
  if (reset === undefined || reset.term <= meta.recovered.term) return meta.recovered;
  const raised = { term: reset.term, votedFor: undefined, votedIncarnation: undefined };
  await meta.save(raised);
  return raised;
}

/**
 * Returns the log, after resetting it if a crash left it behind or in conflict with the snapshot.
 */
async function reconcileLog({ log, snapshots }: StartStorage): Promise<Recovered['log']> {
  const { recovered } = log;
  const last = snapshots?.recovered?.lastIncluded;
  if (last === undefined) {
    if (recovered.firstIndex === 1) return recovered;
    const missing = `(0, ${recovered.firstIndex})`;
    throw new RaftError('EIO', `Missing logs in ${missing}: no snapshot covers them`);
  }
  if (recovered.firstIndex > last.index + 1) {
    const gap = `(${last.index}, ${recovered.firstIndex})`;
    throw new RaftError('EIO', `Missing logs in ${gap} between the snapshot and the log`);
  }
  const run = recovered.termRuns.findLast(({ first }) => first <= last.index);
  const reaches = recovered.lastIndex >= last.index;
  const known = last.index < recovered.firstIndex || run?.term === last.term;
  if (reaches && known) return recovered;
  const next = LogIndex(last.index + 1);
  await log.reset(next);
  return { firstIndex: next, lastIndex: last.index, termRuns: [], configurations: [] };
}

/**
 * Persists whether an unused disk votes from the start or waits to be added, and the length of its
 * follower lease.
 */
async function initializeIdentity(start: Start, empty: boolean): Promise<void> {
  const { peer, options } = start;
  const { identity } = options.storage;
  const { joined, lineage } = identity.current();
  const named = options.initialVoters.has(peer);
  const joins = joined || (empty && options.initialState === 'new' && named);
  const voters = latestVoters(options);
  const first = joins && lineage === undefined && voters.size > 0;
  const followerLeaseMs = leaseToPersist(options, identity);
  const isLeaseSaved = followerLeaseMs === (identity.current().followerLeaseMs ?? 0);
  if (joins === joined && !first && isLeaseSaved) return;
  await identity.update({
    joined: joins,
    ...(!isLeaseSaved && { followerLeaseMs }),
    ...(first && { lineage: lineageOfNewGroup(start, voters, empty) }),
  });
}

function lineageOfNewGroup(
  { group, options }: Start,
  voters: ReadonlySet<PeerId>,
  empty: boolean,
): Lineage {
  // The members of a braft group each derive the lineage, even if `voters` names only one of them.
  if (!empty || voters.size > 1) return firstLineage(group, voters);
  return soleFounderLineage(options.storage.identity.current().incarnation);
}

function latestVoters({ storage, initialVoters }: Start['options']): ReadonlySet<PeerId> {
  if (initialVoters.size > 0) return initialVoters;
  const record = storedConfiguration(storage) ?? initialRecord(initialVoters);
  return record.configuration.voters;
}
