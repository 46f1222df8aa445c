// The parts of a pod that all Jobs of the operator share. A Job's pod runs `atomic admin` once,
// as restricted as a member.
import type { AtomicClusterSpec } from '../api/atomic-cluster.ts';
import { bytesOf, quantityBytes } from '../api/quantity.ts';
import { CONTAINERS, type ClusterName } from '../api/names.ts';
import { RESTRICTED_CONTAINER } from './pod-security.ts';

/** Small requests, so that a reader can be scheduled even where the server's pod does not fit. */
const READER_REQUESTS = { cpu: '10m', memory: '64Mi' };
/** A transfer to or from S3 takes 140 to 235 MiB, whatever the size of the members. */
const TRANSFER_REQUESTS = { ...READER_REQUESTS, memory: '256Mi' };
const TRANSFER_LIMIT_MIN = '512Mi';
const MESSAGE_FILE = '/dev/termination-log';

type Limits = { readonly memory?: string | number };

/** The fields of a member's pod that a Job's pod inherits. */
export type MemberPodSpec = {
  readonly securityContext?: {
    readonly fsGroup?: number;
    readonly supplementalGroups?: readonly number[];
  };
  readonly imagePullSecrets?: readonly object[];
  readonly runtimeClassName?: string;
  readonly hostUsers?: boolean;
  readonly tolerations?: readonly object[];
  readonly nodeSelector?: Readonly<Record<string, string>>;
  readonly affinity?: { readonly nodeAffinity?: object };
  readonly containers?: readonly {
    readonly name: string;
    readonly securityContext?: object;
    readonly resources?: { readonly limits?: Limits };
  }[];
};

/** The cluster that a Job works for, with the pod template of its members. */
export type JobSource = ClusterName & {
  readonly spec: Pick<AtomicClusterSpec, 'image'>;
  readonly template: { readonly spec: MemberPodSpec };
};

export type EnvironmentVariable =
  | { readonly name: string; readonly value: string }
  | { readonly name: string; readonly valueFrom: object };

/** What a pod needs in order to reach something: a volume, a bucket or the members. */
export type PodAccess = {
  readonly env?: readonly EnvironmentVariable[];
  readonly volumes?: readonly object[];
  readonly mounts?: readonly object[];
};

export type JobTask = {
  /** Name of the container. */
  readonly container: string;
  readonly image: string;
  /** The arguments of `atomic admin`, without `--termination-log`. They are passed literally. */
  readonly command: readonly string[];
  readonly access: readonly PodAccess[];
};

/**
 * Returns the spec of a pod that runs a command and writes the result to its termination message.
 * The pod has no credentials for the API server.
 */
export function jobPodSpec(
  { name, spec, template }: JobSource,
  { container, image, command, access }: JobTask,
): Readonly<Record<string, unknown>> {
  const { securityContext, imagePullSecrets, runtimeClassName, hostUsers } = template.spec;
  const server = template.spec.containers?.find((one) => one.name === CONTAINERS.server);
  const env = access.flatMap((one) => one.env ?? []).map(withLiteralValue);
  return {
    restartPolicy: 'Never',
    serviceAccountName: name,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    ...(securityContext !== undefined && { securityContext }),
    ...(imagePullSecrets !== undefined && { imagePullSecrets }),
    ...(runtimeClassName !== undefined && { runtimeClassName }),
    ...(hostUsers !== undefined && { hostUsers }),
    containers: [
      {
        name: container,
        image,
        imagePullPolicy: spec.image.pullPolicy,
        args: ['client', 'admin', ...command.map(literal), `--termination-log=${MESSAGE_FILE}`],
        ...(env.length > 0 && { env }),
        terminationMessagePath: MESSAGE_FILE,
        terminationMessagePolicy: 'FallbackToLogsOnError',
        resources: resourcesOf(container, server?.resources?.limits),
        securityContext: server?.securityContext ?? RESTRICTED_CONTAINER,
        volumeMounts: access.flatMap((one) => one.mounts ?? []),
      },
    ],
    volumes: access.flatMap((one) => one.volumes ?? []),
  };
}

/**
 * Returns the fields of a pod spec that select the nodes on which members may run. Pod affinity is
 * omitted, because "one member per node" would keep a Job away from every member's node.
 */
export function memberPlacement({ template }: JobSource): Readonly<Record<string, unknown>> {
  const { nodeSelector, tolerations, affinity } = template.spec;
  const nodeAffinity = affinity?.nodeAffinity;
  return {
    ...(nodeSelector !== undefined && { nodeSelector }),
    ...(tolerations !== undefined && { tolerations }),
    ...(nodeAffinity !== undefined && { affinity: { nodeAffinity } }),
  };
}

/** A Job has the limits of a member, because reading a member's volume can load all counters. */
function resourcesOf(container: string, limits: Limits | undefined): object {
  const isReader = container === CONTAINERS.reader;
  const requests = isReader ? READER_REQUESTS : TRANSFER_REQUESTS;
  if (limits === undefined) return { requests };
  const limitBytes = bytesOf(limits.memory?.toString()) ?? Infinity;
  const isEnough = isReader || limitBytes >= quantityBytes(TRANSFER_LIMIT_MIN);
  return { requests, limits: isEnough ? limits : { ...limits, memory: TRANSFER_LIMIT_MIN } };
}

/** The kubelet expands `$(NAME)` in arguments and variables, which could reveal a credential. */
function literal(text: string): string {
  return text.replaceAll('$', () => '$$');
}

function withLiteralValue(variable: EnvironmentVariable): EnvironmentVariable {
  return 'value' in variable ? { ...variable, value: literal(variable.value) } : variable;
}
