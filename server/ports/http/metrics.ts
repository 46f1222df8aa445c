import type { X509Certificate } from 'node:crypto';
import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { setImmediate } from 'node:timers/promises';
import type { Registry } from '@prometheus-io/client';
import { createProcessRegistry } from '../../../common/process/metrics-registry.ts';
import {
  expiryMs,
  lifetimeMs,
  type CertificateChain,
} from '../../../common/security/certificate-expiry.ts';
import type { NodeStatus } from '../../raft/index.ts';
import type { Users } from '../access/users.ts';
import type { CallerMemory } from '../resources/caller-memory.ts';
import type { RespStats } from '../resp/stats.ts';
import { SERVICE_METRICS, STATE_METRICS, type CounterMeasurements } from './counter-metrics.ts';
import { addRecordedMetrics, type Recorder } from './recorded-metrics.ts';
import { addScrapedMetrics, type ScrapedMetric } from './scraped-metrics.ts';
import { NODE_METRICS, PEER_METRICS, peersOf } from './status-metrics.ts';
import { addCallMetrics } from './call-metrics.ts';

/**
 * The metrics of this process: the Node.js defaults (event loop, memory, GC), raft_* and atomic_*.
 */
export type ServerMetrics = Recorder & {
  readonly registry: Registry;
  readonly text: () => Promise<{ readonly contentType: string; readonly body: string }>;
};

type ProcessMeasurements = {
  readonly droppedLogLines?: () => number;
  readonly memory?: CallerMemory;
  readonly users?: Pick<Users, 'identities'>;
  /** Undefined if the port for Redis clients is disabled. */
  readonly resp?: RespStats | undefined;
  /** Undefined if the server does not use TLS. */
  readonly certificates?: CertificateSource | undefined;
};

type CertificateSource = {
  current(): CertificateChain;
  currentPublic?(): CertificateChain | undefined;
};

/** The current measurements of one group on this server. */
export type GroupMeasurements = CounterMeasurements & { readonly status: NodeStatus };

type Group = { readonly name: string; readonly dataPath: string };

const DISK_METRICS: readonly ScrapedMetric<StatsFs | undefined>[] = [
  [
    'atomic_disk_size_bytes',
    'Size of the disk that holds the data.',
    (disk) => disk && disk.blocks * disk.bsize,
  ],
  [
    'atomic_disk_free_bytes',
    'Free space available to the server on the disk that holds the data.',
    (disk) => disk && disk.bavail * disk.bsize,
  ],
];

const TLS_METRICS: readonly ScrapedMetric<CertificateSource>[] = [
  [
    'atomic_tls_expiry_timestamp_seconds',
    'Time at which the active certificate (server), the first CA of its chain (ca) or the public certificate (public) expires.',
    (source) => certificateSeconds(source, expiryMs),
    ['certificate'],
  ],
  [
    'atomic_tls_lifetime_seconds',
    'Length of the validity period of the same certificates.',
    (source) => certificateSeconds(source, lifetimeMs),
    ['certificate'],
  ],
];

function certificateSeconds(
  source: CertificateSource,
  readMs: (certificate: X509Certificate) => number,
): readonly (readonly [string, number | undefined])[] {
  const { certificate, authority } = source.current();
  const shown = source.currentPublic?.()?.certificate;
  return [
    ['server', readMs(certificate) / 1_000],
    ['ca', authority && readMs(authority) / 1_000],
    ['public', shown && readMs(shown) / 1_000],
  ];
}

const CALLER_METRICS: readonly ScrapedMetric<CallerMemory>[] = [
  [
    'atomic_caller_memory_budget_bytes',
    'Memory for the requests and unread responses of all ports.',
    (memory) => memory.bytesMax,
  ],
  [
    'atomic_caller_memory_used_bytes',
    'Estimated memory of the requests and unread responses of all ports.',
    (memory) => memory.usedBytes,
  ],
  [
    'atomic_caller_memory_rejections_total',
    'gRPC calls that were rejected because the memory for callers was nearly used up.',
    (memory) => memory.rejectedCalls,
  ],
];

