import { KubeConfig } from '@kubernetes/client-node';
import { spawn, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ATOMIC_BACKUP } from '../../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER } from '../../../operator/api/atomic-cluster.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../../operator/api/atomic-cluster-recovery.ts';
import { customResourceDefinitions } from '../../../scripts/crds/crd.ts';
import { ApiClient } from '../../../operator/controller/api-client.ts';
import type { ResourceType } from '../../../operator/controller/kubernetes-object.ts';
import { findPrograms, type ProgramName } from '../../../scripts/local-kubernetes/programs.ts';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { leasePort } from '../../support/network/port-lease.ts';

const PROGRAMS: readonly ProgramName[] = ['etcd', 'kube-apiserver', 'kube-controller-manager'];
const LOOPBACK = '127.0.0.1';
const LOG_TAIL_CHARACTERS = 2_000;
/** The controllers needed for StatefulSets, evictions, owner references and claim protection. */
const CONTROLLERS = [
  'statefulset',
  'disruption',
  'garbage-collector',
  'serviceaccount',
  'persistentvolumeclaim-protection',
].map((name) => `${name}-controller`);

export type BareApiServerOptions = {
  /** Authorization mode. Default: AlwaysAllow. */
  readonly authorization?: 'AlwaysAllow' | 'RBAC';
  /** Whether to run the controller manager. Default: true. */
  readonly controllers?: boolean;
  /** Controllers to run in addition to the usual ones, such as `job-controller`. */
  readonly moreControllers?: readonly string[];
};

/**
 * A real API server with etcd and the StatefulSet controller, run as ordinary processes on free
 * ports. It has no nodes or scheduler and does not need root. Disposing of it kills the processes
 * and deletes its folder, which contains the administrator's token.
 */
export class BareApiServer implements AsyncDisposable {
  readonly #programs: string;
  readonly #options: Required<BareApiServerOptions>;
  readonly #folder = mkdtempSync(join(tmpdir(), 'bare-api-server-'));
  readonly #token = randomBytes(16).toString('hex');
  readonly #children: ChildProcess[] = [];
  #url = '';

