// Converts between a location in the API and the location that a Job's command sees.
import { backupLocationSchema, type BackupLocation } from '../api/cluster/backup-spec.ts';
import { MEMBER_CLAIM } from '../api/cluster/pod-template/limits.ts';
import {
  variablesOf,
  type EnvironmentVariable,
  type JobSource,
  type PodAccess,
} from './job-pod.ts';

const BACKUP_VOLUME = 'backup';
const BACKUP_FOLDER = '/backup';
const CA_VOLUME = 's3-ca';
const CA_FOLDER = '/etc/atomicraft/s3';
const CA_KEY = 'ca.crt';

const locationSchema = backupLocationSchema('');

type S3Location = NonNullable<BackupLocation['s3']>;
type VolumeLocation = NonNullable<BackupLocation['volume']>;

export type LocationAccess = PodAccess & {
  /** The `s3://` URL or the absolute path to pass to the command. */
  readonly argument: string;
};

/** Returns why a Job must not use this location, with the remedy; undefined if it may. */
export function locationRejection({ s3, volume }: BackupLocation): string | undefined {
  if ((s3 === undefined) === (volume === undefined)) return 'set exactly one of s3 and volume';
  if (volume === undefined || !new RegExp(MEMBER_CLAIM).test(volume.claimName)) return undefined;
  return `the claim ${volume.claimName} has the name of a member's volume: use another claim`;
}

/**
 * Returns what a Job's pod needs in order to use a location.
 *
 * @throws RangeError if the location names neither a bucket nor a volume.
 */
export function locationAccess(
  { s3, volume }: BackupLocation,
  { readOnly }: { readonly readOnly: boolean },
): LocationAccess {
  if (s3 !== undefined) return s3Access(s3);
  if (volume !== undefined) return volumeAccess(volume, readOnly);
  throw new RangeError('the location has neither s3 nor volume');
}

/**
 * Returns what a Job needs in order to write to a destination as its owner. The Jobs that show that
 * the cluster is running pass its UID as `writerId`.
 */
export function destinationAccess(
  { namespace, name, spec }: JobSource,
  destination: BackupLocation,
  writerId?: string,
): LocationAccess {
  const access = locationAccess(destination, { readOnly: false });
  const { encryption, kmsKeyID } = destination.s3 ?? {};
  const owner = variablesOf({
    ATOMIC_OWNER: `${namespace}/${name}`,
    ATOMIC_WRITER_ID: writerId,
    ATOMIC_TAKE_OVER_FROM: spec.backup?.takeOverFrom,
  });
  const flags = [
    ...(encryption === undefined ? [] : [`--s3-encryption=${encryption}`]),
    ...(kmsKeyID === undefined ? [] : [`--s3-kms-key-id=${kmsKeyID}`]),
  ];
  return { ...access, flags, env: [...(access.env ?? []), ...owner] };
}

/** Returns whether a location is the same as another, or lies below it. */
export function isWithin(inner: BackupLocation, outer: BackupLocation): boolean {
  if (inner.s3?.endpoint !== outer.s3?.endpoint) return false;
  if (inner.volume?.claimName !== outer.volume?.claimName) return false;
  return reportedLocation(outer, argumentOf(inner)) !== undefined;
}

/** Returns whether the location of a backup is `DESTINATION/CLUSTER_ID/NAME`. */
export function isStoredIn(backup: BackupLocation, destination: BackupLocation): boolean {
  const parent = argumentOf(backup).split('/').slice(0, -2).join('/');
  return parent === argumentOf(destination) && isWithin(backup, destination);
}

function argumentOf(location: BackupLocation): string {
  return locationAccess(location, { readOnly: true }).argument;
}

/** Returns whether a pod that can use one location can also use the other. */
export function hasSameAccess(a: BackupLocation, b: BackupLocation): boolean {
  const settingsOf = ({ s3, volume }: BackupLocation): string =>
    JSON.stringify([s3?.endpoint, s3?.region, s3?.secretName, volume?.claimName]);
  return settingsOf(a) === settingsOf(b);
}

/**
 * Returns the location that a Job reported, in the form of the API. Returns undefined unless it is
 * valid and lies within `parent`, the location that the Job was given.
 */
export function reportedLocation(
  parent: BackupLocation,
  reported: string,
): BackupLocation | undefined {
  const url = withoutTrailingSlash(reported);
  if (!`${url}/`.startsWith(`${argumentOf(parent)}/`)) return undefined;
  const path = url.slice(BACKUP_FOLDER.length + 1);
  const location =
    parent.s3 === undefined
      ? { volume: { ...parent.volume, ...(path !== '' && { path }) } }
      : { s3: { ...parent.s3, url } };
  return locationSchema.safeParse(location).data;
}

/** Describes a location in a message: `s3://bucket/prefix` or `claim backups, path daily`. */
export function locationText({ s3, volume }: BackupLocation): string {
  if (volume === undefined) return withoutTrailingSlash(s3?.url ?? '');
  const claim = `claim ${volume.claimName}`;
  return volume.path === undefined ? claim : `${claim}, path ${volume.path}`;
}

/**
 * Returns a text that identifies the store and folder of a destination, but not its credentials. The
 * same bucket name at another endpoint is another destination.
 */
export function destinationText(destination: BackupLocation = {}): string {
  const { endpoint } = destination.s3 ?? {};
  return `${locationText(destination)}${endpoint === undefined ? '' : ` at ${endpoint}`}`;
}

function s3Access({ url, endpoint, region, secretName }: S3Location): LocationAccess {
  const credentials = secretName === undefined ? {} : secretAccess(secretName);
  return {
    ...credentials,
    argument: withoutTrailingSlash(url),
    env: [
      // AWS_ENDPOINT_URL would also receive the web identity token that is meant for STS.
      ...variablesOf({ AWS_ENDPOINT_URL_S3: endpoint, AWS_REGION: region }),
      ...(credentials.env ?? []),
    ],
  };
}

/** Takes only the documented keys, so that a Secret cannot set variables such as NODE_OPTIONS. */
function secretAccess(secretName: string): PodAccess {
  const fromSecret = (key: string, optional: boolean): EnvironmentVariable => ({
    name: key,
    valueFrom: { secretKeyRef: { name: secretName, key, optional } },
  });
  const items = [{ key: CA_KEY, path: CA_KEY }];
  return {
    env: [
      fromSecret('AWS_ACCESS_KEY_ID', false),
      fromSecret('AWS_SECRET_ACCESS_KEY', false),
      fromSecret('AWS_SESSION_TOKEN', true),
      { name: 'NODE_EXTRA_CA_CERTS', value: `${CA_FOLDER}/${CA_KEY}` },
    ],
    volumes: [{ name: CA_VOLUME, secret: { secretName, items, optional: true } }],
    mounts: [{ name: CA_VOLUME, mountPath: CA_FOLDER, readOnly: true }],
  };
}

function volumeAccess({ claimName, path }: VolumeLocation, readOnly: boolean): LocationAccess {
  return {
    argument: path === undefined ? BACKUP_FOLDER : `${BACKUP_FOLDER}/${path}`,
    volumes: [{ name: BACKUP_VOLUME, persistentVolumeClaim: { claimName, readOnly } }],
    mounts: [{ name: BACKUP_VOLUME, mountPath: BACKUP_FOLDER, readOnly }],
  };
}

function withoutTrailingSlash(url: string): string {
  return url.replace(/\/$/, '');
}
