import * as z from 'zod';
import { FIXED_BYTES } from '../../common/model/memory-plan.ts';
import { groupNameRejection } from '../../common/model/group-name.ts';
import { KEEP_FORMAT_VARIABLE, OLDEST_PEER_RELEASE } from '../../common/model/oldest-release.ts';
import { ELECTION_TIMEOUT_MS_MIN } from '../raft/admin/cli-service.ts';
import { parsePeerId, parsePeers } from '../raft/index.ts';
import { boolean, choice, integer, list, text, section } from './flag-kinds.ts';

const MIB = 1 << 20;
const GIB = 1 << 30;
const DAY_MS = 86_400_000;

const ADDRESSING_FLAGS = section('Addresses and members', {
  dev: boolean(
    false,
    'Run a group of one server for development, without TLS or users: gRPC on port 8300, Redis ' +
      'clients on 6379 and HTTP on 8400. It keeps its data in --data-path. It listens on ' +
      '127.0.0.1, or on all interfaces in the image.',
  ),
  port: integer(
    { min: 0, max: 65_535, fallback: 8100 },
    'Port for gRPC, which clients, administrators and the other members use. 0 starts a ' +
      'group of one server on free ports, for tests; without --data-path, its data is deleted ' +
      'on exit.',
  ),
  respPort: text(
    { fallback: '0', placeholder: 'number', check: checkPortOrAuto },
    'Port for Redis clients (RESP). With several groups, it serves the first. 0 disables ' +
      'the port, and "auto" selects a free one.',
  ),
  listenAddress: text(
    {
      fallback: '',
      placeholder: 'address',
      shownDefault: 'the address of --peer if it is a loopback address, otherwise all interfaces',
      check: checkListenAddress,
    },
    'IP address or host name to listen on. Use :: for all interfaces, or 0.0.0.0 for IPv4 only.',
  ),
  peer: text(
    {
      fallback: '',
      placeholder: 'host:port[:index]',
      shownDefault: '127.0.0.1:<port>:0',
      check: checkPeer,
    },
    'The address at which the other members reach this server, as listed in --conf. The ' +
      'host may be a DNS name.',
  ),
  conf: text(
    { fallback: '', placeholder: 'peer,peer,...', check: checkConf },
    'Addresses of the initial voters of a new group. Ignored once the data directory has a ' +
      'list of members.',
  ),
  initialState: choice(
    ['existing', 'new'],
    'existing',
    'What to do if the data directory is empty. "new" creates the group with the voters in ' +
      '--conf. "existing" waits, without voting, for atomic admin add_peer or bootstrap.',
  ),
  group: list(
    { fallback: ['Atomic'], placeholder: 'name', check: checkGroups },
    'Name of the Raft group. Repeat the flag to run several groups in one process, each in ' +
      'its own folder under --data-path.',
  ),
  clusterId: text(
    { fallback: '', placeholder: 'text', check: checkClusterId },
    'Name of the cluster. Messages and data directories of other clusters are rejected. If ' +
      'empty, it is not checked.',
  ),
  authSecretFile: text(
    { fallback: '', placeholder: 'file' },
    'File with the shared secret (16 to 1024 characters) that authenticates peers and ' +
      'administrators. To rotate it, use two lines: the first is sent and both are accepted. ' +
      'Reloaded when it changes. Without this flag, none is required.',
  ),
  usersFile: text(
    { fallback: '', placeholder: 'file' },
    'JSON file with the users of the gRPC and Redis ports, their keyspaces and their ' +
      'password hashes. Needs --auth-secret-file or --tls-mode=require. Reloaded when it ' +
      'changes. Without this flag, every client uses the keyspace "default" without a ' +
      'password.',
  ),
  config: text(
    { fallback: '', placeholder: 'file' },
    'YAML file with values for these flags. The command line takes precedence.',
  ),
});

