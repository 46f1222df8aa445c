// The operator creates pods for users who may not be allowed to create pods themselves, so it
// accepts only the fields that are listed here. Kubernetes validates their values. The CRD offers
// the same fields, because kubernetes-types.ts derives it from this list.
import { z } from 'zod';
import { isMap } from '../../../controller/merge-patch.ts';
import type { AtomicClusterSpec } from '../cluster-spec.ts';
import { CONTAINERS, PORTS, serverPorts } from '../../names.ts';
import {
  CANONICAL_PATH,
  HARMLESS_VARIABLES,
  HEAP_OPTIONS,
  MANAGED_VOLUMES,
  MEMBER_CLAIM,
  PROJECTION_TYPES,
  REASONS,
  RESERVED_PATH,
  RESERVED_VARIABLE,
  TUNING_SPELLINGS,
  VOLUME_TYPES,
} from './limits.ts';
import { annotationRejection, labelRejection } from './metadata.ts';
import { repeatedSettings } from './repeated-settings.ts';

/** Number of rejected fields that a message names. */
const FIELDS_SHOWN_MAX = 3;
const FIELD_MESSAGE_LENGTH_MAX = 300;

const NOT_SUPPORTED =
  'this field is unknown or cannot be overridden: remove it; ' +
  'docs/reference/generated/kubernetes-objects.md lists the supported fields';

/** Returns the schema of an object with the fields of `shape` and, with any value, `unchecked`. */
function only<Shape extends z.ZodRawShape>(
  unchecked: readonly string[],
  shape: Shape,
  reason: string = NOT_SUPPORTED,
) {
  // The wide type keeps these fields from hiding the types of those in `shape`.
  const others: object = Object.fromEntries(
    unchecked.map((name) => [name, z.unknown().optional()]),
  );
  return z
    .strictObject(shape, {
      error: (issue) => (issue.code === 'unrecognized_keys' ? reason : undefined),
    })
    .extend(others);
}

const matches = (pattern: string, text: string) => new RegExp(pattern).test(text);
const exactly = (values: readonly (string | boolean)[], reason: string = REASONS.privileged) =>
  z.literal(values, { error: reason }).optional();

function metadataMap(rejection: (key: string, value: string) => string | undefined) {
  return z
    .record(z.string(), z.string())
    .superRefine((map, context) => {
      for (const [key, value] of Object.entries(map)) {
        const message = rejection(key, value);
        if (message !== undefined) context.addIssue({ code: 'custom', path: [key], message });
      }
    })
    .optional();
}

const metadataFields = {
  labels: metadataMap(labelRejection),
  annotations: metadataMap(annotationRejection),
};

const profile = only(['localhostProfile'], { type: exactly(['RuntimeDefault', 'Localhost']) });

const commonSecurity = {
  runAsUser: z.int().min(1, { error: REASONS.privileged }).optional(),
  runAsNonRoot: exactly([true]),
  seccompProfile: profile.optional(),
  appArmorProfile: profile.optional(),
  seLinuxOptions: only(
    ['level'],
    { type: exactly(['container_t']) },
    REASONS.privileged,
  ).optional(),
};

const podSecurity = only(
  ['runAsGroup', 'fsGroupChangePolicy', 'supplementalGroupsPolicy', 'seLinuxChangePolicy'],
  {
    ...commonSecurity,
    fsGroup: z.int().optional(),
    supplementalGroups: z.array(z.int()).optional(),
  },
);

const containerSecurity = only(['runAsGroup', 'readOnlyRootFilesystem'], {
  ...commonSecurity,
  privileged: exactly([false]),
  allowPrivilegeEscalation: exactly([false]),
  procMount: exactly(['Default']),
  capabilities: only([], {
    add: z.array(exactly(['NET_BIND_SERVICE'])).optional(),
    drop: z.array(z.string()).optional(),
  }).optional(),
});

const mount = only(['subPath', 'subPathExpr', 'recursiveReadOnly'], {
  name: z.string(),
  mountPath: z.string(),
  readOnly: z.boolean().optional(),
  mountPropagation: exactly(['None']),
});

const resources = only([], {
  requests: z.record(z.string(), z.unknown()).optional(),
  limits: z.record(z.string(), z.unknown()).optional(),
});

