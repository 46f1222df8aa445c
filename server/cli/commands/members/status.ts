import { Command } from 'commander';
import { healthOf, type Health } from '../../../../common/model/health.ts';
import { rootOf, shortLineage } from '../../../../common/model/lineage-path.ts';
import { EXIT, ExitError } from '../../exit-code.ts';
import { MembershipClient, type MemberStatus } from '../../../../client/admin/membership-client.ts';
import { severalGroupsText } from '../../../../client/routing/address-book.ts';
import { MembershipError } from '../../../../client/errors/membership-error.ts';
import { jsonOf, tableText, type Terminal } from '../../terminal.ts';
import { accessOptionsOf } from '../access-flags.ts';
import { withGroupFlags, type GroupFlags } from '../arguments.ts';
import {
  parsePeers,
  peerAddress,
  toPeerId,
  shortPeerIds,
} from '../../../../common/model/peer-id.ts';

type Row = {
  readonly peer: string;
  /** The address that was called, which may differ from that in the peer ID. */
  readonly address: string;
  readonly status?: MemberStatus;
  readonly error?: string;
  readonly denied?: boolean;
};

/** Creates `atomic status`, which prints the status of every member as a table. */
export function statusCommand(terminal: Terminal): Command {
  const command = withGroupFlags(new Command('status'), 3_000)
    .summary('Print the health of the group, and why calls fail or are slow.')
    .description(
      'Print the state and the problems of every member, including members that are not in ' +
        '--conf, and the health of the group. The problems include full memory, a stopped sequence, ' +
        'overload, and the cause of slow calls: a disk, the peers, a processor or scripts. ' +
        'Exit code 3 if there is no leader, or if the servers belong to several groups.',
    );
  return command.action(async () => {
    const flags = command.opts<GroupFlags>();
    const { conf, group, timeoutMs, json } = flags;
    const options = { conf, group, timeoutMs, maxRetry: 0, ...accessOptionsOf(flags) };
    await using client = new MembershipClient(options);
    const isGuess = command.getOptionValueSource('conf') === 'default';
    const rows = await rowsOf(client, conf, isGuess);
    const leading = leaderOf(rows);
    const leader = leading?.peerId;
    const severalGroups = leading && severalGroupsIn(rows, leading);
    const health = severalGroups ?? healthOfRows(group, rows, leading);
    const summary = `${health.title}: ${health.text}`;
    if (json === true)
      terminal.print(jsonOf({ group, leader: leader ?? null, health, members: rows }));
    else terminal.print([tableOf(rows), '', summary, ...problemLines(rows)].join('\n'));
    if (severalGroups !== undefined) throw new ExitError(severalGroups.text, EXIT.failed);
    if (leader !== undefined) return;
    throw new ExitError(noLeaderText(rows, group), EXIT.failed);
  });
}

function noLeaderText(rows: readonly Row[], group: string): string {
  if (rows.some(({ denied }) => denied === true)) {
    return "the leader is unknown because access was denied; status needs the administrator's credentials, not a user's password";
  }
  const cause = `no member of group ${group} reports that it is the leader`;
  if (rows.every(({ status }) => status === undefined)) {
    return `${cause}; start the servers, or check --url, --conf and --group`;
  }
  const isNew = rows.every(({ status }) => status?.joined === false);
  return isNew
    ? `${cause}; these servers are empty, so add them to a group or run atomic admin bootstrap`
    : cause;
}

/** A deposed leader may not know it yet, so the highest term decides. */
function leaderOf(rows: readonly Row[]): MemberStatus | undefined {
  const leaders = rows.flatMap(({ status }) => (status?.state === 'LEADER' ? [status] : []));
  return leaders.sort((first, second) => second.term - first.term)[0];
}

