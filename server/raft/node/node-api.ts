// The types through which the administration service uses a node.
import type { Node } from './node.ts';

export type { ChangeGuard, MembershipResult } from './node.ts';
export type { ResetPlan } from './reset/planned-reset.ts';

/** The methods of a running node that do not manage its lifecycle. */
export type NodeApi<Context> = Omit<Node<Context>, 'init' | 'state' | 'failure' | 'fail'>;
