// The settings that `kubectl atomic restore` takes from the original cluster.
import { FENCE_KEY } from '../../../common/model/keyspace.ts';
import { strictestMode, type TlsMode } from '../../api/cluster/tls.ts';
import type { AtomicClusterObject } from '../../observation/kubernetes-objects.ts';
import { omitUndefined } from '../io/omit-undefined.ts';

type Spec = NonNullable<AtomicClusterObject['spec']>;

/** Other controllers route traffic by these fields, so they could send callers to the copy. */
const NO_METADATA = { labels: undefined, annotations: undefined };

/**
 * Returns a spec with the access rules and the capacity of `cluster`, overridden by `flags`. It has
 * nothing with which a copy could take the original's destination, numbers or addresses.
 */
export function copiedSettings(cluster: AtomicClusterObject, flags: Spec): Spec {
  const { spec: original = {} } = cluster;
  const mode = copiedTlsMode(cluster);
  const { users, tls, image, storage, pod, podTemplate } = original;
  const { replicas, version, raft, resp, networkPolicy } = original;
  const { size, storageClassName } = storage ?? {};
  // A digest would select the image, whatever the version is.
  const digest = flags.version === undefined ? image?.digest : undefined;
  return omitUndefined({
    replicas,
    version,
    raft,
    resp,
    networkPolicy,
    ...flags,
    image: image && omitUndefined({ ...image, digest }),
    storage: omitUndefined({ size, storageClassName, ...flags.storage }),
    pod: pod && omitUndefined({ ...pod, ...NO_METADATA }),
    podTemplate: podTemplate?.spec && { spec: podTemplate.spec },
    users: users?.map(({ secretMetadata: _, ...user }) => user),
    // The original's certificate is not valid for another name, so the operator issues one.
    tls: mode && omitUndefined({ mode, clientNames: tls?.clientNames }),
  });
}

/** The spec and the status differ during a change. */
function copiedTlsMode({ spec, status }: AtomicClusterObject): TlsMode | undefined {
  return strictestMode([spec?.tls?.mode, status?.tlsMode]);
}

const NO_TLS = 'warning: like the original, it has no TLS';
const NO_LOCKS = `warning: it grants no locks in a keyspace in which ${FENCE_KEY} is a sequence`;

/** Describes how the restored cluster differs from what its user may expect. */
export function settingsWarning(original: AtomicClusterObject | undefined): string {
  const access =
    original === undefined
      ? 'the new cluster has only the user default and no limit on the sources of ' +
        'connections; edit its spec, or restore another cluster with --like ORIGINAL'
      : `the new cluster has the users and access rules of ${original.metadata.name}, but ` +
        'its own generated passwords and certificates';
  const shared = (original?.spec?.users ?? []).flatMap((user) => user.passwordSecretName ?? []);
  const fences = (original?.spec?.sequences ?? []).filter(({ prefix }) =>
    FENCE_KEY.startsWith(prefix),
  );
  return [
    `warning: ${access}`,
    ...(original && copiedTlsMode(original) === 'Disable' ? [NO_TLS] : []),
    ...[...new Set(shared)].map(
      (name) => `warning: both clusters accept the passwords in the Secret ${name}`,
    ),
    ...(original === undefined || fences.length > 0 ? [NO_LOCKS] : []),
    'warning: it takes no backups, its sequences issue no numbers, and its other counters can repeat ' +
      'numbers; to replace the original, see docs/guides/backup.md#restoring',
  ].join('\n');
}
