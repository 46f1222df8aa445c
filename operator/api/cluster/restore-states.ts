/** The values of `status.restore.state`, with their meanings. */
export const RESTORE_STATES = {
  Restoring: 'The check of the destination or the restore is in progress.',
  Restored: 'The group has started with the data of a backup or of copied volumes.',
  Adopted: 'The cluster continues with existing volumes, so nothing was restored.',
  BackupsExist: 'spec.backup.destination holds backups that the new cluster would not continue.',
  DestinationOwned: 'spec.backup.destination belongs to a cluster with another namespace or name.',
  AccessDenied: 'The credentials are missing or wrong, or lack a permission.',
  NotFound: 'The bucket, the backup or the copied volumes do not exist.',
  StorageUnavailable: 'The storage cannot be reached, is full or returns errors.',
  Corrupt: 'The backup is incomplete, truncated or altered.',
  TargetNotEmpty: "The cluster's volumes hold other data, which is never overwritten.",
  Ambiguous: 'The destination holds unrelated or diverged backups, so none is the newest.',
  StaleVolumes: 'The readable copied volumes may lack acknowledged writes.',
  MixedVolumes: 'The copied volumes belong to different clusters or lineages.',
  CannotStart: 'The pod of a Job cannot start.',
  Failed: 'The restore failed for another reason.',
} as const;

export type RestoreState = keyof typeof RESTORE_STATES;

type Result = {
  readonly source?: string | undefined;
  readonly index?: number | undefined;
  readonly counters?: number | undefined;
  readonly raisedCounters?: number | undefined;
  readonly backupStartedAt?: string | undefined;
  readonly warnings?: readonly string[] | undefined;
};

/** Describes what a completed restore has loaded. */
export function restoredText(result: Result): string {
  const { source, index, counters, raisedCounters, backupStartedAt, warnings = [] } = result;
  if (source === undefined) return 'the group started with the restored data';
  const time = backupStartedAt === undefined ? '' : `, taken at ${backupStartedAt}`;
  const text = `restored ${counters ?? 0} counters up to log index ${index ?? 0} from ${source}${time}`;
  const raised = raisedCounters === undefined ? [] : [`raised ${raisedCounters} of them`];
  return [text, ...raised, ...warnings.map((warning) => `warning: ${warning}`)].join('; ');
}

/** Says why nothing was restored. */
export function adoptedText(clusterId = ''): string {
  return `the volumes already held the data of cluster ${clusterId}`;
}
