// Finds edits of the StatefulSet's pod template, such as a changed image. A difference
// alone is no edit, because the API server and admission webhooks also change what the operator
// writes. So this reads which fields another manager has written.
import { isDeepStrictEqual } from 'node:util';
import { ADMIN_MANAGER } from '../../api/field-manager.ts';
import { ANNOTATIONS, CONTAINERS, OPERATOR } from '../../api/names.ts';
import { millicoresOf } from '../../api/fields/quantity.ts';
import { isMap, valueAt } from '../../controller/merge-patch.ts';
import type { PodTemplate } from '../../resources/stateful-set.ts';
import {
  serverContainerOf,
  type ClusterObjects,
  type StatefulSetObject,
} from '../kubernetes-objects.ts';
import type { TemplateEdit } from '../observed.ts';

const POD = ['f:spec', 'f:template', 'f:spec'];
const SERVER = [...POD, 'f:containers', `k:{"name":"${CONTAINERS.server}"}`];
/** Tools such as Reloader add a variable in order to restart the pods, as `rollout restart` adds an annotation. */
const UNREPORTED = ['containers', 'env'];
/** The API server adds these values, and they belong to an editor who restores their fields. */
const DEFAULTS: Readonly<Record<string, unknown>> = {
  dnsPolicy: 'ClusterFirst',
  protocol: 'TCP',
  schedulerName: 'default-scheduler',
  successThreshold: 1,
};
const QUANTITIES = ['cpu', 'memory', 'ephemeral-storage'];

type Desired = { readonly template: PodTemplate; readonly templateHash: string };

/** `recordedImage` is the last image that was rolled out. */
export function templateEdit(
  { cluster, statefulSet }: ClusterObjects,
  { template, templateHash }: Desired,
  recordedImage: string | undefined,
): TemplateEdit | undefined {
  if (statefulSet === undefined) return undefined;
  const pod = statefulSet.spec?.template.spec;
  const servers = [serverContainerOf(pod), serverContainerOf(template.spec)] as const;
  const fields = [
    ...editedFields(statefulSet, SERVER, servers),
    ...editedFields(statefulSet, POD, [pod, template.spec]),
  ].filter((field) => !UNREPORTED.includes(field));
  const isApplied = statefulSet.metadata.annotations?.[ANNOTATIONS.template] === templateHash;
  if (!fields.includes('image')) return isApplied ? otherEdit(statefulSet, fields) : undefined;
  const [image, desiredImage] = servers.map((server) => server?.image);
  if (isApplied) return imageEdit(statefulSet, image, desiredImage);
  // The next template overwrites the edit. It may do so to an image only if the spec names a new one.
  const namesNewImage =
    desiredImage !== recordedImage && templateHash !== cluster.status?.failedTemplate;
  if (namesNewImage || image === recordedImage) return undefined;
  return imageEdit(statefulSet, image, recordedImage);
}

function imageEdit(set: StatefulSetObject, image = '', original = 'IMAGE'): TemplateEdit {
  const message =
    `the StatefulSet was edited to run ${image}, which every pod gets when it is recreated. The ` +
    'operator does not revert that, which could be a downgrade, and updates no pod. Set ' +
    'spec.version and spec.image to the image that you want. If no pod has run the edited image, ' +
    `you can instead undo the edit with kubectl set image ${targetOf(set)} ${CONTAINERS.server}=${original} ` +
    `--field-manager=${ADMIN_MANAGER}`;
  return { message, changesImage: true };
}

function otherEdit(set: StatefulSetObject, fields: readonly string[]): TemplateEdit | undefined {
  if (fields.length === 0) return undefined;
  const message =
    `the pod template of the StatefulSet was edited (${fields.join(', ')}), and the next change of ` +
    'the pod settings in the spec will overwrite that. Make the change in the AtomicCluster, or ' +
    `undo it with kubectl rollout undo ${targetOf(set)}. After several edits, add --to-revision ` +
    'with the number of the last revision before them';
  return { message, changesImage: false };
}

function targetOf({ metadata: { name, namespace = '' } }: StatefulSetObject): string {
  return `sts/${name} -n ${namespace}`;
}

/** Returns the fields below `path` that an editor has written, and in which the two values differ. */
function editedFields(
  { metadata: { managedFields = [] } }: StatefulSetObject,
  path: readonly string[],
  values: readonly [live: unknown, desired: unknown],
): readonly string[] {
  // The manager of the selector has created the object. That may be a restore tool.
  const editors = managedFields.filter(
    ({ manager, fieldsV1 }) =>
      manager !== OPERATOR && valueAt(fieldsV1, ['f:spec', 'f:selector']) === undefined,
  );
  const written = editors
    .map(({ fieldsV1 }) => valueAt(fieldsV1, path))
    .flatMap((fields) => (isMap(fields) ? Object.keys(fields) : []))
    .flatMap((key) => (key.startsWith('f:') ? key.slice(2) : []));
  const [live, desired] = values.map(normalized);
  return [...new Set(written)].filter(
    (field) => !isDeepStrictEqual(valueAt(live, [field]), valueAt(desired, [field])),
  );
}

/** Removes the API server's defaults and its notation of quantities, so that an undone edit is none. */
function normalized(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(normalized);
  if (!isMap(value)) return value;
  const fields = Object.entries(value)
    .filter(([name, one]) => one !== undefined && one !== DEFAULTS[name])
    .map(([name, one]): [string, unknown] => {
      const isQuantity = QUANTITIES.includes(name) && typeof one === 'string';
      return [name, isQuantity ? (millicoresOf(one) ?? one) : normalized(one)];
    });
  return Object.fromEntries(fields);
}
