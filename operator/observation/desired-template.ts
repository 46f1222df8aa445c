import { overrideRejection } from '../api/pod-template/check.ts';
import { ANNOTATIONS } from '../resources/names.ts';
import {
  podTemplate,
  templateHash,
  type PodSource,
  type PodTemplate,
} from '../resources/stateful-set.ts';
import type { StatefulSetObject } from './kubernetes-objects.ts';

type DesiredTemplate = {
  readonly template: PodTemplate;
  readonly templateHash: string;
  /** Names the fields of the spec that the operator rejects. */
  readonly specRejection: string | undefined;
};

/**
 * Returns the pod template that a cluster should run. While the spec has a rejected override, that
 * is the template which the StatefulSet already has, so that no member restarts and repairs go on.
 */
export function desiredTemplate(
  source: PodSource,
  statefulSet: StatefulSetObject | undefined,
): DesiredTemplate {
  const specRejection = overrideRejection(source.spec);
  if (specRejection === undefined) {
    const template = podTemplate(source);
    return { template, templateHash: templateHash(template), specRejection };
  }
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
    specRejection,
  };
}
