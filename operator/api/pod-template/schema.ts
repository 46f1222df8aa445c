// The CRD schema of `spec.podTemplate`. A CEL rule cannot see undeclared fields, so this schema
// declares the fields that the API server can reject, and preserves all others for the operator's
// allow-list (check.ts). The limits on lengths keep the rules within the API server's cost budget.
import { z } from 'zod';
import { CONTAINERS } from '../names.ts';
import {
  CANONICAL_PATH,
  HARMLESS_VARIABLES,
  HEAP_OPTIONS,
  MANAGED_VOLUMES,
  MEMBER_CLAIM,
  REASONS,
  RESERVED_ANNOTATION,
  RESERVED_LABEL,
  RESERVED_PATH,
  RESERVED_VARIABLE,
  TUNING_FLAGS,
} from './limits.ts';
import { LABEL_VALUE } from './metadata.ts';

/** Description of a field that is declared only to be rejected. The reference omits such fields. */
export const NOT_ALLOWED = 'Not allowed.';

type Rule = { readonly rule: string; readonly message: string; readonly fieldPath?: string };

function described(description: string, ...rules: readonly Rule[]) {
  return { description, ...(rules.length > 0 && { 'x-kubernetes-validations': rules }) };
}

/** Returns the schema of an object that keeps its undeclared fields. */
function open<Shape extends z.ZodRawShape>(
  shape: Shape,
  description: string,
  ...rules: readonly Rule[]
) {
  return z
    .looseObject(shape)
    .meta({ ...described(description, ...rules), 'x-kubernetes-preserve-unknown-fields': true });
}

function list<Item extends z.ZodType>(item: Item, itemsMax: number, description: string) {
  return z.array(item).max(itemsMax).optional().meta({ description });
}

/** Returns the schema of a field that is rejected unless the CEL expression `unless` holds. */
function forbidden<Type extends z.ZodType>(type: Type, message: string, unless = 'false') {
  return type.optional().meta(described(NOT_ALLOWED, { rule: unless, message }));
}

const text = (lengthMax = 253) => z.string().max(lengthMax);
const anyObject = () => open({}, NOT_ALLOWED);
const neverTrue = (message: string) => forbidden(z.boolean(), message, '!self');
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

const confinedProfile = () =>
  open(
    { type: forbidden(text(32), REASONS.privileged, "self != 'Unconfined'") },
    'RuntimeDefault or Localhost.',
  ).optional();

const commonSecurity = () => ({
  runAsUser: z
    .int()
    .optional()
    .meta(described('User ID; not 0.', { rule: 'self > 0', message: REASONS.privileged })),
  runAsNonRoot: forbidden(z.boolean(), REASONS.privileged, 'self'),
  seccompProfile: confinedProfile(),
  appArmorProfile: confinedProfile(),
});

const containerSecurity = open(
  {
    ...commonSecurity(),
    privileged: neverTrue(REASONS.privileged),
    allowPrivilegeEscalation: neverTrue(REASONS.privileged),
    procMount: forbidden(text(32), REASONS.privileged, "self == 'Default'"),
    capabilities: open(
      {
        add: forbidden(
          z.array(text(32)).max(64),
          REASONS.privileged,
          "self.all(name, name == 'NET_BIND_SERVICE')",
        ),
      },
      'Only NET_BIND_SERVICE may be added.',
    ).optional(),
  },
  'Security context, within the restricted Pod Security Standard.',
);

const containerFields = {
  name: text(63).meta({ description: 'Name of the container.' }),
  securityContext: containerSecurity.optional(),
  ports: list(
    open({ hostPort: forbidden(z.int(), REASONS.privileged) }, 'A port.'),
    32,
    'Ports of a sidecar.',
  ),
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
    `self.args.all(arg, arg.split('=', 2)[0] in ${celList(TUNING_FLAGS.map((name) => `--${name}`))})`,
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
    hostPath: forbidden(anyObject(), REASONS.volumeType),
    persistentVolumeClaim: open(
      { claimName: forbidden(text(), REASONS.memberClaim, `!self.matches('${MEMBER_CLAIM}')`) },
      "An existing claim that is not a member's.",
    ).optional(),
    projected: open(
      {
        sources: list(
          open(
            { serviceAccountToken: forbidden(anyObject(), REASONS.serviceAccount) },
            'A source.',
          ),
          32,
          'Any source but serviceAccountToken.',
        ),
      },
      'A projected volume.',
    ).optional(),
  },
  'A volume.',
);

const podSpec = open(
  {
    containers: list(
      container,
      8,
      `Additions to the container "${CONTAINERS.server}", and sidecars.`,
    ),
    initContainers: list(open(containerFields, 'A container.'), 8, 'Init containers.'),
    volumes: list(
      volume,
      32,
      'Additional volumes: configMap, secret, emptyDir, downwardAPI, projected or ' +
        'persistentVolumeClaim.',
    ),
    securityContext: open(
      commonSecurity(),
      'Security context, within the restricted Pod Security Standard.',
    ).optional(),
    serviceAccountName: forbidden(text(), REASONS.serviceAccount),
    serviceAccount: forbidden(text(), REASONS.serviceAccount),
    automountServiceAccountToken: neverTrue(REASONS.serviceAccount),
    hostname: forbidden(text(), REASONS.identity),
    subdomain: forbidden(text(), REASONS.identity),
    hostAliases: forbidden(z.array(anyObject()).max(64), REASONS.identity),
    hostNetwork: neverTrue(REASONS.privileged),
    hostPID: neverTrue(REASONS.privileged),
    hostIPC: neverTrue(REASONS.privileged),
    shareProcessNamespace: neverTrue(REASONS.privileged),
  },
  'Fields of a pod spec.',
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