const PROBE_TIMING = [
  'initialDelaySeconds',
  'periodSeconds',
  'timeoutSeconds',
  'successThreshold',
  'failureThreshold',
];

function probes(probe: z.ZodType) {
  const optional = probe.optional();
  return { startupProbe: optional, livenessProbe: optional, readinessProbe: optional };
}

/** `host` is not allowed, because the kubelet would connect to it from the node's network. */
const handlers = {
  httpGet: only(['path', 'port', 'scheme', 'httpHeaders'], {}, REASONS.probeHost).optional(),
  tcpSocket: only(['port'], {}, REASONS.probeHost).optional(),
};
const hook = only(['exec', 'sleep'], handlers).optional();

const SERVER_PORT = "the server's ports are reserved: choose another name and number";
const sidecarPort = only(
  ['protocol'],
  {
    name: z
      .string()
      .refine((name) => !Object.hasOwn(PORTS, name), SERVER_PORT)
      .optional(),
    // Checked by `portConflicts`, because the server's ports depend on the spec.
    containerPort: z.int(),
  },
  REASONS.privileged,
);

const sidecar = only(
  [
    'imagePullPolicy',
    'command',
    'args',
    'workingDir',
    'env',
    'envFrom',
    'restartPolicy',
    'resizePolicy',
    'terminationMessagePath',
    'terminationMessagePolicy',
  ],
  {
    name: z.string().refine((name) => name !== CONTAINERS.server, 'choose another name'),
    image: z.string({ error: `a container other than "${CONTAINERS.server}" needs an image` }),
    ports: z.array(sidecarPort).optional(),
    resources: resources.optional(),
    securityContext: containerSecurity.optional(),
    volumeMounts: z
      .array(
        mount.refine(
          ({ name, readOnly }) => readOnly === true || !MANAGED_VOLUMES.includes(name),
          REASONS.managedMount,
        ),
      )
      .optional(),
    lifecycle: only([], { postStart: hook, preStop: hook }).optional(),
    ...probes(only([...PROBE_TIMING, 'exec', 'grpc', 'terminationGracePeriodSeconds'], handlers)),
  },
);

/**
 * An argument holds both name and value, so that it cannot consume the next one, and no
 * `$(VARIABLE)`, which the kubelet would expand.
 */
const TUNING_ARGUMENT = `^--((${TUNING_SPELLINGS.join('|')})=[A-Za-z0-9]+|reflection|log-applied-task|log_applied_task)$`;

const serverArgument = z.string().regex(new RegExp(TUNING_ARGUMENT), {
  error: ({ input }) => `${String(input).split('=')[0] ?? ''}: ${REASONS.serverArgument}`,
});

const serverVariable = only(['valueFrom'], {
  name: z.string(),
  value: z.string().optional(),
}).superRefine(({ name, value = '' }, context) => {
  // The C library ends a variable's name at the first "=".
  const isReserved = name.includes('=') || matches(RESERVED_VARIABLE, name);
  const setsHeap = name === 'NODE_OPTIONS' && matches(HEAP_OPTIONS, value);
  if (!isReserved || setsHeap || HARMLESS_VARIABLES.includes(name)) return;
  context.addIssue({ code: 'custom', message: `${name}: ${REASONS.serverVariable}` });
});

const serverMount = mount
  .refine(({ name }) => !MANAGED_VOLUMES.includes(name), REASONS.managedMount)
  .refine(
    ({ mountPath }) => matches(CANONICAL_PATH, mountPath) && !matches(RESERVED_PATH, mountPath),
    { path: ['mountPath'], error: REASONS.serverMount },
  );

const server = only(
  ['name'],
  {
    args: z.array(serverArgument).optional(),
    env: z.array(serverVariable).optional(),
    resources: resources.optional(),
    securityContext: containerSecurity.optional(),
    volumeMounts: z.array(serverMount).optional(),
    ...probes(only(PROBE_TIMING, {})),
  },
  REASONS.serverField,
);

const container = z.looseObject({ name: z.string() }).superRefine((value, context) => {
  const schema = value.name === CONTAINERS.server ? server : sidecar;
  for (const issue of schema.safeParse(value).error?.issues ?? []) context.addIssue({ ...issue });
});

