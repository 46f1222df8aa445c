// Converts between a location in the API and the location that a Job's command sees.
import { backupLocationSchema, type BackupLocation } from '../api/backup-spec.ts';
import { MEMBER_CLAIM } from '../api/pod-template/limits.ts';
import type { EnvironmentVariable, PodAccess } from './job-pod.ts';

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
  const { argument } = locationAccess(parent, { readOnly: true });
  const url = withoutTrailingSlash(reported);
  if (!`${url}/`.startsWith(`${argument}/`)) return undefined;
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

function s3Access({ url, endpoint, region, secretName }: S3Location): LocationAccess {
  const credentials = secretName === undefined ? {} : secretAccess(secretName);
  return {
    ...credentials,
    argument: withoutTrailingSlash(url),
    env: [
      ...(endpoint === undefined ? [] : [{ name: 'AWS_ENDPOINT_URL', value: endpoint }]),
      ...(region === undefined ? [] : [{ name: 'AWS_REGION', value: region }]),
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
