import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../../scripts/local-kubernetes/command.ts';
import { RUN_FOLDER } from '../../../scripts/local-kubernetes/paths.ts';
import { processesWith, type ClusterUnderTest } from './cluster-under-test.ts';
import { apply, kubectl } from './kubectl.ts';

const NODE = 'n1';
/** Selects the node that has the volume. */
export const NODE_LABELS = { 'kubernetes.io/hostname': NODE };

/** The volume of a cluster's first member, on a file system whose real size a test controls. */
export class SmallVolume {
  readonly #cluster: ClusterUnderTest;
  readonly #name: string;
  readonly #path: string;

  constructor(cluster: ClusterUnderTest) {
    this.#cluster = cluster;
    this.#name = `${cluster.namespace}-${cluster.name}`;
    this.#path = join(RUN_FOLDER, 'volumes', this.#name);
  }

  /** Creates the volume, reserved for the member's claim of 1Gi. */
  async create(kibibytes: number): Promise<void> {
    const { namespace, name } = this.#cluster;
    mkdirSync(this.#path, { recursive: true });
    await onNode('mount', '-t', 'tmpfs', '-o', `size=${String(kibibytes)}k`, 'tmpfs', this.#path);
    const host = { key: 'kubernetes.io/hostname', operator: 'In', values: [NODE] };
    await apply({
      apiVersion: 'v1',
      kind: 'PersistentVolume',
      metadata: { name: this.#name },
      spec: {
        capacity: { storage: '1Gi' },
        accessModes: ['ReadWriteOnce'],
        storageClassName: 'node-bound',
        local: { path: this.#path },
        claimRef: { namespace, name: `data-${name}-0` },
        nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [host] }] } },
      },
    });
  }

  async resize(kibibytes: number): Promise<void> {
    await onNode('mount', '-o', `remount,size=${String(kibibytes)}k`, this.#path);
  }

  /** Removes the volume. Its claim must have been deleted. */
  async remove(): Promise<void> {
    await kubectl('delete', 'pv', this.#name, '--ignore-not-found');
    await onNode('umount', '--lazy', this.#path);
    rmSync(this.#path, { recursive: true, force: true });
  }
}

/** Runs a command in the namespaces of the node, which has its own mounts. */
function onNode(...command: readonly string[]): Promise<string> {
  const [pid] = processesWith(`--hostname-override=${NODE}`);
  return run('nsenter', [`--target=${String(pid)}`, '--mount', '--pid', ...command]);
}
