import type { ClusterProblemKind } from '../../../operator/api/conditions/problem-kinds.ts';
import {
  BACKUP_PROBLEMS,
  CERTIFICATE_PROBLEMS,
  problemText,
  restoreState,
} from '../../support/operator/problems.ts';
import { readdirSync, readFileSync } from 'node:fs';
import { ATOMIC_CLUSTER } from '../../../operator/api/atomic-cluster.ts';
import type { AtomicClusterStatus } from '../../../operator/api/cluster/cluster-status.ts';
import { CORE_EVENTS, PODS, SECRETS } from '../../../operator/resources/resource-types.ts';
import { textIn, type SecretObject } from '../../../operator/resources/secret-content.ts';
import { eventually } from '../../../scripts/local-kubernetes/wait.ts';
import { list, read } from './api-reads.ts';
import { apply, kubectl } from './kubectl.ts';

/** Limit on every wait. It only guards against hangs. */
const HANG_GUARD_MS = 300_000;

export type ClusterObject = {
  readonly metadata: { readonly uid: string; readonly generation: number };
  readonly spec: { readonly replicas: number };
  readonly status?: AtomicClusterStatus;
};

/** Operates on one AtomicCluster as a user would: it makes all changes through kubectl. */
export class ClusterUnderTest {
  readonly namespace: string;
  readonly name: string;

  constructor(namespace: string, name = 'counters') {
    this.namespace = namespace;
    this.name = name;
  }

  /**
   * The cluster is open to the load generators, which have neither a user nor a CA. A spec with
   * `allowAnonymous: false` gets the operator's defaults instead.
   */
  async apply(spec: object, annotations: Readonly<Record<string, string>> = {}): Promise<void> {
    const isClosed = 'allowAnonymous' in spec && spec.allowAnonymous === false;
    await apply({
      apiVersion: 'atomicraft.dev/v1alpha1',
      kind: 'AtomicCluster',
      metadata: { name: this.name, namespace: this.namespace, annotations },
      spec: isClosed ? spec : { allowAnonymous: true, tls: { mode: 'Disable' }, ...spec },
    });
  }

  async patch(spec: object): Promise<void> {
    const patch = JSON.stringify({ spec });
    await this.kubectl('patch', 'ac', this.name, '--type=merge', '-p', patch);
  }

  scale(replicas: number): Promise<string> {
    return this.kubectl('scale', `ac/${this.name}`, `--replicas=${String(replicas)}`);
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return kubectl('-n', this.namespace, ...args);
  }

  /** Runs the `atomic` CLI inside a pod. */
  client(pod: string, ...args: readonly string[]): Promise<string> {
    return this.kubectl('exec', pod, '--', 'atomic', ...args);
  }

  /**
   * Runs one operation with a long timeout, because Service rules reach the nodes after the pods
   * are ready.
   */
  operation(pod: string, ...args: readonly string[]): Promise<string> {
    return this.client(pod, ...args, '--timeout-ms=60000');
  }

  /**
   * Reads a counter, retrying until it succeeds. After all pods have been replaced, Kubernetes may
   * take a while to propagate their new addresses.
   */
  async valueOf(id: string): Promise<string> {
    let value = '';
    await this.eventually(`counter ${id} can be read`, async () => {
      const output = await this.client(`${this.name}-0`, 'get', id).catch(() => undefined);
      value = output ?? '';
      return output !== undefined;
    });
    return value;
  }

  get(): Promise<ClusterObject | undefined> {
    return read<ClusterObject>(ATOMIC_CLUSTER, this.name, this.namespace);
  }

  async status(): Promise<AtomicClusterStatus> {
    return (await this.get())?.status ?? {};
  }

  /** Returns the distinct messages of the cluster's events with this reason, sorted. */
  async events(reason: string): Promise<readonly string[]> {
    const fieldSelector = `involvedObject.name=${this.name},reason=${reason}`;
    const items = await list<{ message: string }>(CORE_EVENTS, this.namespace, { fieldSelector });
    return [...new Set(items.map(({ message }) => message))].sort();
  }

  /** Returns the status and reason of a condition, such as `True/Running`. */
  async condition(type: string): Promise<string> {
    const found = (await this.status()).conditions?.find((one) => one.type === type);
    return found === undefined ? '' : `${found.status}/${found.reason}`;
  }

