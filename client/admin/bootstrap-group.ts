import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../common/model/error.ts';
import { parsePeers, toPeerId } from '../../common/model/peer-id.ts';
import { MembershipError } from '../errors/membership-error.ts';
import {
  MembershipClient,
  UNAVAILABLE,
  type MembershipClientOptions,
  type MemberStatus,
} from './membership-client.ts';

const POLL_MS = 200;
const QUERY_TIMEOUT_MS = 2_000;
/** How long to wait for the servers to start if the client has no timeout. */
const START_WAIT_MS = 60_000;

export type NewGroup = {
  /** The first voter, which then adds the others. */
  readonly peer: string;
  /** All voters, separated by commas. */
  readonly newPeers: string;
  readonly clusterId: string;
};

/**
 * Creates a group if all its servers respond and are empty. If `peer` is the only voter of an existing
 * group, as after an interrupted creation, it adds the others. It is safe to call at every start:
 * servers that have lost their disks never form a second group beside a server that has the data.
 *
 * @throws Error if a server does not respond in time or belongs to another cluster, or if only
 * some servers are empty.
 */
export async function bootstrapGroup(
  { peer, newPeers, clusterId }: NewGroup,
  options: MembershipClientOptions,
): Promise<'created' | 'completed' | 'unchanged'> {
  const founder = toPeerId(peer);
  const parsed = parsePeers(newPeers);
  if (!parsed.ok) throw new Error(`new_peers: ${parsed.reason}`);
  if (!parsed.peers.has(founder)) throw new Error(`new_peers: must include the peer ${founder}`);

  const statuses = await waitForStatuses([...parsed.peers], options);
  const members = statuses.filter(({ joined }) => joined);
  checkSameCluster(members, clusterId);
  // After an interruption, the founder is the only voter and the others may be catching up.
  const isUnfinished = (member: MemberStatus) => member.peers.every((voter) => voter === founder);
  const canResume = members.some(({ peerId }) => peerId === founder) && members.every(isUnfinished);
  if (members.length > 0 && !canResume) {
    checkNoneEmpty(statuses);
    return 'unchanged';
  }
  await using client = new MembershipClient({ ...options, conf: founder });
  await client.bootstrap(founder, clusterId);
  await client.changePeers(newPeers);
  return members.length === 0 ? 'created' : 'completed';
}

async function waitForStatuses(
  peers: readonly string[],
  options: MembershipClientOptions,
): Promise<MemberStatus[]> {
  const { timeoutMs = -1 } = options;
  const deadline = performance.now() + (timeoutMs < 0 ? START_WAIT_MS : timeoutMs);
  const settings = { conf: '', timeoutMs: QUERY_TIMEOUT_MS, maxRetry: 0 };
  await using observer = new MembershipClient({ ...options, ...settings });
  for (;;) {
    try {
      return await Promise.all(peers.map((peer) => observer.getStatus(peer)));
    } catch (cause) {
      if (!(cause instanceof MembershipError) || !UNAVAILABLE.has(cause.code)) throw cause;
      if (performance.now() > deadline) {
        const remedy = 'that server may have data, so nothing was changed; start it and try again';
        throw new Error(`${messageOf(cause)}; ${remedy}`, { cause });
      }
    }
    await sleep(POLL_MS);
  }
}

function checkSameCluster(members: readonly MemberStatus[], clusterId: string): void {
  const foreign = members.find((member) => member.clusterId !== clusterId);
  if (foreign === undefined) return;
  throw new Error(
    `${foreign.peerId} has the data of cluster "${foreign.clusterId}", not "${clusterId}", so ` +
      'nothing was changed; check the cluster ID and the data directory of that server',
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
