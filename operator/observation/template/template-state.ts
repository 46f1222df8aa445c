import { REPLICAS_MAX } from '../../api/cluster/voters.ts';
import { rulesText } from '../../resources/stateful-set.ts';
import type { Observed, PodView } from '../observed.ts';

type Templates = Pick<Observed, 'statefulSet' | 'templateHash' | 'status' | 'templateRejection'>;

/**
 * Returns whether the spec's pod template still has to be applied to the StatefulSet. A template
 * that was rolled back, or that Kubernetes rejects, is not applied.
 */
export function isTemplatePending(observed: Templates): boolean {
  const { statefulSet, templateHash, status, templateRejection } = observed;
  if (statefulSet === undefined || statefulSet.templateHash === templateHash) return false;
  return templateHash !== status.failedTemplate && templateRejection === undefined;
}

/** Returns whether the StatefulSet has an image that the operator neither rolls out nor reverts. */
export function hasEditedImage({ templateEdit }: Pick<Observed, 'templateEdit'>): boolean {
  return templateEdit?.changesImage === true;
}

/** Returns the value of `status.failedStrategy` for a template that fails now. */
export function strategyText({ spec }: Pick<Observed, 'spec'>): string {
  const { type, minReadySeconds, canaryDeadline } = spec.updateStrategy;
  return `${type}/${minReadySeconds}/${canaryDeadline}`;
}

/** Returns whether `spec.updateStrategy` has changed since a template failed. */
export function isRetryRequested(observed: Pick<Observed, 'spec' | 'status'>): boolean {
  const { failedStrategy } = observed.status;
  return failedStrategy !== undefined && failedStrategy !== strategyText(observed);
}

/** Returns the pods that were created from another template than the StatefulSet's current one. */
export function outdatedPods({
  statefulSet,
  pods,
}: Pick<Observed, 'statefulSet' | 'pods'>): readonly PodView[] {
  const revision = statefulSet?.updateRevision;
  return revision === undefined ? [] : pods.filter((pod) => pod.revision !== revision);
}

/**
 * Returns the pods that lack the rules of the spec. None may open a lineage for writes: a leader
 * closes only the rules that it knows, and the others would issue numbers without a range.
 */
export function podsWithoutRules({
  spec,
  pods,
}: Pick<Observed, 'spec' | 'pods'>): readonly PodView[] {
  const desired = rulesText(spec);
  return desired === undefined ? [] : pods.filter(({ rules }) => rules !== desired);
}

/** Returns the ordinals for which the StatefulSet controller has not created a pod. */
export function missingPods({
  statefulSet,
  pods,
}: Pick<Observed, 'statefulSet' | 'pods'>): readonly number[] {
  const length = Math.min(statefulSet?.replicas ?? 0, REPLICAS_MAX);
  const ordinals = Array.from({ length }, (_, ordinal) => ordinal);
  return ordinals.filter((ordinal) => !pods.some((pod) => pod.ordinal === ordinal));
}