/** Returns the health if a server belongs to another group, unless the leader already misses it. */
function severalGroupsIn(rows: readonly Row[], leader: MemberStatus): Health | undefined {
  const disks = new Map([leader, ...leader.followers].map((one) => [one.peerId, one.incarnation]));
  const isForeign = ({ peerId, joined, lineage, incarnation, leaderId }: MemberStatus): boolean => {
    if (!joined || leader.unavailableVoters.includes(peerId)) return false;
    // After a reset, a removed server may have an earlier lineage, but it has no leader.
    if (lineage !== leader.lineage && leaderId !== '') return true;
    const expected = disks.get(peerId) ?? '';
    return (
      rootOf(lineage) !== rootOf(leader.lineage) || (expected !== '' && expected !== incarnation)
    );
  };
  const own = rows.find(({ status }) => status === leader);
  const foreign = rows.find(({ status }) => status !== undefined && isForeign(status));
  if (own === undefined || foreign === undefined) return undefined;
  return {
    level: 'bad',
    title: 'Several groups',
    text: severalGroupsText(own.address, foreign.address),
  };
}

function healthOfRows(
  group: string,
  rows: readonly Row[],
  leader: MemberStatus | undefined,
): Health {
  const statuses = rows.flatMap(({ status }) => status ?? []);
  const sources = leader === undefined ? statuses : [leader];
  const voting = new Set(sources.flatMap(({ peers }) => peers));
  // An empty server knows no voters, so the servers that do not respond may have a group.
  const mayMissGroup = voting.size === 0 && statuses.length < rows.length;
  const mayMissLeader = leader === undefined && rows.some(({ denied }) => denied === true);
  if (statuses.length === 0 || mayMissGroup || mayMissLeader) {
    return { level: 'bad', title: 'Unknown', text: 'Too few members have reported their status.' };
  }
  const others = new Set(sources.flatMap((one) => [...one.outgoingPeers, ...one.learners]));
  // An address in --conf that does not respond need not be a member's.
  const members = rows
    .map((row) => ({ ...row, isVoter: voting.has(row.peer) }))
    .filter(({ peer, status, isVoter }) => status !== undefined || isVoter || others.has(peer));
  return healthOf({ group, leader: leader?.peerId ?? null, term: leader?.term ?? 0, members });
}

/**
 * Returns a row for each server in `conf` and for each other member of the group. If `conf` is only a
 * guess, its addresses that are neither in use nor a member's are omitted.
 */
async function rowsOf(client: MembershipClient, conf: string, isGuess: boolean): Promise<Row[]> {
  const parsed = parsePeers(conf);
  const configured = await Promise.all(
    [...(parsed.ok ? parsed.peers : [])].map((peer) => rowOf(peer, configuredStatus(client, peer))),
  );
  const members = await membersOf(client, configured);
  const exists = ({ peer, status }: Row) => status !== undefined || members.includes(peer);
  const shown = isGuess && configured.some(exists) ? configured.filter(exists) : configured;
  // Several addresses can lead to one server, and servers of different groups can have one peer ID.
  const rows = new Map(shown.map((row) => [`${row.peer} ${row.status?.incarnation ?? ''}`, row]));
  const others = members.filter((peer) => !shown.some((row) => row.peer === peer));
  const added = await Promise.all(others.map((peer) => rowOf(peer, client.getStatus(peer))));
  return [...rows.values(), ...added];
}

/** An entry of `conf` may be a load balancer or a forwarded port instead of a member's own ID. */
async function configuredStatus(client: MembershipClient, peer: string): Promise<MemberStatus> {
  try {
    return await client.getStatus(peer);
  } catch (error) {
    if (!(error instanceof MembershipError) || error.code !== 'ENOENT') throw error;
    return client.getStatusAt(peer);
  }
}

/** Returns the members that the leader lists or, without a leader, those that `rows` know. */
async function membersOf(client: MembershipClient, rows: readonly Row[]): Promise<string[]> {
  const known = rows.flatMap(({ status }) => status ?? []);
  const lists = await client.listPeers().then(
    (listed) => [listed],
    (error: unknown) => {
      if (!(error instanceof MembershipError)) throw error;
      return known;
    },
  );
  const peers = lists.flatMap((list) => [...list.peers, ...list.outgoingPeers, ...list.learners]);
  return [...new Set(peers)];
}