  async message(type: string): Promise<string> {
    return (await this.status()).conditions?.find((one) => one.type === type)?.message ?? '';
  }

  /** Returns the messages and remedies of the problems of these kinds; empty if there is none. */
  async problem(...kinds: readonly ClusterProblemKind[]): Promise<string> {
    return problemText(await this.status(), ...kinds);
  }

  async hasProblem(kind: ClusterProblemKind): Promise<void> {
    await this.eventually(
      `it has the problem ${kind}`,
      async () => (await this.problem(kind)) !== '',
    );
  }

  async lacksProblems(...kinds: readonly ClusterProblemKind[]): Promise<void> {
    const what = `it has none of the problems ${kinds.join(', ')}`;
    await this.eventually(what, async () => (await this.problem(...kinds)) === '');
  }

  /** Waits until every member presents the certificate of the Secret, and nothing is wrong with it. */
  async certificateIsActive(): Promise<void> {
    await this.eventually('the certificate is active', async () => {
      const status = await this.status();
      return (
        status.tlsValidUntil !== undefined && problemText(status, ...CERTIFICATE_PROBLEMS) === ''
      );
    });
  }

  /** Waits until the members present a certificate that expires at this time. */
  async presentsCertificateUntil(validTo: string): Promise<void> {
    await this.eventually(`the members' certificate is valid until ${validTo}`, async () => {
      return Date.parse((await this.status()).tlsValidUntil ?? '') === Date.parse(validTo);
    });
  }

  /** Waits until a backup is complete, and none has failed since. */
  async isBackedUp(): Promise<void> {
    await this.eventually('a backup is complete', async () => {
      const status = await this.status();
      return (
        status.backup?.lastComplete !== undefined && problemText(status, ...BACKUP_PROBLEMS) === ''
      );
    });
  }

  async restoreIs(state: string): Promise<void> {
    await this.eventually(
      `the restore is ${state}`,
      async () => restoreState(await this.status()) === state,
    );
  }

  /**
   * Waits until the status reports Ready for the current generation with `voters` voters, and all
   * pods are ready. The pods are checked too because the status is stale while no operator runs.
   */
  async ready(voters: number): Promise<void> {
    await this.eventually(`ready with ${String(voters)} voters`, async () => {
      const { metadata, status = {} } = (await this.get()) ?? {};
      const ready = status.conditions?.find(({ type }) => type === 'Ready');
      const current = status.observedGeneration === metadata?.generation;
      const complete = status.voters === voters && status.replicas === voters;
      if (ready?.status !== 'True' || !current || !complete) return false;
      return (await this.#readyPods()) === voters;
    });
  }

  async #readyPods(): Promise<number> {
    const labelSelector = `atomicraft.dev/cluster=${this.name},!batch.kubernetes.io/job-name`;
    const items = await list<PodObject>(PODS, this.namespace, { labelSelector });
    return items.length === items.filter(isReady).length ? items.length : 0;
  }

  /** Waits until every member has the users of the current spec, and their Secrets are up to date. */
  async usersApplied(): Promise<void> {
    await this.eventually('the users are applied', async () => {
      const { metadata, status } = (await this.get()) ?? {};
      const users = status?.conditions?.find(({ type }) => type === 'UsersReady');
      return users?.status === 'True' && users.observedGeneration === metadata?.generation;
    });
  }

  /** Returns a decoded value of a user's Secret. */
  credential(user: string, key: string): Promise<string> {
    return this.secretValue(`${this.name}-user-${user}`, key);
  }

  /** Returns a decoded value of any Secret. */
  async secretValue(name: string, key: string, namespace = this.namespace): Promise<string> {
    return textIn(await read<SecretObject>(SECRETS, name, namespace), key);
  }

  async conditionIs(type: string, expected: string): Promise<void> {
    await this.eventually(`${type} is ${expected}`, async () => {
      return (await this.condition(type)) === expected;
    });
  }

  /**
   * Polls until a condition holds.
   * @throws Error with the cluster's status and pods, on timeout.
   */
  async eventually(what: string, holds: () => Promise<boolean>): Promise<void> {
    try {
      await eventually(`${this.name}: ${what}`, holds, HANG_GUARD_MS);
    } catch (error) {
      const status = JSON.stringify(await this.status());
      const pods = await this.kubectl('get', 'pods', '-o=wide');
      throw new Error(`${String(error)}\nstatus: ${status}\n${pods}`, { cause: error });
    }
  }

