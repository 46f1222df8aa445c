// The descriptions, limits and rules of `spec.podTemplate`. kubernetes-types.ts adds the other
// fields that check.ts allows. The limits keep the rules within the API server's cost budget.
//
// kubectl rejects any further field, but other clients let the API server drop it silently. A field
// is therefore declared as forbidden if the pod would otherwise run with a different meaning.
import { z } from 'zod';
import { CONTAINERS } from '../../names.ts';
import {
  CANONICAL_PATH,
  HARMLESS_VARIABLES,
  HEAP_OPTIONS,
  MANAGED_VOLUMES,
  MEMBER_CLAIM,
  PROJECTION_TYPES,
  REASONS,
  RESERVED_ANNOTATION,
  RESERVED_LABEL,
  RESERVED_PATH,
  RESERVED_VARIABLE,
  TUNING_FLAGS,
  TUNING_SPELLINGS,
  VOLUME_TYPES,
} from './limits.ts';
import { LABEL_VALUE } from './metadata.ts';

/** Description of a field that is declared only to be rejected. The reference omits such fields. */
export const NOT_ALLOWED = 'Not allowed.';

type Rule = {
  readonly rule: string;
  readonly message: string;
  readonly fieldPath?: string;
  readonly optionalOldSelf?: true;
};

function described(description: string, ...rules: readonly Rule[]) {
  return { description, ...(rules.length > 0 && { 'x-kubernetes-validations': rules }) };
}

/** Returns the schema of an object whose other fields are left to check.ts. */
function open<Shape extends z.ZodRawShape>(
  shape: Shape,
  description: string,
  ...rules: readonly Rule[]
) {
  return z.looseObject(shape).meta(described(description, ...rules));
}

function list<Item extends z.ZodType>(
  item: Item,
  itemsMax: number,
  description: string,
  ...rules: readonly Rule[]
) {
  return z
    .array(item)
    .max(itemsMax)
    .optional()
    .meta(described(description, ...rules));
}

/**
 * Returns a rule that an unchanged value always meets. An earlier CRD may have admitted the value, and
 * before version 1.33, Kubernetes would then reject every update of the cluster's status.
 * Such a rule is not possible inside a list.
 */
function unlessUnchanged(rule: string, message: string): Rule {
  const unchanged = 'oldSelf.hasValue() && oldSelf.value() == self';
  return { rule: `(${unchanged}) || ${rule}`, message, optionalOldSelf: true };
}

/** Returns the schema of a field that is rejected with any value. */
function forbidden(message: string) {
  return z
    .unknown()
    .optional()
    .meta(described(NOT_ALLOWED, unlessUnchanged('false', message)));
}

/** Returns the condition that `item` has one of these fields. The API server has dropped any other. */
const hasOneOf = (item: string, types: readonly string[]) =>
  types.map((type) => `has(${item}.${type})`).join(' || ');

const text = (lengthMax = 253) => z.string().max(lengthMax);
const celList = (values: readonly string[]) => `['${values.join("', '")}']`;

function keysOutside(pattern: string, message: string, description: string, value = text(4096)) {
  return z
    .record(z.string(), value)
    .optional()
    .meta({
      ...described(description, { rule: `self.all(key, !key.matches('${pattern}'))`, message }),
      maxProperties: 64,
    });
}

/** Returns the schema of labels that a user adds to an object of the operator. */
export function customLabels(description: string, value?: z.ZodString) {
  return keysOutside(RESERVED_LABEL, REASONS.label, description, value);
}

/** Returns the schema of annotations that a user adds to an object of the operator. */
export function customAnnotations(description: string) {
  return keysOutside(RESERVED_ANNOTATION, REASONS.annotation, description);
}

