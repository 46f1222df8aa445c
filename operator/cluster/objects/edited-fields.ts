// Server-side apply leaves alone what another field manager has added to an object. That suits
// labels and the fields that controllers fill in, but not those listed here.
import { OPERATOR } from '../../api/names.ts';
import type { KubernetesApi } from '../../controller/api-client.ts';
import { keyText, type KubernetesObject } from '../../controller/kubernetes-object.ts';
import { isMap, replacementPatch } from '../../controller/merge-patch.ts';
import { isContained, type DesiredObject } from './desired-objects.ts';
import { FieldNotStored } from './gated-fields.ts';

type WithSpec = KubernetesObject & { readonly spec?: unknown };
type Fields = Readonly<Record<string, unknown>>;

/** By kind, the fields of the spec that must be exactly as desired, with their values if unset. */
const EXACT_FIELDS: Readonly<Record<string, Fields>> = {
  Service: {
    selector: {},
    ports: [],
    externalName: '',
    publishNotReadyAddresses: false,
    internalTrafficPolicy: 'Cluster',
  },
  PodDisruptionBudget: { selector: {}, maxUnavailable: undefined },
  NetworkPolicy: { podSelector: {}, policyTypes: [], ingress: [], egress: [] },
  StatefulSet: {
    updateStrategy: {},
    persistentVolumeClaimRetentionPolicy: {},
    ordinals: { start: 0 },
  },
};

/** The fields that only one type of Service may have, and that keep it from getting another type. */
const TYPE_FIELDS = ['externalName', 'loadBalancerSourceRanges'];

/** Ranges that someone has added to a desired load balancer stay, because they only restrict it. */
function exactFields(kind: string, desired: Fields): Fields {
  const mayNotBalance = kind === 'Service' && desired['type'] !== 'LoadBalancer';
  return { ...EXACT_FIELDS[kind], ...(mayNotBalance && { loadBalancerSourceRanges: [] }) };
}

/** Returns the names of those fields in which `live` has something that is not desired. */
function editedFields({ type, object }: DesiredObject, live: KubernetesObject): string[] {
  const desired = specOf(object);
  const present = withoutNodePorts(specOf(live));
  return Object.entries(exactFields(type.kind, desired))
    .filter(
      ([name, unset]) => name in present && !isContained(present[name], desired[name] ?? unset),
    )
    .map(([name]) => name);
}

/**
 * Gives the edited fields their desired values, and returns the stored object.
 *
 * @throws FieldNotStored if an admission webhook repeats the edit; ApiError (a conflict if `live` is stale).
 */
export async function undoEdits(
  desired: DesiredObject,
  live: KubernetesObject,
  api: KubernetesApi,
): Promise<KubernetesObject> {
  const { type, object } = desired;
  const names = editedFields(desired, live);
  if (names.length === 0) return live;
  const patchOf = (name: string) =>
    replacementPatch(specOf(object)[name] ?? null, specOf(live)[name]);
  // Without its name or its ranges, a Service of the edited type would be invalid or open to all.
  const patched = names.some((name) => TYPE_FIELDS.includes(name)) ? [...names, 'type'] : names;
  const { uid, resourceVersion } = live.metadata;
  const spec = Object.fromEntries(patched.map((name) => [name, patchOf(name)]));
  const body = { metadata: { uid, resourceVersion }, spec };
  const stored = await api.patch(type, live.metadata, { body, fieldManager: OPERATOR });
  const remaining = editedFields(desired, stored).map((name) => `spec.${name}`);
  if (remaining.length === 0) return stored;
  throw new FieldNotStored(
    `an admission webhook or policy changes ${remaining.join(', ')} of the ${type.kind} ${keyText(live.metadata)}`,
  );
}

function specOf({ spec }: WithSpec): Fields {
  return isMap(spec) ? spec : {};
}

/** The API server allocates the node ports of a Service, and keeps them when the ports are replaced. */
function withoutNodePorts(spec: Fields): Fields {
  const { ports } = spec;
  if (!Array.isArray(ports)) return spec;
  return { ...spec, ports: ports.filter(isMap).map((port) => ({ ...port, nodePort: undefined })) };
}
