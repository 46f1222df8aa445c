import { quorumOf } from '../../api/voters.ts';
import { voterOf } from '../../observation/membership.ts';
import type { Observed } from '../../observation/observed.ts';
import { podName } from '../../api/names.ts';
import { type ConditionState, condition } from './condition-state.ts';

export function spreadDegraded(observed: Observed): ConditionState {
  const { yes, unknown } = condition('SpreadDegraded');
  const voters = observed.group?.voters.length;
  if (voters === undefined) return unknown('Unknown', 'the voters are not known without a leader');
  const shared = observed.hostSpreadDeferred === true ? sharedNodeText(observed) : undefined;
  if (shared !== undefined) return yes('SharedNode', shared);
  const unschedulable = observed.pods.find(({ violatesSpread }) => violatesSpread);
  if (unschedulable !== undefined) {
    const { ordinal, problem = '' } = unschedulable;
    const message = `${podName(observed.name, ordinal)}: ${problem}`;
    return yes('Unschedulable', message);
  }
  return nodeFailure(observed, voters - quorumOf(voters));
}

function nodeFailure(observed: Observed, tolerated: number): ConditionState {
  const { yes, no } = condition('SpreadDegraded');
  if (tolerated === 0) {
    return no('ToleranceZero', 'the group tolerates no failure, wherever its members run');
  }
  const crowded = nodeWithMoreVoters(observed, tolerated);
  if (crowded === undefined) {
    return no('Spread', 'no node runs more voters than the group can lose');
  }
  const message =
    `the failure of node ${crowded.node} would break the quorum, because it runs ` +
    `${crowded.names}: ${MOVE}`;
  return yes('OneNode', message);
}

const MOVE =
  'move one member at a time to a free node by deleting its pod, and also its claim if the ' +
  'volume is bound to the node';

/** Explains why `spread.hosts: Required` is deferred; undefined if no voters share a node. */
export function sharedNodeText(observed: Observed): string | undefined {
  const shared = nodeWithMoreVoters(observed, 1);
  if (shared === undefined) return undefined;
  return (
    `spec.disruption.spread.hosts: Required is not applied, because ${shared.names} share node ` +
    `${shared.node} and might not be scheduled again: reduce spec.replicas, or ${MOVE}`
  );
}

function nodeWithMoreVoters(
  observed: Observed,
  than: number,
): { readonly node: string; readonly names: string } | undefined {
  const pods = observed.pods.filter(({ ordinal }) => voterOf(observed, ordinal) !== undefined);
  for (const { node } of pods) {
    const onNode = pods.filter((pod) => pod.node === node);
    if (node === undefined || onNode.length <= than) continue;
    return { node, names: onNode.map(({ ordinal }) => podName(observed.name, ordinal)).join(', ') };
  }
  return undefined;
}