  private constructor(programs: string, options: BareApiServerOptions) {
    this.#programs = programs;
    this.#options = {
      authorization: 'AlwaysAllow',
      controllers: true,
      moreControllers: [],
      ...options,
    };
  }

  /** Starts the server; resolves when it serves the operator's CRDs. */
  static async start(options: BareApiServerOptions = {}): Promise<BareApiServer> {
    const server = new BareApiServer(await findPrograms(PROGRAMS, print), options);
    try {
      await server.#start();
      return server;
    } catch (error) {
      const logs = ['etcd', 'kube-apiserver'].map((name) => server.#logOf(name)).join('\n');
      await server[Symbol.asyncDispose]();
      throw new Error(`the API server did not start\n${logs}`, { cause: error });
    }
  }

  /** Path of the administrator's kubeconfig, for kubectl and Helm. */
  get kubeconfigPath(): string {
    return join(this.#folder, 'kubeconfig');
  }

  /** The variables with which a program acts as the administrator. */
  get environment(): Readonly<Record<string, string>> {
    return { KUBECONFIG: this.kubeconfigPath, KUBECACHEDIR: join(this.#folder, 'client-cache') };
  }

  /** Returns a new client for the administrator, or one that impersonates `user`. */
  connect(user?: string): ApiClient {
    const config = new KubeConfig();
    config.loadFromString(this.#kubeconfig(user));
    return new ApiClient(config);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const running = this.#children.filter(
      ({ exitCode, signalCode }) => exitCode === null && signalCode === null,
    );
    const ended = running.map((child) => once(child, 'close'));
    for (const child of running) child.kill('SIGKILL');
    await Promise.all(ended);
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #start(): Promise<void> {
    const [clients, peers, api] = [leasePort(), leasePort(), leasePort()];
    this.#url = `https://${LOOPBACK}:${String(api)}`;
    const etcd = `http://${LOOPBACK}:${String(clients)}`;
    const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
    this.#write('accounts.pub', publicKey.export({ type: 'spki', format: 'pem' }));
    this.#write('accounts.key', privateKey.export({ type: 'pkcs8', format: 'pem' }));
    this.#write('tokens.csv', `${this.#token},admin,admin,system:masters\n`);
    this.#write('kubeconfig', this.#kubeconfig());
    this.#run('etcd', etcdFlags(this.#folder, etcd, `http://${LOOPBACK}:${String(peers)}`));
    const mode = `--authorization-mode=${this.#options.authorization}`;
    this.#run('kube-apiserver', [...apiServerFlags(this.#folder, etcd, api), mode]);
    const client = this.connect();
    await eventually('the API server is ready', () => this.#isReady(client));
    const path = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
    for (const body of customResourceDefinitions()) {
      await client.request({ method: 'POST', path, body });
    }
    const isServed = (type: ResourceType): Promise<boolean> =>
      client.list(type).then(
        () => true,
        () => false,
      );
    await eventually('AtomicClusters are served', () => isServed(ATOMIC_CLUSTER));
    await eventually('AtomicClusterRecoveries are served', () => isServed(ATOMIC_CLUSTER_RECOVERY));
    await eventually('AtomicBackups are served', () => isServed(ATOMIC_BACKUP));
    if (this.#options.controllers) {
      this.#run(
        'kube-controller-manager',
        controllerFlags(this.#folder, this.#options.moreControllers),
      );
    }
  }

  async #isReady(client: ApiClient): Promise<boolean> {
    const dead = this.#children.find(({ exitCode }) => exitCode !== null);
    if (dead !== undefined) throw new Error(`${dead.spawnargs[2] ?? ''} has exited`);
    const key = { name: 'default' };
    const type = { group: '', version: 'v1', plural: 'namespaces', kind: 'Namespace' };
    return client.get(type, key).then(
      (found) => found !== undefined,
      () => false,
    );
  }

  /** Starts a program that the kernel kills when this process exits. */
  #run(name: ProgramName, flags: readonly string[]): void {
    const program = join(this.#programs, name);
    const log = openSync(join(this.#folder, `${name}.log`), 'w');
    const command = ['--pdeathsig=KILL', program, ...flags];
    this.#children.push(
      spawn('setpriv', command, { stdio: ['ignore', log, log], env: process.env }),
    );
    closeSync(log);
  }

  #write(name: string, content: string | Buffer): void {
    writeFileSync(join(this.#folder, name), content, { mode: 0o600 });
  }

  #logOf(name: string): string {
    try {
      const text = readFileSync(join(this.#folder, `${name}.log`), 'utf8');
      return `${name}: ${text.slice(-LOG_TAIL_CHARACTERS)}`;
    } catch {
      return `${name}: not started`;
    }
  }

  #kubeconfig(as?: string): string {
    // The API server uses a self-signed certificate and listens only on the loopback interface.
    const cluster = { server: this.#url, 'insecure-skip-tls-verify': true };
    return JSON.stringify({
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'bare', cluster }],
      users: [{ name: 'admin', user: { token: this.#token, ...(as !== undefined && { as }) } }],
      contexts: [{ name: 'bare', context: { cluster: 'bare', user: 'admin' } }],
      'current-context': 'bare',
    });
  }
}

/** Returns the path of kubectl, which it installs if necessary. */
export async function findKubectl(): Promise<string> {
  return join(await findPrograms(['kubectl'], print), 'kubectl');
}

function print(line: string): void {
  process.stderr.write(`${line}\n`);
}

function etcdFlags(folder: string, clients: string, peers: string): readonly string[] {
  return [
    `--data-dir=${join(folder, 'data')}`,
    `--listen-client-urls=${clients}`,
    `--advertise-client-urls=${clients}`,
    `--listen-peer-urls=${peers}`,
    `--initial-advertise-peer-urls=${peers}`,
    `--initial-cluster=default=${peers}`,
    '--log-level=warn',
    '--unsafe-no-fsync',
  ];
}

function apiServerFlags(folder: string, etcd: string, port: number): readonly string[] {
  return [
    `--etcd-servers=${etcd}`,
    `--bind-address=${LOOPBACK}`,
    `--secure-port=${String(port)}`,
    `--cert-dir=${join(folder, 'certificates')}`,
    `--token-auth-file=${join(folder, 'tokens.csv')}`,
    '--service-account-issuer=https://kubernetes.default.svc',
    `--service-account-key-file=${join(folder, 'accounts.pub')}`,
    `--service-account-signing-key-file=${join(folder, 'accounts.key')}`,
    // The advertised address is never used: clients connect to the loopback address.
    '--advertise-address=10.255.0.1',
    '--endpoint-reconciler-type=none',
    '--service-cluster-ip-range=10.0.0.0/16',
    '--enable-priority-and-fairness=false',
  ];
}

function controllerFlags(folder: string, more: readonly string[]): readonly string[] {
  const kubeconfig = join(folder, 'kubeconfig');
  return [
    `--kubeconfig=${kubeconfig}`,
    `--controllers=${[...CONTROLLERS, ...more].join(',')}`,
    '--leader-elect=false',
    '--secure-port=0',
    '--kube-api-qps=2000',
    '--kube-api-burst=4000',
    '--concurrent-statefulset-syncs=20',
  ];
}