/** Returns the schema of the labels and annotations of `subject`, such as "the Secret". */
export function customMetadata(subject: string, description: string) {
  return z
    .object({
      // The operator would omit an invalid label, which a policy may require on every Job.
      labels: customLabels(
        `Additional labels of ${subject}.`,
        text().meta({ pattern: LABEL_VALUE.source }),
      ),
      annotations: customAnnotations(`Additional annotations of ${subject}.`),
    })
    .optional()
    .meta({ description });
}

const securityContext = (shape: z.ZodRawShape = {}) =>
  open(shape, 'Security context, within the restricted Pod Security Standard.').optional();

const HANDLER_PATHS = [
  'startupProbe',
  'livenessProbe',
  'readinessProbe',
  'lifecycle.?postStart',
  'lifecycle.?preStop',
].flatMap((parent) => [`${parent}.?httpGet`, `${parent}.?tcpSocket`]);

const NO_HOST = HANDLER_PATHS.map((path) => `!one.?${path}.?host.hasValue()`).join(' && ');

/** The rules of a list of containers. */
const CONTAINER_RULES = [
  unlessUnchanged(`self.all(one, ${NO_HOST})`, REASONS.probeHost),
  unlessUnchanged('self.all(one, !has(one.volumeDevices))', REASONS.volumeDevices),
];

const rejectedByList = z.unknown().optional().meta(described(NOT_ALLOWED));
const withHost = z.looseObject({ host: rejectedByList });
const handler = z.looseObject({ httpGet: withHost, tcpSocket: withHost }).partial().optional();

const containerFields = {
  name: text(63).meta({ description: 'Name of the container.' }),
  securityContext: securityContext(),
  startupProbe: handler,
  livenessProbe: handler,
  readinessProbe: handler,
  lifecycle: z.looseObject({ postStart: handler, preStop: handler }).optional(),
  ports: list(open({ hostPort: rejectedByList }, 'A port.'), 32, 'Ports of a sidecar.', {
    rule: 'self.all(port, !has(port.hostPort))',
    message: `hostPort: ${REASONS.privileged}`,
  }),
  volumeDevices: rejectedByList,
  volumeMounts: list(
    open(
      {
        name: text(63).meta({ description: 'Name of the volume.' }),
        mountPath: text().meta({ description: 'Path in the container.' }),
        readOnly: z.boolean().optional().meta({ description: 'Whether the mount is read-only.' }),
      },
      'A mount.',
      {
        rule: `!(self.name in ${celList(MANAGED_VOLUMES)}) || (has(self.readOnly) && self.readOnly)`,
        message: REASONS.managedMount,
      },
    ),
    32,
    'Additional mounts.',
  ),
};

/** Returns a rule for a field of the server container. Without `condition`, it must be absent. */
function serverRule(field: string, message: string, condition = 'false'): Rule {
  const rule = `self.name != '${CONTAINERS.server}' || !has(self.${field}) || ${condition}`;
  return { rule, message, fieldPath: `.${field}` };
}

const container = open(
  {
    ...containerFields,
    image: text(512).optional().meta({ description: 'Image of a sidecar.' }),
    command: list(text(65_536), 64, 'Command of a sidecar.'),
    args: list(
      text(16_384),
      64,
      "Arguments. Those of the server follow the operator's, have the form --name=value, and " +
        `are limited to ${TUNING_FLAGS.join(', ')}.`,
    ),
    env: list(
      open(
        {
          name: text().meta({ description: 'Name of the variable.' }),
          value: text(4096).optional().meta({ description: 'Value of the variable.' }),
        },
        'A variable.',
      ),
      48,
      'Additional environment variables.',
    ),
    envFrom: list(open({}, 'A source of variables.'), 16, 'Sources of variables of a sidecar.'),
  },
  'A container.',
  serverRule('image', REASONS.serverField),
  serverRule('command', REASONS.serverField),
  serverRule('envFrom', REASONS.serverField),
  serverRule('ports', REASONS.serverField),
  serverRule(
    'args',
    REASONS.serverArgument,
    `self.args.all(arg, arg.split('=', 2)[0] in ${celList(TUNING_SPELLINGS.map((name) => `--${name}`))})`,
  ),
  serverRule(
    'env',
    REASONS.serverVariable,
    `self.env.all(one, !one.name.matches('${RESERVED_VARIABLE}') || one.name in ${celList(HARMLESS_VARIABLES)} || (one.name == 'NODE_OPTIONS' && has(one.value) && one.value.matches('${HEAP_OPTIONS}')))`,
  ),
  serverRule(
    'volumeMounts',
    REASONS.serverMount,
    `self.volumeMounts.all(one, one.mountPath.matches('${CANONICAL_PATH}') && !one.mountPath.matches('${RESERVED_PATH}'))`,
  ),
);

