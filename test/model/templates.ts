/**
 * The faulty pod templates of the model, which identifies a template by its image. Each has the
 * text with which Kubernetes reports the fault, if it does.
 */
export const FAULTY_TEMPLATES = {
  /** The image cannot be pulled. */
  broken: 'ImagePullBackOff',
  /** The server starts but never participates in the group. */
  lame: undefined,
  /** Admission rejects the pods. */
  rejected: 'no PriorityClass with name typo was found',
  /** Admission rejects the pods of the StatefulSet controller, but not the operator's dry run. */
  'silently-rejected': undefined,
  /** One pod exceeds the quota. */
  oversized: 'exceeded quota',
  /** One pod uses up the quota, so that no other pod is created while it exists. */
  greedy: 'exceeded quota',
  unschedulable: 'node affinity',
  /** The containers are never created, and nothing says why. */
  hanging: undefined,
  'failing-init': 'init container setup: CrashLoopBackOff',
  /** The server works, but a sidecar keeps the pod unready. */
  'unready-sidecar': 'container istio-proxy is not ready',
} as const;

/** Templates whose server container never starts. */
export const NOT_STARTING: ReadonlySet<string> = new Set(['broken', 'hanging', 'failing-init']);
