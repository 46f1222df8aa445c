import { customResourceDefinitions } from '../../../scripts/crds/crd.ts';
import { ANNOTATIONS, LABELS, OPERATOR } from '../../../operator/api/names.ts';
import { applyServerSide, kubectl } from './kubectl.ts';

const CRDS = customResourceDefinitions().map(({ metadata }) => `crd/${metadata.name}`);
const OWNED = 'statefulsets,jobs,services,poddisruptionbudgets,serviceaccounts,configmaps';
const GUARDED = `--selector=${LABELS.guarded}`;

/** Installs the operator's CRDs; resolves when they are established. */
export async function installCrds(): Promise<void> {
  await applyServerSide(...customResourceDefinitions());
  await kubectl('wait', '--for=condition=Established', ...CRDS, '--timeout=300s');
}

/**
 * Deletes the CRDs and their guard, which outlast an operator and which no other release adopts.
 * Afterwards the Namespace of deploy/operator.yaml can be deleted too.
 */
export async function deleteCrds(): Promise<void> {
  const confirmation = `${ANNOTATIONS.confirmDeletion}=true`;
  await kubectl('annotate', 'crd,namespace', GUARDED, '--overwrite', confirmation);
  await kubectl('delete', ...CRDS, '--ignore-not-found');
  // The garbage collector learns of a new CRD within 30 seconds. If it is gone by then, its objects' dependents stay.
  const managed = `--selector=${LABELS.managedBy}=${OPERATOR}`;
  await kubectl('delete', OWNED, '--all-namespaces', managed, '--ignore-not-found');
  const kinds = 'validatingadmissionpolicy,validatingadmissionpolicybinding';
  // With a selector that matches nothing, kubectl 1.30 would print the empty list as an object.
  const names = await kubectl('get', kinds, 'atomicraft-removals', '--ignore-not-found', '-o=name');
  for (const name of names.match(/\S+/g) ?? []) {
    await kubectl('patch', name, '--type=merge', '--patch={"metadata":{"finalizers":null}}');
    await kubectl('delete', name, '--ignore-not-found');
  }
}