const volume = open(
  {
    name: text(63).meta(
      described('Name of the volume; not data, auth, tls or users.', {
        rule: `!(self in ${celList(MANAGED_VOLUMES)})`,
        message: REASONS.managedVolume,
      }),
    ),
    persistentVolumeClaim: open(
      {
        claimName: text()
          .optional()
          .meta(
            described("Name of a claim that is not a member's.", {
              rule: `!self.matches('${MEMBER_CLAIM}')`,
              message: REASONS.memberClaim,
            }),
          ),
      },
      'An existing claim.',
    ).optional(),
    projected: open(
      {
        sources: list(
          open({}, 'A source.'),
          32,
          `Sources of the types ${PROJECTION_TYPES.join(', ')}.`,
        ),
      },
      'A projected volume.',
    ).optional(),
  },
  'A volume.',
);

const VOLUME_RULES = [
  unlessUnchanged(`self.all(one, ${hasOneOf('one', VOLUME_TYPES)})`, REASONS.volumeType),
  unlessUnchanged(
    `self.all(one, !has(one.projected) || !has(one.projected.sources) || one.projected.sources.all(source, ${hasOneOf('source', PROJECTION_TYPES)}))`,
    REASONS.projectionType,
  ),
];

const podSpec = open(
  {
    containers: list(
      container,
      8,
      `Additions to the container "${CONTAINERS.server}", and sidecars.`,
      ...CONTAINER_RULES,
    ),
    initContainers: list(
      open(containerFields, 'A container.'),
      8,
      'Init containers.',
      ...CONTAINER_RULES,
    ),
    volumes: list(
      volume,
      32,
      `Additional volumes of the types ${VOLUME_TYPES.join(', ')}.`,
      ...VOLUME_RULES,
    ),
    securityContext: securityContext({ sysctls: forbidden(REASONS.privileged) }),
    dnsConfig: open(
      { nameservers: forbidden(REASONS.identity), searches: forbidden(REASONS.identity) },
      'Options of the DNS resolver.',
    ).optional(),
    dnsPolicy: forbidden(REASONS.identity),
    hostname: forbidden(REASONS.identity),
    subdomain: forbidden(REASONS.identity),
    hostAliases: forbidden(REASONS.identity),
    nodeName: forbidden(REASONS.nodeName),
    schedulingGates: forbidden(REASONS.unsupported),
    resourceClaims: forbidden(REASONS.unsupported),
    resources: forbidden(REASONS.unsupported),
    serviceAccountName: forbidden(REASONS.serviceAccount),
    serviceAccount: forbidden(REASONS.serviceAccount),
  },
  'The allowed fields of a pod spec.',
);

/** Schema of `spec.podTemplate`. */
export const podTemplateSchema = open(
  {
    metadata: open(
      {
        labels: customLabels('Additional labels of the pods.'),
        annotations: customAnnotations('Additional annotations of the pods.'),
      },
      'Metadata of the pods.',
    ).optional(),
    spec: podSpec.optional(),
  },
  "A partial pod template that is merged into the operator's: objects by field, containers by " +
    'name, and other lists by appending. Overrides of identity, data, durability, TLS or the ' +
    'service account, and privileged settings, are rejected.',
);
