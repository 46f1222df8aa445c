// As in braft, the servers accept some requests before they take effect, or although they change
// nothing. These functions also check the effect.
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../common/model/error.ts';
import { ANY_PEER, parsePeers, toPeerId } from '../../common/model/peer-id.ts';
import type { MembershipClientOptions } from './admin-calls.ts';
import { MembershipClient, type MembershipChange } from './membership-client.ts';

const POLL_MS = 50;
/** A member that does not respond must not use up the whole wait. */
const QUERY_TIMEOUT_MS = 2_000;
/** How long to wait for an election if the client has no timeout. */
const ELECTION_WAIT_MS = 30_000;

/** Transfers leadership. Throws unless the target, or any other member for ANY_PEER, then leads. */
export async function transferAndConfirm(
  client: MembershipClient,
  peer: string,
  options: MembershipClientOptions,
): Promise<void> {
  const previous = await client.getLeader();
  await client.transferLeader(peer);
  const target = toPeerId(peer);
  const leader = await confirmedLeader(options, (observer) => observer.getLeader());
  if (target === ANY_PEER ? leader !== previous : leader === target) return;
  const cause = `the transfer did not complete in time, and ${leader} leads`;
  throw new Error(`${cause}; check that the target has caught up, and try again`);
}

/** Starts an election at `peer`. Throws unless it wins. */
export async function voteAndConfirm(
  client: MembershipClient,
  peer: string,
  options: MembershipClientOptions,
): Promise<void> {
  await client.vote(peer);
  await confirmedLeader(options, () => Promise.resolve(peer));
}

/** After a reset that has made `peer` the only voter, waits until it leads and can add others. */
export async function confirmSoleVoter(
  peer: string,
  newPeers: string,
  options: MembershipClientOptions,
): Promise<void> {
  const parsed = parsePeers(newPeers);
  if (!parsed.ok || parsed.peers.size > 1 || !parsed.peers.has(toPeerId(peer))) return;
  await confirmedLeader(options, () => Promise.resolve(peer));
}

/** Adds a voter. Throws if it was one already but is unavailable, as after the loss of its disk. */
export async function addAndConfirm(
  client: MembershipClient,
  peer: string,
): Promise<MembershipChange> {
  const change = await client.addPeer(peer);
  const id = toPeerId(peer);
  if (!change.oldPeers.includes(id)) return change;
  const { unavailableVoters } = await client.getStatus(await client.getLeader());
  if (!unavailableVoters.includes(id)) return change;
  const cause = `${id} is already a voter but is unavailable, and nothing was changed`;
  throw new Error(`${cause}; start it, or run remove_peer first if it has a new disk`);
}

/** Removes a voter. Throws if `peer` was not a voter. */
export async function removeAndConfirm(
  client: MembershipClient,
  peer: string,
): Promise<MembershipChange> {
  const change = await client.removePeer(peer);
  const id = toPeerId(peer);
  if (change.oldPeers.includes(id)) return change;
  if (!(await client.listPeers()).learners.includes(id)) throw notAMember(id);
  throw new Error(`${id} is a learner and was not removed; use remove_learner`);
}

/** Removes a learner. Throws if `peer` was not a learner. */
export async function removeLearnerAndConfirm(
  client: MembershipClient,
  peer: string,
): Promise<void> {
  const id = toPeerId(peer);
  // The response does not say whether the learner existed.
  const { learners } = await client.listPeers();
  await client.removeLearner(peer);
  if ((await client.listPeers()).peers.includes(id))
    throw new Error(`${id} is a voter and was not removed; use remove_peer`);
  if (!learners.includes(id)) throw notAMember(id);
}

function notAMember(id: string): Error {
  return new Error(
    `${id} is not a member, so nothing was removed; unless an earlier attempt has removed it, ` +
      'compare its spelling with the output of list_peers',
  );
}

/** Waits until a quorum confirms `candidate` as a leader that is not transferring; returns its ID. */
async function confirmedLeader(
  options: MembershipClientOptions,
  candidate: (observer: MembershipClient) => Promise<string>,
): Promise<string> {
  const { timeoutMs = -1 } = options;
  const waitMs = timeoutMs < 0 ? ELECTION_WAIT_MS : timeoutMs;
  const deadline = performance.now() + waitMs;
  await using observer = new MembershipClient({
    ...options,
    timeoutMs: QUERY_TIMEOUT_MS,
    maxRetry: 0,
  });
  let observed: string;
  do {
    try {
      const status = await observer.getStatus(await candidate(observer), { linearizable: true });
      if (status.state === 'LEADER') return status.peerId;
      observed = `${status.peerId} is in state ${status.state}`;
    } catch (error) {
      observed = messageOf(error);
    }
    await sleep(POLL_MS);
  } while (performance.now() < deadline);
  const cause = `the target was not confirmed as leader within ${waitMs} ms (${observed})`;
  throw new Error(`${cause}; it needs an up-to-date log and a quorum, and may still be elected`);
}
