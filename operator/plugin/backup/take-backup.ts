import { randomBytes } from 'node:crypto';
import { ATOMIC_BACKUP, type AtomicBackupObject } from '../../api/atomic-backup.ts';
import type { BackupLocation } from '../../api/cluster/backup-spec.ts';
import { ApiError } from '../../controller/api-error.ts';
import type { ObjectMeta } from '../../controller/kubernetes-object.ts';
import { withCustomMetadata, type CustomMetadata } from '../../resources/custom-metadata.ts';
import type { CommandContext, PluginDependencies } from '../io/dependencies.ts';
import { PluginError } from '../io/failure.ts';
import { findActive } from '../kube/clusters.ts';
import { followObject } from '../kube/follow-object.ts';
import { omitUndefined } from '../io/omit-undefined.ts';
import { phaseLine } from './backup-object.ts';
import { restoreCommandText } from './location-flags.ts';
import type { WaitFlags } from '../io/options.ts';
import { required } from '../kube/permissions.ts';

type BackupRequest = WaitFlags & {
  /** Default: the cluster's `spec.backup.destination`. */
  readonly destination: BackupLocation | undefined;
  readonly output: 'text' | 'json';
};

/** `kubectl atomic backup`: creates an AtomicBackup, and follows it until it has been verified. */
export async function takeBackup(
  cluster: string,
  { destination, wait, timeout: timeoutMs, output }: BackupRequest,
  { deps, terminal }: CommandContext,
): Promise<void> {
  const { spec } = await findActive(cluster, deps);
  if (destination === undefined && spec?.backup === undefined) {
    throw new PluginError(
      `${cluster} has no backup destination; set spec.backup.destination, or pass --to or --claim`,
    );
  }
  const created = await createBackup(cluster, { destination, custom: spec?.commonMetadata }, deps);
  const { name } = created.metadata;
  // With JSON output, standard output holds only the object.
  const progress = output === 'json' ? { ...terminal, print: terminal.warn } : terminal;
  progress.print(`atomicbackup.${ATOMIC_BACKUP.group}/${name} created`);
  const followed = {
    type: ATOMIC_BACKUP,
    noun: 'backup',
    isDone: isComplete,
    lineOf: phaseLine,
    statusCommand: `kubectl get atomicbackup ${name} ${deps.targetFlags} -o wide`,
    timeoutMs,
  };
  const last = wait ? await followObject(created, followed, { deps, terminal: progress }) : created;
  if (output === 'json') terminal.print(JSON.stringify(last, undefined, 2));
  else if (wait) terminal.print(resultText(last, deps));
  else terminal.print(`it is not complete yet; check it with ${followed.statusCommand}`);
}

async function createBackup(
  clusterName: string,
  {
    destination,
    custom,
  }: Pick<BackupRequest, 'destination'> & { readonly custom: CustomMetadata | undefined },
  { api, namespace, clock }: PluginDependencies,
): Promise<AtomicBackupObject> {
  const time = clock.wallTime().toISOString().slice(0, 16).replaceAll(/\D/g, '');
  const name = `${clusterName}-${time}-${randomBytes(3).toString('hex')}`;
  const backup: AtomicBackupObject = {
    metadata: withCustomMetadata<ObjectMeta>({ namespace, name }, custom),
    spec: { clusterName, ...omitUndefined({ destination }) },
  };
  try {
    return await required(api).create(ATOMIC_BACKUP, backup);
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 404) throw error;
    throw new PluginError(
      'the AtomicBackup CRD is not installed; upgrade the operator and its CRDs',
    );
  }
}

/** @throws PluginError if the backup has ended in any other phase. */
function isComplete(backup: AtomicBackupObject): boolean {
  const { phase = 'Pending' } = backup.status ?? {};
  if (phase === 'Pending' || phase === 'Running') return false;
  if (phase === 'Complete') return true;
  throw new PluginError(`${backup.metadata.name} is ${phaseLine(backup)}`);
}

function resultText(backup: AtomicBackupObject, { targetFlags }: PluginDependencies): string {
  const { location, startedAt } = backup.status ?? {};
  const flags = `${targetFlags} --like ${backup.spec?.clusterName ?? ''}`;
  return [
    phaseLine(backup),
    ...(startedAt === undefined ? [] : [`it holds every write acknowledged before ${startedAt}`]),
    ...(location === undefined
      ? []
      : ['to restore it as a new cluster:', `  ${restoreCommandText(location, flags)}`]),
  ].join('\n');
}
