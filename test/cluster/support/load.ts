import { expect } from '@jest/globals';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { apply } from './kubectl.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { historyFromJson } from '../../support/linearizability/history-json.ts';
import { checkHistory } from '../../support/linearizability/verdict.ts';

export const LOAD_POD = 'load';
const WORKERS = 8;
/** The first counter that `atomic bench` uses. */
const LOAD_COUNTER = 'atomic-bench:1000000';
const PID_FILE = '/tmp/load.pid';
const REPORT_FILE = '/tmp/load.json';
const HISTORY_FILE = '/tmp/history.json';
const ERRORS_FILE = '/tmp/load.errors';
const EXIT_FILE = '/tmp/load.exit';

type Report = {
  readonly operations: number;
  readonly failures: number;
  readonly unknown: number;
  readonly longestGapMs: number;
  readonly seconds: number;
  readonly latency: { readonly p99Us: number };
};

/** The Secret with the client's certificate, and the server names that the client accepts. */
export type ClientCertificate = { readonly secretName: string; readonly serverNames: string };

/** Returns an idle pod with the product image, in which tests run clients. */
export function loadPod(name: string, namespace: string, tls?: ClientCertificate) {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name, namespace },
    spec: {
      terminationGracePeriodSeconds: 0,
      securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
      containers: [
        {
          name: 'load',
          image: PRODUCT_IMAGE,
          imagePullPolicy: 'IfNotPresent',
          command: ['sh', '-c', 'sleep 1000000'],
          securityContext: {
            allowPrivilegeEscalation: false,
            capabilities: { drop: ['ALL'] },
            readOnlyRootFilesystem: true,
          },
          volumeMounts: [
            { name: 'tmp', mountPath: '/tmp' },
            ...(tls ? [{ name: 'tls', mountPath: '/tls', readOnly: true }] : []),
          ],
          env: tls === undefined ? [] : environmentOf(tls),
        },
      ],
      volumes: [
        { name: 'tmp', emptyDir: {} },
        ...(tls ? [{ name: 'tls', secret: { secretName: tls.secretName } }] : []),
      ],
    },
  };
}

/** Returns the client's environment for a cluster that is migrating to TLS. */
function environmentOf({ serverNames }: ClientCertificate) {
  return [
    { name: 'ATOMIC_TLS_PATH', value: '/tls' },
    { name: 'ATOMIC_TLS_MODE', value: 'prefer' },
    { name: 'ATOMIC_TLS_SERVER_NAMES', value: serverNames },
  ];
}

/** Starts the pod that generates the load. */
export async function startLoadPod(
  cluster: ClusterUnderTest,
  tls?: ClientCertificate,
): Promise<void> {
  await apply(loadPod(LOAD_POD, cluster.namespace, tls));
  await cluster.kubectl('wait', '--for=condition=Ready', `pod/${LOAD_POD}`, '--timeout=300s');
}

/**
 * Runs `disturb` while clients get and compare-exchange, and checks the recorded history. Fails on
 * a lost or spurious write. Unavailability is printed but not checked.
 */
export async function underLoad(
  cluster: ClusterUnderTest,
  what: string,
  disturb: () => Promise<void>,
  moreFlags: readonly string[] = [],
): Promise<Report> {
  const { namespace, name } = cluster;
  const flags = [
    `--conf=${name}.${namespace}.svc:8100`,
    `--history=${HISTORY_FILE}`,
    '--mix=get=50,cas=50',
    '--json',
    '--timeout-ms=10000',
    `--in-flight=${String(WORKERS)}`,
    '--keys=4',
    '--pace-ms=40',
    '--warm-up=0.5',
    '--duration=0',
    ...moreFlags,
  ];
  const counted = (): Promise<string> =>
    cluster.client(LOAD_POD, 'get', LOAD_COUNTER, flags[0] ?? '', '--timeout-ms=60000');
  const before = await counted();
  // Detached, so that it survives a restart of the API server. SIGINT stops it.
  const bench = `echo $$ >${PID_FILE}; exec atomic bench ${flags.join(' ')}`;
  const redirected = `sh -c '${bench}' >${REPORT_FILE} 2>${ERRORS_FILE}; echo $? >${EXIT_FILE}`;
  await inPod(cluster, `rm -f ${EXIT_FILE}; (${redirected}) >/dev/null 2>&1 </dev/null &`);
  await cluster.eventually('the load has started', async () => {
    return (await counted()) !== before;
  });
  const start = performance.now();
  try {
    await disturb();
  } finally {
    await inPod(cluster, `kill -INT $(cat ${PID_FILE})`);
    await cluster.eventually('the load has stopped', async () => {
      return (await inPod(cluster, `cat ${EXIT_FILE} || true`)) !== '';
    });
  }
  expect(await inPod(cluster, `cat ${ERRORS_FILE}`)).toBe('');
  const report = JSON.parse(await inPod(cluster, `cat ${REPORT_FILE}`)) as Report;
  const seconds = ((performance.now() - start) / 1_000).toFixed(1);
  const successPercent = (100 * report.operations) / (report.operations + report.failures);
  process.stderr.write(
    `${what}: ${seconds} s, ${String(report.operations)} operations, ${successPercent.toFixed(3)} % succeeded, ` +
      `longest gap ${String(report.longestGapMs)} ms, p99 ${(report.latency.p99Us / 1_000).toFixed(1)} ms\n`,
  );
  const history = historyFromJson(await inPod(cluster, `cat ${HISTORY_FILE}`));
  expect(checkHistory(history)).toMatchObject({ ok: true });
  expect(report.operations).toBeGreaterThan(0);
  return report;
}

/** Like `underLoad`, but resends writes as the client does by default, and lets no call fail. */
export async function withoutDowntime(
  cluster: ClusterUnderTest,
  what: string,
  disturb: () => Promise<void>,
): Promise<void> {
  const { failures } = await underLoad(cluster, what, disturb, ['--exactly-once']);
  expect(failures).toBe(0);
}

function inPod(cluster: ClusterUnderTest, script: string): Promise<string> {
  return cluster.kubectl('exec', LOAD_POD, '--', 'sh', '-c', script);
}
