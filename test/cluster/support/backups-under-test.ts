import { ATOMIC_BACKUP, type BackupStatus } from '../../../operator/api/atomic-backup.ts';
import type { BackupLocation } from '../../../operator/api/cluster/backup-spec.ts';
import type { ClusterUnderTest } from './cluster-under-test.ts';
import { read } from './api-reads.ts';
import { apply } from './kubectl.ts';

export type BackupObject = {
  readonly metadata: { readonly name: string; readonly creationTimestamp: string };
  readonly spec: { readonly clusterName: string };
  readonly status?: BackupStatus;
};

/** Operates on the AtomicBackups of one cluster through kubectl, as a user would. */
export class BackupsUnderTest {
  readonly #cluster: ClusterUnderTest;

  constructor(cluster: ClusterUnderTest) {
    this.#cluster = cluster;
  }

  async create(name: string, destination?: BackupLocation): Promise<void> {
    await apply({
      apiVersion: 'atomicraft.dev/v1alpha1',
      kind: 'AtomicBackup',
      metadata: { name, namespace: this.#cluster.namespace },
      spec: { clusterName: this.#cluster.name, destination },
    });
  }

  /** Creates a backup and returns its status once it is complete. */
  async take(name: string, destination?: BackupLocation): Promise<BackupStatus> {
    await this.create(name, destination);
    return this.waitForPhase(name, 'Complete');
  }

  /** Returns the cluster's backups, oldest first. */
  async list(): Promise<readonly BackupObject[]> {
    const flags = ['--sort-by=.metadata.creationTimestamp', '-o=json'];
    const text = await this.#cluster.kubectl('get', 'atomicbackups', ...flags);
    const { items } = JSON.parse(text) as { readonly items: readonly BackupObject[] };
    return items.filter(({ spec }) => spec.clusterName === this.#cluster.name);
  }

  async status(name: string): Promise<BackupStatus> {
    return (await read<BackupObject>(ATOMIC_BACKUP, name, this.#cluster.namespace))?.status ?? {};
  }

  /** @throws Error with the backup's status, on timeout or if it ends in another phase. */
  waitForPhase(name: string, desired: NonNullable<BackupStatus['phase']>): Promise<BackupStatus> {
    return this.#waitFor(name, desired, ({ phase }) => {
      if (phase === desired) return true;
      const isFinal = phase === 'Failed' || (phase === 'Complete' && desired !== 'Expired');
      if (isFinal) throw new Error(`${name} is ${phase}`);
      return false;
    });
  }

  /** Waits until `REASON: MESSAGE` of one of the backup's conditions matches. */
  waitForReport(name: string, report: RegExp): Promise<BackupStatus> {
    return this.#waitFor(name, `reported as ${String(report)}`, ({ phase, conditions = [] }) => {
      if (conditions.some(({ reason, message }) => report.test(`${reason}: ${message}`)))
        return true;
      if (phase === 'Complete' || phase === 'Failed') throw new Error(`${name} is ${phase}`);
      return false;
    });
  }

  async #waitFor(
    name: string,
    what: string,
    holds: (status: BackupStatus) => boolean,
  ): Promise<BackupStatus> {
    let status: BackupStatus = {};
    try {
      await this.#cluster.eventually(`${name} is ${what}`, async () => {
        status = await this.status(name);
        return holds(status);
      });
    } catch (error) {
      throw new Error(`${String(error)}\n${name}: ${JSON.stringify(status)}`, { cause: error });
    }
    return status;
  }
}
