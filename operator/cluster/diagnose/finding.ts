import { PROBLEMS, type ClusterProblemKind } from '../../api/conditions/problem-kinds.ts';
import type { Observed } from '../../observation/observed.ts';

/** A problem as a check finds it. The status adds its severity and its time. */
export type Finding = {
  readonly kind: ClusterProblemKind;
  readonly message: string;
  /** Undefined if the message says what to do. */
  readonly remedy?: string | undefined;
  /** The pod, user or object that it concerns, if the kind can occur for several. */
  readonly subject?: string;
  /** True while it may still end without an administrator. It then neither stalls nor warns. */
  readonly isEarly?: boolean;
  /** True if a server has resolved it recently. It then blocks nothing. */
  readonly isResolved?: boolean;
  /** When it happened, if that is known better than by the first observation. RFC 3339. */
  readonly since?: string;
};

/** A pure function that finds one family of problems. */
export type Check = (observed: Observed) => readonly Finding[];

type Details = Omit<Finding, 'kind' | 'message'>;

/** Returns a finding with the remedy of its kind, unless `details` has a better one. */
export function finding(kind: ClusterProblemKind, cause: string, details: Details = {}): Finding {
  return { kind, message: cause, remedy: PROBLEMS[kind].remedy, ...details };
}

/** Returns a finding whose message also says what to do. */
export function explained(
  kind: ClusterProblemKind,
  message: string,
  details: Details = {},
): Finding {
  return { kind, message, ...details };
}

/** Returns the first unresolved finding of one of these kinds. */
export function findingOf(
  problems: readonly Finding[],
  ...kinds: readonly ClusterProblemKind[]
): Finding | undefined {
  return problems.find(({ kind, isResolved }) => isResolved !== true && kinds.includes(kind));
}

/** Returns whether the operator starts no pod, so that it can neither repair nor wait for one. */
export function isInactive({ deleting, spec }: Observed): boolean {
  return deleting || spec.paused || spec.hibernate;
}