/** The API server drops an unknown type, and Kubernetes would then use an empty directory. */
const hasOneOf = (types: readonly string[]) => (value: Readonly<Record<string, unknown>>) =>
  types.some((type) => isMap(value[type]));

const projection = only(PROJECTION_TYPES, {}, REASONS.projectionType).refine(
  hasOneOf(PROJECTION_TYPES),
  REASONS.projectionType,
);

const volume = only(
  ['configMap', 'secret', 'emptyDir', 'downwardAPI'],
  {
    name: z.string().refine((name) => !MANAGED_VOLUMES.includes(name), REASONS.managedVolume),
    persistentVolumeClaim: only(['readOnly'], {
      claimName: z.string().refine((name) => !matches(MEMBER_CLAIM, name), REASONS.memberClaim),
    }).optional(),
    projected: only(['defaultMode'], { sources: z.array(projection) }).optional(),
  },
  REASONS.volumeType,
).refine(hasOneOf(VOLUME_TYPES), REASONS.volumeType);

const anyList = z.array(z.looseObject({})).optional();

const podSpec = only(['priorityClassName', 'runtimeClassName', 'schedulerName', 'hostUsers'], {
  initContainers: z.array(sidecar).optional(),
  volumes: z.array(volume).optional(),
  securityContext: podSecurity.optional(),
  nodeSelector: z.record(z.string(), z.string()).optional(),
  affinity: z.looseObject({}).optional(),
  tolerations: anyList,
  topologySpreadConstraints: anyList,
  imagePullSecrets: anyList,
  dnsConfig: only(['options'], {}, REASONS.identity).optional(),
  automountServiceAccountToken: exactly([false], REASONS.serviceAccount),
  hostNetwork: exactly([false]),
  hostPID: exactly([false]),
  hostIPC: exactly([false]),
  shareProcessNamespace: exactly([false]),
});

function podTemplateWith(containerSchema: z.ZodType) {
  return only([], {
    metadata: only([], metadataFields).optional(),
    spec: podSpec.extend({ containers: z.array(containerSchema).optional() }).optional(),
  });
}

/** Every field that a template may have. The server's container has a subset of a sidecar's. */
export const allowedTemplate = podTemplateWith(sidecar);

const overrides = z.object({
  commonMetadata: z.object(metadataFields).optional(),
  users: z.array(z.object({ secretMetadata: z.object(metadataFields).optional() })),
  pod: z.object(metadataFields),
  storage: z.object(metadataFields),
  serviceAccount: z.object(metadataFields).optional(),
  podTemplate: podTemplateWith(container).optional(),
});

/** Returns a message for each port of another container on which the server listens. */
function portConflicts({ podTemplate, resp }: AtomicClusterSpec): readonly string[] {
  const reserved: readonly unknown[] = serverPorts(resp.enabled);
  const declared = (['containers', 'initContainers'] as const).flatMap((list) =>
    (podTemplate?.spec?.[list] ?? []).flatMap(({ ports = [] }, index) =>
      ports.map((port, at) => ({ path: `${list}[${index}].ports[${at}]`, port })),
    ),
  );
  return declared
    .filter(({ port }) => reserved.includes(port['containerPort']))
    .map(({ path }) => `spec.podTemplate.spec.${path}.containerPort: ${SERVER_PORT}`);
}

/**
 * Checks the pod template override and the custom labels and annotations of a spec.
 *
 * @returns a message that names the rejected fields and the remedy; undefined if all are allowed.
 */
export function overrideRejection(spec: AtomicClusterSpec): string | undefined {
  const issues = overrides.safeParse(spec).error?.issues ?? [];
  const messages = issues.flatMap((issue) => {
    const { path, message } = issue;
    const paths =
      issue.code === 'unrecognized_keys' ? issue.keys.map((key) => [...path, key]) : [path];
    return paths.map((one) => `spec.${z.core.toDotPath(one)}: ${message}`);
  });
  messages.push(...portConflicts(spec), ...repeatedSettings(spec));
  if (messages.length === 0) return undefined;
  const shown = messages
    .slice(0, FIELDS_SHOWN_MAX)
    .map((one) => one.slice(0, FIELD_MESSAGE_LENGTH_MAX));
  const hidden = messages.length - shown.length;
  return `${shown.join('. ')}${hidden > 0 ? ` (and ${hidden} more)` : ''}`;
}
