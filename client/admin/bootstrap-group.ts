import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../common/model/error.ts';
import { rootOf } from '../../common/model/lineage-path.ts';
import { MembershipError } from '../errors/membership-error.ts';
import { nonEmptyPeersOf, UNAVAILABLE, type MembershipClientOptions } from './admin-calls.ts';
import { MembershipClient, type MemberStatus } from './membership-client.ts';

const POLL_MS = 200;
const QUERY_TIMEOUT_MS = 2_000;
/** How long to wait for the servers to start if the client has no timeout. */
const START_WAIT_MS = 60_000;

/** Servers that are started together with the caller usually respond within this many attempts. */
const QUIET_ATTEMPTS = 10;

type BootstrapOptions = MembershipClientOptions & {
  /** Called with the cause if a server keeps the creation waiting. */
  readonly onWait?: (cause: string) => void;
};

export type NewGroup = {
  /** All voters, separated by commas. */
  readonly newPeers: string;
  readonly clusterId: string;
};

/**
 * Creates a group if all its servers respond and are empty. The smallest peer ID founds it, so several
 * hosts can call this at once. If one of the servers is the only voter of an existing group, as after
 * an interrupted creation, it adds the others. It is safe to call at every start: servers that have
 * lost their disks never form a second group beside a server that has the data.
 *
 * @throws MembershipError EINVAL if `newPeers` is empty or malformed.
 * @throws Error if a server does not respond in time, if the servers belong to another cluster or to
 * several groups, or if only some servers are empty.
 */
export async function bootstrapGroup(
  { newPeers, clusterId }: NewGroup,
  options: BootstrapOptions,
): Promise<'created' | 'completed' | 'unchanged'> {
  const peers = nonEmptyPeersOf('--new-peers', newPeers);
  const { timeoutMs = -1 } = options;
  const deadline = performance.now() + (timeoutMs < 0 ? START_WAIT_MS : timeoutMs);
  for (;;) {
    const members = (await waitForStatuses(peers, deadline, options)).filter(
      ({ joined }) => joined,
    );
    checkOneGroup(members, clusterId);
    const founder = members.length === 0 ? peers.toSorted()[0] : soleVoterOf(members);
    if (founder === undefined) {
      // Another host may have been adding the servers while their statuses were read.
      checkNoneEmpty(await waitForStatuses(peers, deadline, options));
      return 'unchanged';
    }
    try {
      await using client = new MembershipClient({ ...options, conf: founder });
      if (members.length === 0) await client.bootstrap(founder, clusterId);
      await client.changePeers(newPeers);
      return members.length === 0 ? 'created' : 'completed';
    } catch (error) {
      if (!isConcurrentChange(error) || performance.now() > deadline) throw error;
    }
    await sleep(POLL_MS);
  }
}

function isConcurrentChange(error: unknown): boolean {
  return error instanceof MembershipError && error.code === 'EBUSY';
}

/** After an interruption, the founder is the only voter and the others may be catching up. */
function soleVoterOf(members: readonly MemberStatus[]): string | undefined {
  const [voter, ...more] = new Set(members.flatMap(({ peers }) => peers));
  return more.length === 0 && members.some(({ peerId }) => peerId === voter) ? voter : undefined;
}

async function waitForStatuses(
  peers: readonly string[],
  deadline: number,
  options: BootstrapOptions,
): Promise<MemberStatus[]> {
  const settings = { conf: '', timeoutMs: QUERY_TIMEOUT_MS, maxRetry: 0 };
  await using observer = new MembershipClient({ ...options, ...settings });
  for (let attempt = 1; ; attempt++) {
    try {
      return await Promise.all(peers.map((peer) => observer.getStatus(peer)));
    } catch (cause) {
      if (!(cause instanceof MembershipError) || !UNAVAILABLE.has(cause.code)) throw cause;
      if (performance.now() > deadline) {
        const remedy = 'that server may have data, so nothing was changed; start it and try again';
        throw new Error(`${messageOf(cause)}; ${remedy}`, { cause });
      }
      if (attempt === QUIET_ATTEMPTS) options.onWait?.(messageOf(cause));
    }
    await sleep(POLL_MS);
  }
}

function checkOneGroup(members: readonly MemberStatus[], clusterId: string): void {
  const foreign = members.find((member) => member.clusterId !== clusterId);
  if (foreign !== undefined) {
    throw new Error(
      `${foreign.peerId} has the data of cluster "${foreign.clusterId}", not "${clusterId}", so ` +
        'nothing was changed; check the cluster ID and the data directory of that server',
    );
  }
  const groups = new Map(members.map(({ lineage, peerId }) => [rootOf(lineage), peerId]));
  if (groups.size <= 1) return;
  throw new Error(
    `${[...groups.values()].join(' and ')} belong to different groups, so nothing was changed; choose ` +
      'the group to keep, start the other servers with empty data directories, and run this again',
  );
}

function checkNoneEmpty(statuses: readonly MemberStatus[]): void {
  const empty = statuses.filter(({ joined }) => !joined).map(({ peerId }) => peerId);
  if (empty.length === 0) return;
  const remedy =
    empty.length < statuses.length / 2
      ? 'run remove_peer and then add_peer for each empty server'
      : 'the majority is lost, so bring its disks back, or run reset_peers on the survivors, ' +
        'which can lose recent writes, and then add_peer for each empty server';
  throw new Error(
    `the group already exists, but there is no data on ${empty.join(' and ')}; nothing was changed: ${remedy}`,
  );
}