const TLS_FLAGS = section('Encryption', {
  tlsPath: text(
    { fallback: '', placeholder: 'folder' },
    'Folder with tls.crt, tls.key and ca.crt (PEM), for incoming and outgoing connections. ' +
      'Reloaded when the files change. Without it, the server starts only on loopback ' +
      'addresses or with --tls-mode=off.',
  ),
  tlsPublicPath: text(
    { fallback: '', placeholder: 'folder' },
    'Folder with tls.crt and tls.key of a second certificate, for example from a public CA. ' +
      'The server presents it to clients that ask for one of its DNS names, and to Redis ' +
      'clients that ask for no name. It grants no permissions. Reloaded when the files ' +
      'change; the server also runs while they are missing.',
  ),
  tlsMode: choice(
    ['require', 'prefer', 'off'],
    'require',
    'With "require", every caller must use TLS, and present a certificate or a password of ' +
      '--users-file. "prefer" also accepts plaintext connections, which only passwords and ' +
      'the shared secret restrict; use it only while migrating a cluster. "off" disables ' +
      'encryption, for trusted networks.',
  ),
  tlsPeerNames: text(
    { fallback: '', placeholder: 'name,name,...' },
    'Certificate names (subjectAltName) of the servers of this cluster, which have all ' +
      'permissions. * matches one part between dots or slashes.',
  ),
  tlsAdminNames: text(
    { fallback: '', placeholder: 'name,name,...' },
    'Certificate names of administrators, who also have all client permissions.',
  ),
  tlsClientNames: text(
    { fallback: '', placeholder: 'name,name,...' },
    'Certificate names of clients, which may use the counters and look up the leader. If ' +
      'empty, any trusted certificate is accepted, and a client with a password needs none.',
  ),
});

const STORAGE_FLAGS = section('Data and log', {
  dataPath: text(
    {
      fallback: './data',
      shownDefault: './data, or /data in the image',
      placeholder: 'folder',
      check: (value) => (value === '' ? 'expected a folder, got nothing' : undefined),
    },
    "The data directory, which holds the Raft log, the snapshots and this member's vote.",
  ),
  keepFormat: text(
    {
      fallback: '',
      placeholder: 'number',
      shownDefault: `the environment variable ${KEEP_FORMAT_VARIABLE}, otherwise none`,
      check: checkKeptFormat,
    },
    'Keep the group in this data format while this server is a member, so that you can go back ' +
      `to an older release; ${OLDEST_PEER_RELEASE.version} has format ${OLDEST_PEER_RELEASE.format}. ` +
      'Data that already has a later format still opens, and stays in that format.',
  ),
  raftMaxSegmentSize: integer(
    { min: 4096, max: GIB, fallback: 8 * MIB },
    'Maximum size of a log segment file in bytes.',
  ),
  raftSync: boolean(
    true,
    'Sync to disk before acknowledging a write. With false, acknowledged writes can be lost ' +
      'when machines crash.',
  ),
  inspectOnCorruption: boolean(
    false,
    'If the data directory is corrupt or its disk fails, keep running instead of exiting. ' +
      'The server is never ready and only reports what is on the disk (atomic admin ' +
      'get_replica).',
  ),
  acceptLostVote: boolean(
    false,
    "Start even if raft_meta, which records this member's vote, is missing or older than " +
      'the log. A member that has lost its vote can help elect two leaders in one term, so ' +
      'use this only once, and only if the member can be neither restored nor replaced.',
  ),
  snapshotInterval: integer(
    { min: 0, max: 1_000_000, fallback: 30 },
    'Seconds between snapshots, if the data has changed. Snapshots are less frequent if ' +
      'there is much data and little of it changes. 0 disables periodic snapshots.',
  ),
  snapshotLogBytes: integer(
    { min: 0, max: 1024 * GIB, fallback: 64 * MIB },
    'Take a snapshot when the log has grown by this many bytes, or by the size of the ' +
      'snapshot if that is larger. 0 disables this trigger.',
  ),
  scrubIntervalS: integer(
    { min: 0, max: 1_000_000, fallback: 60 },
    'Seconds between the passes that verify the data files at 8 MiB per second and repair ' +
      'corrupt ones from memory. 0 disables periodic passes.',
  ),
  snapshotFetchMibPerSecond: integer(
    { min: 0, max: 100_000, fallback: 32 },
    'Rate limit for fetching a snapshot from the leader, per group. Not applied while ' +
      'writes wait for this member, or if the group needs another snapshot within a minute. ' +
      '0 means no limit.',
  ),
});