const USER_METRICS: readonly ScrapedMetric<Pick<Users, 'identities'>>[] = [
  [
    'atomic_user_denials_total',
    'Logins, connections and writes of a user that this member has denied, on both ports.',
    ({ identities }) =>
      identities.flatMap(({ keyspace, user, denials }) =>
        Object.entries(denials).map(([reason, count]) => [keyspace, user, reason, count] as const),
      ),
    ['keyspace', 'user', 'reason'],
  ],
];

const RESP_METRICS: readonly ScrapedMetric<RespStats>[] = [
  ['atomic_resp_connections', 'Open connections of Redis clients.', (stats) => stats.connections],
  [
    'atomic_resp_wrong_passwords_total',
    'Wrong passwords that Redis clients have sent.',
    (stats) => stats.wrongPasswords,
  ],
  [
    'atomic_resp_rejected_connections_total',
    'Connections of Redis clients that the server has rejected or closed.',
    (stats) => Object.entries(stats.rejected),
    ['reason'],
  ],
  [
    'atomic_resp_operations_total',
    'Operations on counters that Redis clients have requested, except for SCAN. A script counts as one.',
    (stats) => Object.entries(stats.operations),
    ['outcome'],
  ],
  [
    'atomic_resp_unsupported_commands_total',
    'Commands of Redis clients that were rejected because this server lacks the command, the type of value or the option.',
    (stats) => [...stats.unsupported],
    ['command'],
  ],
];

/** Creates the metrics registry. `measure` is called at each scrape. */
export function createServerMetrics(
  version: string,
  groups: readonly Group[],
  measure: () => readonly GroupMeasurements[],
  { droppedLogLines = () => 0, memory, users, resp, certificates }: ProcessMeasurements = {},
): ServerMetrics {
  const registry = createProcessRegistry();
  const ofProcess = <Source>(metrics: readonly ScrapedMetric<Source>[], source: Source): void => {
    addScrapedMetrics(registry, metrics, [], () => [[{}, source]]);
  };
  ofProcess(
    [
      [
        'atomicraft_info',
        'Version of the server, as a label. The value is always 1.',
        () => [[version, 1]],
        ['version'],
      ],
      [
        'atomic_log_lines_dropped_total',
        'Log lines that standard output did not accept.',
        droppedLogLines,
      ],
      ['raft_nodes', 'Nodes in this process.', () => measure().length],
    ],
    undefined,
  );
  if (memory !== undefined) ofProcess(CALLER_METRICS, memory);
  if (users !== undefined) ofProcess(USER_METRICS, users);
  if (resp !== undefined) ofProcess(RESP_METRICS, resp);
  if (certificates !== undefined) ofProcess(TLS_METRICS, certificates);
  addGroupMetrics(registry, groups, measure);
  addCallMetrics(registry, measure);
  // A scrape takes milliseconds, so the requests of one event loop turn share one.
  let scrape: ReturnType<ServerMetrics['text']> | undefined;
  const text = async (): ReturnType<ServerMetrics['text']> => {
    await setImmediate();
    scrape = undefined;
    return { contentType: registry.contentType, body: await registry.metrics() };
  };
  return {
    ...addRecordedMetrics(
      registry,
      groups.map(({ name }) => name),
    ),
    registry,
    text: () => (scrape ??= text()),
  };
}

function addGroupMetrics(
  registry: Registry,
  groups: readonly Group[],
  measure: () => readonly GroupMeasurements[],
): void {
  const ofGroups = <Source>(
    metrics: readonly ScrapedMetric<Source>[],
    sourceOf: (group: GroupMeasurements) => Source,
  ): void => {
    addScrapedMetrics(registry, metrics, ['group'], () =>
      measure().map((one) => [{ group: one.group }, sourceOf(one)] as const),
    );
  };
  ofGroups(NODE_METRICS, ({ status }) => status);
  ofGroups(STATE_METRICS, ({ state }) => state);
  ofGroups(SERVICE_METRICS, (group) => group);
  addScrapedMetrics(registry, PEER_METRICS, ['group', 'peer'], () =>
    measure().flatMap(({ group, status }) =>
      peersOf(status).map(([peer, progress]) => [{ group, peer }, progress] as const),
    ),
  );
  // A disk is omitted if `statfs` fails.
  const diskOf = async ({ name, dataPath }: Group) =>
    [{ group: name }, await statfs(dataPath).catch(() => undefined)] as const;
  addScrapedMetrics(registry, DISK_METRICS, ['group'], () => Promise.all(groups.map(diskOf)));
}
