// Checks what keeps the pods from getting the template that the spec asks for.
import type { Observed } from '../../observation/observed.ts';
import { skippedRelease, unsupportedRelease } from '../../observation/template/skipped-release.ts';
import { isRetryRequested } from '../../observation/template/template-state.ts';
import { explained, finding, isInactive, type Finding } from './finding.ts';
import { obstacleOf } from './pods.ts';

export function invalidSpec({ specRejection }: Observed): readonly Finding[] {
  return specRejection === undefined ? [] : [explained('SpecInvalid', specRejection)];
}

export function failedTemplate(observed: Observed): readonly Finding[] {
  const { status, templateHash, templateRejection } = observed;
  if (templateRejection !== undefined) {
    const cause = `the new pod template was not applied: ${templateRejection}`;
    return [finding('TemplateRejected', cause)];
  }
  if (status.failedTemplate !== templateHash || isRetryRequested(observed)) return [];
  const cause =
    status.failedTemplateReason ?? 'the first updated member did not participate in time';
  return [finding('RolloutFailed', `the new pod template was rolled back: ${cause}`)];
}

export function templateEdit({ templateEdit: edit, deleting, spec }: Observed): readonly Finding[] {
  if (edit === undefined || deleting || spec.hibernate) return [];
  return [explained('StatefulSetEdited', edit.message)];
}

/** A tag can move to a later release without a new template that could be rolled back. */
export function releases(observed: Observed): readonly Finding[] {
  if (isInactive(observed)) return [];
  const [skipped] = observed.pods.flatMap((pod) => skippedRelease(observed, pod) ?? []);
  if (skipped !== undefined) return [explained('IncompatibleRelease', skipped)];
  const unsupported = unsupportedRelease(observed);
  if (unsupported === undefined) return [];
  const isEarly = (observed.specRejection ?? obstacleOf(observed)) !== undefined;
  return [explained('UnsupportedRelease', unsupported, { isEarly })];
}

export function keptFormat({ spec, group, status }: Observed): readonly Finding[] {
  const { keepFormat = Infinity } = spec;
  const format = group?.dataFormat ?? status.dataFormat ?? 0;
  if (format <= keepFormat) return [];
  const cause = `spec.keepFormat is ${keepFormat}, but the data already has format ${format}, which older versions cannot read`;
  return [finding('FormatNotKept', cause)];
}