const TIMING_FLAGS = section('Timing', {
  electionTimeoutMs: integer(
    { min: ELECTION_TIMEOUT_MS_MIN, max: 3_600_000, fallback: 1000 },
    'Time without a leader after which a server starts an election. A random delay of up ' +
      'to half this time is added.',
  ),
  catchUpTimeoutMs: integer(
    { min: 0, max: DAY_MS, fallback: 5000 },
    'Adding a member fails if it is unreachable for this long. 0 means the election timeout.',
  ),
  raftEnableLeaderLease: boolean(
    false,
    'Let the leader serve reads without asking the other members, for a short time after a ' +
      'majority has confirmed it (a lease). All reads on the Redis port then use the lease. ' +
      'Needs clocks that drift less than --max-clock-drift-ms per lease; unsafe if machines ' +
      'are suspended.',
  ),
  maxClockDriftMs: integer(
    { min: 0, max: DAY_MS, fallback: 1000 },
    'With --raft-enable-leader-lease: how far the clocks of two members may drift apart ' +
      'during one lease.',
  ),
});

const SERVICE_FLAGS = section('Counter service', {
  disableCli: boolean(false, 'Reject administration calls, except the leader lookup.'),
  checkTerm: boolean(
    true,
    "Reject a write if the leader's term has changed between receiving the write and " +
      'appending it to the log. Always on in a group with sequences.',
  ),
  logAppliedTask: boolean(
    false,
    'Log each operation that is applied from the Raft log. Rejected operations may be ' +
      'missing, because they need not enter the Raft log.',
  ),
  allowAbsentKey: boolean(
    false,
    'Has no effect, and exists for compatibility with braft. A compare-exchange always ' +
      'treats an absent key as 0.',
  ),
  mapCapacity: integer(
    { min: 1, max: 1 << 27, fallback: 1024 },
    'Number of counters to preallocate memory for. The map grows as needed.',
  ),
});

const LIMIT_FLAGS = section('Limits', {
  memoryBudgetMib: integer(
    { min: 0, max: 1_000_000, fallback: 0 },
    'Memory for the keys of each group; new keys beyond it are rejected. 0 derives it from ' +
      'the memory limit of the container. The group uses the smallest value among its members.',
  ),
  requestWindowS: integer(
    { min: 1, max: 86_400, fallback: 120 },
    'Seconds for which a request ID is remembered, so that a retry is not applied twice. ' +
      'The group uses the largest value among its members.',
  ),
  requestCapacityMib: integer(
    { min: 0, max: 1_000_000, fallback: 0 },
    'Memory for request IDs and their results; new IDs beyond it are rejected. 0 means a ' +
      'quarter of memory_budget_mib if that is set, otherwise about 6 % of the memory limit. ' +
      'The group uses the smallest value among its members.',
  ),
  sequences: text(
    { fallback: '', placeholder: 'json' },
    'Rules for keys that never repeat a number, such as ' +
      '[{"keyspace":"shop","prefix":"orders","step":1000000}]. Run atomic admin take_ranges ' +
      'regularly to supply their numbers. A change takes effect once every member runs with ' +
      'it.',
  ),
  messageBytesMax: integer(
    { min: 65_536, max: 8 * MIB, fallback: 4 * MIB },
    'Maximum bytes of operations in one client message.',
  ),
  entryOperationsMax: integer(
    { min: 1, max: 65_536, fallback: 8192 },
    'Maximum writes combined into one log entry. A larger batch gets an entry of its own.',
  ),
  connectionsMax: integer(
    { min: 16, max: 1_000_000, fallback: 10_000 },
    'Maximum concurrent connections to --port. A tenth is reserved for peers and ' +
      'administrators. The limits on memory and open files may lower it.',
  ),
  respConnectionsMax: integer(
    { min: 1, max: 1_000_000, fallback: 10_000 },
    'Maximum concurrent connections to --resp-port. The limits on memory and open files may lower it.',
  ),
  streamsMax: integer(
    { min: 1, max: 1_000_000, fallback: 1000 },
    'Maximum concurrent calls and streams on one connection.',
  ),
  pendingTasksMax: integer(
    { min: 1, max: 10_000_000, fallback: 100_000 },
    'Maximum log entries that are submitted but not yet applied. Further writes are ' +
      'rejected as busy.',
  ),
  pendingBytesMax: integer(
    { min: 65_536, max: 4 * GIB, fallback: FIXED_BYTES.pendingEntries },
    'Maximum bytes of log entries that are submitted but not yet applied. Further writes ' +
      'are rejected as busy.',
  ),
  raftMaxBodySize: integer(
    { min: 4096, max: 8 * MIB, fallback: 512 * 1024 },
    'Maximum bytes of entries in one message to a peer.',
  ),
  inFlightEntriesMax: integer(
    { min: 1, max: 1_000_000, fallback: 4096 },
    'Maximum unacknowledged entries sent to one peer.',
  ),
  inFlightBytesMax: integer(
    { min: 4096, max: 4 * GIB, fallback: 8 * MIB },
    'Maximum unacknowledged bytes sent to one peer.',
  ),
});