  /** Returns the incarnation of a member, or an empty string if it is not a member. */
  async incarnation(ordinal: number): Promise<string> {
    const { members = [] } = await this.status();
    return (
      members.find(({ name }) => name === `${this.name}-${String(ordinal)}`)?.incarnation ?? ''
    );
  }

  /** Waits until a member has a new incarnation and the three-member cluster is ready. */
  async replaced(ordinal: number, before: string): Promise<void> {
    await this.eventually(`member ${String(ordinal)} has a new incarnation`, async () => {
      const after = await this.incarnation(ordinal);
      return after !== '' && after !== before;
    });
    await this.ready(3);
  }

  async pod(ordinal: number): Promise<PodObject | undefined> {
    return read<PodObject>(PODS, `${this.name}-${String(ordinal)}`, this.namespace);
  }

  /** Returns the UID and restart count of three members' pods, which change when one restarts. */
  async podInstances(): Promise<readonly unknown[]> {
    const pods = await Promise.all([0, 1, 2].map((ordinal) => this.pod(ordinal)));
    return pods.map((pod) => [pod?.metadata.uid, pod?.status.containerStatuses?.[0]?.restartCount]);
  }

  /** Returns the IP address of a pod. */
  address(pod: string): Promise<string> {
    return this.kubectl('get', 'pod', pod, '-o=jsonpath={.status.podIP}');
  }

  /** Sends a signal from the host to the server process of a pod. */
  async kill(pod: string, signal: 'CONT' | 'KILL' | 'STOP' | 'TERM'): Promise<void> {
    for (const pid of this.serverProcesses(pod)) process.kill(pid, `SIG${signal}`);
    await Promise.resolve();
  }

  /** Returns the IDs of a pod's server processes on the host. @throws Error if there is none. */
  serverProcesses(pod: string): readonly number[] {
    const pids = processesWith(`--peer=${pod}.${this.namespace}.svc:8100`);
    if (pids.length === 0)
      throw new Error(`cannot find the server process of ${pod} on this machine`);
    return pids;
  }

  /** Transfers leadership to a member; resolves when the status shows it as leader. */
  async transferLeadership(ordinal: number): Promise<void> {
    const leader = `${this.name}-${String(ordinal)}`;
    const host = `${leader}.${this.namespace}.svc:8100`;
    await this.eventually(`${leader} is the leader`, async () => {
      if ((await this.leader()) === leader) return true;
      const flags = ['--group=Atomic', `--conf=${host}`, `--peer=${host}`];
      await this.client(leader, 'admin', 'transfer_leader', ...flags).catch(() => undefined);
      return false;
    });
  }

  async leader(): Promise<string> {
    let leader = '';
    await this.eventually('a leader is known', async () => {
      leader = (await this.status()).leader ?? '';
      return leader !== '';
    });
    return leader;
  }
}

export type PodObject = {
  readonly metadata: {
    readonly uid: string;
    readonly name: string;
    readonly deletionTimestamp?: string;
  };
  readonly spec: {
    readonly nodeName?: string;
    readonly containers: readonly { readonly image: string }[];
  };
  readonly status: {
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly containerStatuses?: readonly {
      readonly containerID?: string;
      readonly restartCount: number;
    }[];
  };
};

/** Returns whether a pod exists, is ready and is not being deleted. */
export function isReady(pod: PodObject | undefined): boolean {
  const { metadata, status } = pod ?? {};
  const ready = status?.conditions?.find(({ type }) => type === 'Ready');
  return ready?.status === 'True' && metadata?.deletionTimestamp === undefined;
}

/** Returns the IDs of the host's processes whose command line contains `argument`. */
export function processesWith(argument: string): readonly number[] {
  return readdirSync('/proc').flatMap((name) => {
    if (!/^\d+$/.test(name)) return [];
    try {
      const args = readFileSync(`/proc/${name}/cmdline`, 'utf8').split('\0');
      return args.includes(argument) ? [Number(name)] : [];
    } catch {
      // The process has exited.
      return [];
    }
  });
}
