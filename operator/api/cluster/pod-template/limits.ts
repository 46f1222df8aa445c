// The limits of `spec.podTemplate` and of custom labels and annotations. The CRD's rules
// (schema.ts) and the operator's check (check.ts) share them, so every pattern must be valid both in
// RE2 and in JavaScript.
import { REVISION_LABEL } from '../../names.ts';

/** Volumes that the operator defines. */
export const MANAGED_VOLUMES = ['data', 'auth', 'tls', 'users'];

/** The allowed types of a volume, and of a source of a projected volume. */
export const VOLUME_TYPES = [
  'configMap',
  'secret',
  'emptyDir',
  'downwardAPI',
  'projected',
  'persistentVolumeClaim',
];
export const PROJECTION_TYPES = ['configMap', 'secret', 'downwardAPI', 'clusterTrustBundle'];

/** Matches the claim of a member of any cluster. */
export const MEMBER_CLAIM = '^data-.+-[0-9]+$';

/** Server flags that affect neither identity, membership, durability nor access control. */
export const TUNING_FLAGS = [
  'log-level',
  'log-format',
  'log-applied-task',
  'reflection',
  'map-capacity',
  'message-bytes-max',
  'entry-operations-max',
  'connections-max',
  'resp-connections-max',
  'streams-max',
  'pending-tasks-max',
  'pending-bytes-max',
  'raft-max-body-size',
  'raft-max-segment-size',
  'in-flight-entries-max',
  'in-flight-bytes-max',
  'scrub-interval-s',
  'snapshot-log-bytes',
  'snapshot-fetch-mib-per-second',
];

/** The server accepts each flag with hyphens and with underscores. */
export const TUNING_SPELLINGS = [
  ...new Set(TUNING_FLAGS.flatMap((name) => [name, name.replaceAll('-', '_')])),
];

/** Matches variables that set the member's name or configure the client, Node.js or its libraries. */
export const RESERVED_VARIABLE =
  '^((ATOMIC|NODE|UV|GRPC|OPENSSL|SSL|LD|GLIBC|GCONV)_.*|POD_NAME|PATH|HOSTALIASES|LOCALDOMAIN|RES_OPTIONS|(grpc|https?)_proxy)$';

/** Exceptions to `RESERVED_VARIABLE`. */
export const HARMLESS_VARIABLES = [
  'NODE_NAME',
  'NODE_IP',
  'UV_THREADPOOL_SIZE',
  'GRPC_TRACE',
  'GRPC_VERBOSITY',
];

/** Matches the allowed values of NODE_OPTIONS, which otherwise could load code into the server. */
export const HEAP_OPTIONS = '^( *--max-(old|semi)-space-size=[0-9]+)+$';

/** Matches an absolute path without `.`, `..` or empty segments, which could hide its target. */
export const CANONICAL_PATH = '^(/[.]?[A-Za-z0-9_-][A-Za-z0-9_.-]*)+/?$';

/** Matches mount paths that would hide the server's data, secrets, code or name resolution. */
export const RESERVED_PATH =
  '^/(etc/?$|(data|app|node_modules|usr|s?bin|lib(32|64)?|proc|sys|dev|etc/(atomicraft|ssl|hosts|(resolv|nsswitch|host|gai)[.]conf|ld[.]so[^/]*))(/|$))';

/** Matches labels by which the operator or the StatefulSet controller selects objects. */
export const RESERVED_LABEL = `^(atomicraft[.]dev/.*|app[.]kubernetes[.]io/(name|instance|component|part-of|managed-by)|(statefulset|apps)[.]kubernetes[.]io/.*|${REVISION_LABEL})$`;

/** Matches annotations that hold the operator's state, relax a sandbox or bind a volume. */
export const RESERVED_ANNOTATION =
  '^(atomicraft[.]dev/|[^/]*security[.](alpha|beta)[.]kubernetes[.]io/|io[.](kubernetes|containerd|katacontainers)[.]|[^/]*(crio[.]io|cdi[.]k8s[.]io|gvisor[.]dev)/|dev[.]gvisor[.]|kubernetes[.]io/config[.]|(pv|volume|volume[.](alpha|beta))[.]kubernetes[.]io/)';

/** Why an override is rejected, and what to do instead. Each text follows the field's name. */
export const REASONS = {
  identity: "the operator manages the member's identity and name resolution: remove this field",
  serviceAccount:
    'members use their own service account and get no token: remove this field; ' +
    'spec.serviceAccount sets labels and annotations',
  privileged: 'pods must meet the restricted Pod Security Standard: remove this setting',
  volumeType: `a volume needs one of the allowed types: ${VOLUME_TYPES.join(', ')}`,
  projectionType: `members get no token, and a source needs one of the allowed types: ${PROJECTION_TYPES.join(', ')}`,
  nodeName: 'all members would run on one node: use nodeSelector or affinity',
  probeHost: 'a probe or a hook can connect only to its own pod: remove the field host',
  volumeDevices: 'a container cannot use a block device: remove volumeDevices',
  unsupported: "the members' pods do not support this field: remove it",
  managedVolume: 'the operator manages the volumes data, auth, tls and users: choose another name',
  memberClaim: "a claim named data-NAME-N holds a member's data: use another claim",
  managedMount:
    'the volumes data, auth, tls and users can be mounted only by other containers, with readOnly: true',
  serverField:
    'the operator sets this field of the server container: remove it; spec.image and ' +
    'spec.version select the image, and env sets variables',
  serverArgument:
    'the server accepts only tuning flags, written as --flag-name=value: kubectl explain ' +
    'atomicclusters.spec.podTemplate.spec.containers.args lists them',
  serverVariable:
    "this variable configures the server's identity, TLS or runtime: remove it; NODE_OPTIONS " +
    'may set only --max-old-space-size and --max-semi-space-size',
  serverMount:
    'a mount in the server container needs a plain absolute path outside /data, ' +
    '/etc/atomicraft, /app and the system folders: use a path such as /mnt/NAME',
  label:
    'atomicraft.dev/*, app.kubernetes.io/{name,instance,component,part-of,managed-by} and the ' +
    "StatefulSet controller's labels are reserved: use another key",
  annotation:
    'annotations of the operator, of security profiles, of container runtimes and of volume ' +
    'binding are reserved: use another key',
} as const;