const OBSERVING_FLAGS = section('Logs and monitoring', {
  httpPort: text(
    {
      fallback: 'auto',
      placeholder: 'number',
      shownDefault: '<port> + 100',
      check: checkPortOrAuto,
    },
    'Port of the status page, /healthz, /readyz, /metrics and /raft_stat. 0 disables it.',
  ),
  httpAddress: text(
    {
      fallback: '',
      placeholder: 'address',
      shownDefault: 'as --listen-address',
      check: checkListenAddress,
    },
    'IP address or host name on which the HTTP port listens. It exposes the status of the ' +
      'group without authentication or encryption.',
  ),
  healthPort: integer(
    { min: 0, max: 65_535, fallback: 0 },
    'Port of grpc.health.v1 for probes (services startup, liveness and readiness), opened ' +
      'before any data is read. 0 disables it.',
  ),
  reflection: boolean(false, 'Extend gRPC reflection to the administration services.'),
  logLevel: choice(
    ['info', 'error', 'warn', 'debug'],
    'info',
    'The least severe level that is logged.',
  ),
  logFormat: choice(
    ['auto', 'human', 'json'],
    'auto',
    'Format of log lines. "auto" selects "human" on a terminal, and "json" otherwise.',
  ),
});

/** The highest process ID on Linux, which allows more than other systems. */
const PROCESS_ID_MAX = 4_194_304;

const PROCESS_FLAGS = section('Process', {
  pidFile: text(
    { fallback: '', placeholder: 'file' },
    'File to write the process id to. It is removed on exit.',
  ),
  stopWithParent: integer(
    { min: 0, max: PROCESS_ID_MAX, fallback: 0 },
    'Process id of the parent. When that process exits, the server stops as on SIGTERM. 0 ' +
      'disables this.',
  ),
  shutdownTimeoutMs: integer(
    { min: 100, max: 600_000, fallback: 8000 },
    'Time to wait for in-flight calls after SIGTERM or SIGINT before cancelling them.',
  ),
});

/** All server flags. A camelCase key defines the flag of the same name in snake_case. */
export const serverFlagsSchema = z.object({
  ...ADDRESSING_FLAGS,
  ...TLS_FLAGS,
  ...TIMING_FLAGS,
  ...STORAGE_FLAGS,
  ...SERVICE_FLAGS,
  ...LIMIT_FLAGS,
  ...OBSERVING_FLAGS,
  ...PROCESS_FLAGS,
});

/** The flags with defaults applied, validated individually but not yet against each other. */
export type RawServerFlags = z.output<typeof serverFlagsSchema>;

function checkListenAddress(value: string): string | undefined {
  if (value === '' || /^[0-9A-Za-z._-]+$/.test(value) || /^\[?[0-9A-Fa-f:.]+\]?$/.test(value)) {
    return undefined;
  }
  return `expected an IP address or a host name, got "${value.slice(0, 80)}"`;
}

function checkPeer(value: string): string | undefined {
  if (value === '') return undefined;
  const parsed = parsePeerId(value);
  return parsed.ok ? undefined : parsed.reason;
}

function checkConf(value: string): string | undefined {
  const parsed = parsePeers(value);
  return parsed.ok ? undefined : parsed.reason;
}

function checkGroups(values: readonly string[]): string | undefined {
  if (values.length === 0) return 'expected at least one group name';
  const rejection = values.map(groupNameRejection).find((one) => one !== undefined);
  if (rejection !== undefined) return rejection;
  return new Set(values).size === values.length ? undefined : 'the same group is named twice';
}

function checkClusterId(value: string): string | undefined {
  return value.length <= 200 ? undefined : 'must not be longer than 200 characters';
}

function checkKeptFormat(value: string): string | undefined {
  const { format, version } = OLDEST_PEER_RELEASE;
  if (value === '' || (/^\d{1,3}$/.test(value) && Number(value) >= format)) return undefined;
  return `expected a data format of at least ${format}, which is that of ${version}, got "${value.slice(0, 80)}"`;
}

function checkPortOrAuto(value: string): string | undefined {
  if (value === 'auto') return undefined;
  if (/^\d{1,5}$/.test(value) && Number(value) <= 65_535) return undefined;
  return `expected a whole number from 0 to 65535, got "${value.slice(0, 80)}"`;
}
