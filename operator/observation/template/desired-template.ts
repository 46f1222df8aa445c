import { overrideRejection } from '../../api/cluster/pod-template/check.ts';
import { ANNOTATIONS } from '../../api/names.ts';
import { sequencesRejection } from '../../api/cluster/sequences.ts';
import {
  podTemplate,
  templateHash,
  type PodSource,
  type PodTemplate,
} from '../../resources/stateful-set.ts';
import { mustDeferHostSpread, withPreferredHosts } from './host-spread.ts';
import type { ClusterObjects } from '../kubernetes-objects.ts';
import type { TemplateEdit } from '../observed.ts';
import { budgetRejection } from './memory-budget.ts';
import { addedRuleRejection } from './added-rules.ts';
import { templateEdit } from './template-edit.ts';

type DesiredTemplate = {
  readonly template: PodTemplate;
  readonly templateHash: string;
  /** Names the fields of the spec that the operator rejects. */
  readonly specRejection?: string;
  readonly templateEdit?: TemplateEdit | undefined;
  /** True if the template omits `spread.hosts: Required` for now. */
  readonly hostSpreadDeferred?: boolean;
};

/**
 * Returns the pod template that a cluster should run. While the spec has a rejected field or too
 * little memory for its users, or the StatefulSet has an edited image, that is the template which the
 * StatefulSet already has, so that no member restarts and repairs go on.
 */
export function desiredTemplate(
  source: PodSource,
  objects: ClusterObjects,
  knownRejection: string | undefined,
  recordedImage?: string,
): DesiredTemplate {
  const rejected = (specRejection: string) => ({
    ...presentTemplate(source, objects),
    specRejection,
  });
  const fault =
    overrideRejection(source.spec) ??
    sequencesRejection(source.spec) ??
    addedRuleRejection(source.spec, objects) ??
    knownRejection;
  if (fault !== undefined) return rejected(fault);
  const accepted = acceptedTemplate(source, objects);
  const budgetFault = budgetRejection(objects, accepted.template.spec, source.spec.users);
  if (budgetFault !== undefined) return rejected(budgetFault);
  const edit = templateEdit(objects, accepted, recordedImage);
  const desired = edit?.changesImage === true ? presentTemplate(source, objects) : accepted;
  return { ...desired, templateEdit: edit };
}

function presentTemplate(source: PodSource, { statefulSet }: ClusterObjects): DesiredTemplate {
  const { metadata, spec } = statefulSet?.spec?.template ?? {};
  const { labels = {}, annotations = {} } = metadata ?? {};
  // The planner creates no StatefulSet from a rejected spec, but volumes must remain readable.
  const withoutOverride = { ...source, spec: { ...source.spec, podTemplate: undefined } };
  return {
    template: {
      metadata: { labels, annotations },
      spec: spec ?? podTemplate(withoutOverride).spec,
    },
    templateHash: statefulSet?.metadata.annotations?.[ANNOTATIONS.template] ?? '',
  };
}

function acceptedTemplate(source: PodSource, objects: ClusterObjects): DesiredTemplate {
  const template = podTemplate(source);
  const hash = templateHash(template);
  // A template that failed keeps its hash while the rollback moves pods, so it is not retried.
  const hasFailed = hash === objects.cluster.status?.failedTemplate;
  if (hasFailed || !mustDeferHostSpread(objects, source.spec))
    return { template, templateHash: hash };
  const deferred = podTemplate({ ...source, spec: withPreferredHosts(source.spec) });
  return { template: deferred, templateHash: templateHash(deferred), hostSpreadDeferred: true };
}