async function rowOf(peer: string, response: Promise<MemberStatus>): Promise<Row> {
  const address = peerAddress(toPeerId(peer));
  try {
    const status = await response;
    return { peer: status.peerId, address, status };
  } catch (error) {
    if (!(error instanceof MembershipError)) throw error;
    return { peer, address, error: error.message, ...(error.isDenied && { denied: true }) };
  }
}

const COLUMNS: readonly (readonly [string, (status: MemberStatus) => string | number])[] = [
  ['STATE', ({ state }) => state],
  ['TERM', ({ term }) => term],
  ['LEADER', ({ leaderId }) => shortPeerIds(leaderId)],
  ['COMMITTED', ({ committedIndex }) => committedIndex],
  ['APPLIED', ({ knownAppliedIndex }) => knownAppliedIndex],
  [
    'LOG',
    ({ firstIndex, lastIndex }) =>
      firstIndex > lastIndex ? 'empty' : `${firstIndex}-${lastIndex}`,
  ],
  ['SNAPSHOT', ({ snapshotIndex }) => snapshotIndex],
  ['READONLY', ({ readonly }) => (readonly ? 'yes' : 'no')],
  ['VOTERS', ({ peers, outgoingPeers }) => voters(peers.length, outgoingPeers.length)],
  ['FORMAT', ({ formatVersion }) => formatVersion],
];

function tableOf(rows: readonly Row[]): string {
  const lines = rows.map(({ peer, status, error, denied = false }) =>
    status === undefined
      ? [shortPeerIds(peer), `${denied ? 'DENIED' : 'UNREACHABLE'}: ${error ?? ''}`]
      : [shortPeerIds(peer), ...COLUMNS.map(([, cell]) => String(cell(status)))],
  );
  return tableText([['PEER', ...COLUMNS.map(([name]) => name)], ...lines]);
}

/** Lists the voters that do not count towards the fault tolerance, and the members' problems. */
function problemLines(rows: readonly Row[]): readonly string[] {
  const statuses = rows.flatMap(({ status }) => status ?? []);
  // An unreachable member has no status, and its row already says so.
  const unavailable = statuses.flatMap((leader) =>
    statuses
      .filter(({ peerId }) => leader.unavailableVoters.includes(peerId))
      .map((member) => unavailableLine(member, leader)),
  );
  const problems = statuses.flatMap(({ peerId, problems: reported }) =>
    reported.map(
      ({ peer, kind, active, message }) =>
        `${peer || peerId}: ${kind}${active ? '' : ' (resolved)'}: ${message}`,
    ),
  );
  // Several members may report the same problem of the leader.
  return [...unavailable, ...new Set(problems)].map(shortPeerIds);
}

const USUAL_CAUSES =
  'it is behind, its disk fails, or a link to another follower is broken; fix any problem below first';

function unavailableLine(member: MemberStatus, leader: MemberStatus): string {
  const { peerId, lineage, incarnation } = member;
  const line = `${peerId}: does not count in the fault tolerance`;
  if (lineage !== '' && lineage !== leader.lineage) {
    const cause = `its lineage ${shortLineage(lineage)} differs from the leader's, ${shortLineage(leader.lineage)}`;
    return `${line}: ${cause}, so it belongs to another restore, reset or group`;
  }
  const known = leader.followers.find((one) => one.peerId === peerId)?.incarnation ?? '';
  if (known === '' || known === incarnation) return `${line}: ${USUAL_CAUSES}`;
  const cause = `its disk ${incarnation} is not the disk ${known} that the group knows`;
  return `${line}: ${cause}; put that disk back, or run remove_peer and then add_peer`;
}

function voters(now: number, outgoing: number): string {
  return outgoing === 0 ? String(now) : `${now} (leaving ${outgoing})`;
}
