// Whether a cluster uses TLS. The order of precedence is the spec, the running template, the status
// and the claims. Only a cluster without any history gets the default.
import { atomicClusterSpecSchema } from '../api/cluster/cluster-spec.ts';
import { strictestMode, TLS_MODES, type TlsMode, type TlsSpec } from '../api/cluster/tls.ts';
import { ANNOTATIONS, issuedAuthoritySecretName, USERS_SECRET_TYPE } from '../api/names.ts';
import type { KubernetesApi } from '../controller/api-client.ts';
import { CLAIMS, SECRETS } from '../resources/resource-types.ts';
import type { SecretObject } from '../resources/secret-content.ts';
import {
  isBlank,
  type ClaimObject,
  type ClusterObjects,
  type PodSpec,
} from './kubernetes-objects.ts';
import { claimView } from './kubernetes-view.ts';
import { currentTls } from './pods/pod-tls.ts';
import { workingPodSpec } from './template/recorded-choices.ts';

const STILL_REQUIRED =
  'spec.tls.mode: members that require TLS cannot communicate with plaintext members: set it to ' +
  'Prefer, wait for the condition Ready, then set it to Disable';

type Api = Pick<KubernetesApi, 'get' | 'list'>;

export type TlsChoice = {
  /** Takes the place of `spec.tls`. It is undefined for plaintext, and never has the mode Disable. */
  readonly settings: TlsSpec | undefined;
  /** The value of `status.tlsMode`; undefined while volumes wait for their adoption or deletion. */
  readonly record: TlsMode | undefined;
  /** The cause and the remedy if the spec's mode is refused. */
  readonly rejection?: string;
  /** True if the cluster must not start until its spec has a mode. */
  readonly isUnknown?: boolean;
};

/** Returns the TLS settings that a cluster should have now. @throws ApiError */
export async function chooseTls(objects: ClusterObjects, api: Api): Promise<TlsChoice> {
  const { cluster, statefulSet, pods } = objects;
  const { tls } = atomicClusterSpecSchema.parse(cluster.spec ?? {});
  if (statefulSet !== undefined || pods.length > 0) return continued(tls, objects);
  const recorded = cluster.status?.tlsMode;
  const claims = recorded === undefined ? await usedClaims(objects, api) : [];
  const mode = tls?.mode ?? recorded ?? (await inheritedMode(objects, claims, api));
  // A record in the status would override the claims, or outlast their deletion.
  const isOpen = claims.some((claim) => !isOwn(claim, objects));
  if (mode === undefined) return { settings: undefined, record: undefined, isUnknown: !isOpen };
  return { settings: settingsOf(tls, mode), record: isOpen ? undefined : mode };
}

function continued(tls: TlsSpec | undefined, { statefulSet, pods }: ClusterObjects): TlsChoice {
  const running = modeOf(workingPodSpec(statefulSet, pods));
  const ofPods = pods.map(({ spec }) => modeOf(spec));
  const record = sharedMode(ofPods) ?? running;
  const mode = tls?.mode ?? running;
  const isRequired = [modeOf(statefulSet?.spec?.template.spec), ...ofPods].includes('Require');
  if (mode !== 'Disable' || !isRequired) return { settings: settingsOf(tls, mode), record };
  const settings = settingsOf(tls, running === 'Disable' ? 'Require' : running);
  return { settings, record, ...(tls && { rejection: STILL_REQUIRED }) };
}

/** Returns the mode on which a client can rely with every member; undefined if there is none. */
function sharedMode(modes: readonly TlsMode[]): TlsMode | undefined {
  if (new Set(modes).size <= 1) return modes[0];
  return modes.includes('Require') ? 'Prefer' : 'Disable';
}

function modeOf(spec: PodSpec | undefined): TlsMode {
  const tls = currentTls(spec);
  if (tls === undefined) return 'Disable';
  return tls.mode === 'require' ? 'Require' : 'Prefer';
}

function settingsOf(tls: TlsSpec | undefined, mode: TlsMode): TlsSpec | undefined {
  return mode === 'Disable' ? undefined : { ...tls, mode };
}

/**
 * Returns the mode of a cluster that has no template, and no mode in its spec or its status.
 * It is undefined if only claims without a record are left, which may have served with TLS.
 */
async function inheritedMode(
  objects: ClusterObjects,
  claims: readonly ClaimObject[],
  api: Api,
): Promise<TlsMode | undefined> {
  const { metadata, status = {} } = objects.cluster;
  const records = claims
    .map((claim) => claim.metadata.annotations ?? {})
    .filter((one) => one[ANNOTATIONS.quarantinedAt] === undefined)
    .map((one) => TLS_MODES.find((mode) => mode === one[ANNOTATIONS.tlsMode]));
  const recorded = strictestMode(records);
  if (recorded !== undefined) return recorded;
  const hasGroup = (status.clusterID ?? status.lineage) !== undefined;
  if (claims.length === 0 && !hasGroup && status.version === undefined) return 'Require';
  const name = issuedAuthoritySecretName(metadata.name);
  const { namespace = '' } = metadata;
  const authority = await api.get<SecretObject>(SECRETS, { namespace, name });
  if (authority?.type === USERS_SECRET_TYPE) return 'Require';
  // Up to version 0.7.0, the status recorded no mode, and the default was plaintext.
  return hasGroup || claims.length === 0 ? 'Disable' : undefined;
}

/** Returns the claims with a group that the cluster continues, or may continue after an adoption. */
async function usedClaims(objects: ClusterObjects, api: Api): Promise<readonly ClaimObject[]> {
  const { metadata, spec } = objects.cluster;
  const { namespace = '', name } = metadata;
  const volumes = spec?.bootstrap?.restoreFrom?.volumes;
  const restoresCopies = volumes !== undefined && (volumes.clusterName ?? name) === name;
  const adopts = metadata.annotations?.[ANNOTATIONS.adoptClusterId] !== undefined;
  // The cache lacks a claim that somebody has created by hand for a retained volume.
  const claims =
    objects.claims.length > 0 || !adopts
      ? objects.claims
      : (await api.list<ClaimObject>(CLAIMS, { namespace })).items;
  return claims.filter((claim) => {
    const view = claimView(objects, claim);
    if (view === undefined || view.deleting) return false;
    if (restoresCopies && view.isOriginal !== true) return false;
    return view.clusterId !== undefined || (adopts && !isBlank(claim));
  });
}

function isOwn({ metadata }: ClaimObject, { cluster }: ClusterObjects): boolean {
  const id = metadata.annotations?.[ANNOTATIONS.clusterId];
  const adopted = cluster.metadata.annotations?.[ANNOTATIONS.adoptClusterId];
  return [undefined, adopted, cluster.status?.clusterID, cluster.metadata.uid].includes(id);
}
