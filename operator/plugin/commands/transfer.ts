import { messageOf } from '../../../common/model/error.ts';
import { atomicClusterSpecSchema } from '../../api/cluster/cluster-spec.ts';
import { identityFrom, type ReplicaTls } from '../../../client/admin/index.ts';
import { secretToSend, tlsPartsIn, type SecretObject } from '../../resources/secret-content.ts';
import { authSecretName, ordinalOf, peerId, podName } from '../../api/names.ts';
import { SECRETS } from '../../resources/resource-types.ts';
import { memberCertificateName, memberSecretName } from '../../resources/tls.ts';
import type { CommandContext, OpenReplica, PluginDependencies } from '../io/dependencies.ts';
import { findCluster } from '../kube/clusters.ts';
import { PluginError } from '../io/failure.ts';
import { observeCluster, type ClusterObservation } from '../observe/observe-cluster.ts';
import { leaderOf, memberSummaries } from '../observe/member-summary.ts';
import { withPermission, required } from '../kube/permissions.ts';
import { shortPeerIds } from '../../../common/model/peer-id.ts';
import { pause } from '../../../common/scheduling/pause.ts';

const CALL_TIMEOUT_MS = 5_000;
const POLL_INTERVAL_MS = 200;

export type TransferFlags = { readonly to: string; readonly timeout: number };

/** `kubectl atomic transfer-leader`: transfers leadership and waits until the target is leader. */
export async function transferLeader(
  name: string,
  { to, timeout: timeoutMs }: TransferFlags,
  { deps, terminal }: CommandContext,
): Promise<void> {
  const { api, namespace } = deps;
  const observation = await observeCluster(await findCluster(name, deps), deps);
  const transferee = transfereeOf(observation, to);
  const leader = requireLeader(observation);
  if (leader === transferee) {
    terminal.print(`${to} is already the leader`);
    return;
  }
  const secret = secretToSend(
    await required(api).get(SECRETS, { namespace, name: authSecretName(name) }),
  );
  if (secret === '') {
    const advice = 'wait for the operator to recreate it';
    throw new PluginError(`the Secret ${authSecretName(name)} is missing or empty; ${advice}`);
  }
  const tls = await readTls(observation, deps);
  const pod = { namespace, name: podName(name, leader) };
  const permission = { verb: 'get', resource: 'pods', subresource: 'portforward', namespace };
  await using server = await withPermission(permission, () => deps.openReplica(pod, secret, tls));
  const peer = peerId({ namespace, name }, transferee);
  await server.transferLeader(peer, CALL_TIMEOUT_MS);
  const { term } = await waitForLeader(server, peer, { deps, timeoutMs });
  terminal.print(`${to} is the leader in term ${term}; the previous leader was ${pod.name}`);
}

/** Returns the ordinal of pod `to`. @throws PluginError unless it is a participating voter. */
function transfereeOf(observation: ClusterObservation, to: string): number {
  const { name, namespace } = observation;
  const ordinal = ordinalOf(name, to);
  const voters = memberSummaries(observation).filter(({ votes }) => votes === true);
  const state = voters.find(({ pod }) => pod === to)?.state;
  if (ordinal === undefined || state === undefined) {
    const choices = voters.map(({ pod }) => pod).join(', ');
    throw new PluginError(`${to} is not a voter of ${name}; choose one of ${choices}`);
  }
  if (state === 'Participating') return ordinal;
  throw new PluginError(
    `${to} is ${state} and cannot become leader now; see kubectl atomic explain ` +
      `${name} -n ${namespace}`,
  );
}

function requireLeader(observation: ClusterObservation): number {
  const { name, namespace } = observation;
  const leader = leaderOf(observation);
  if (leader !== undefined) return leader.ordinal;
  throw new PluginError(
    `cannot transfer leadership: ${name} has no leader; see kubectl atomic explain ${name} ` +
      `-n ${namespace}`,
  );
}

/** Returns the TLS settings for calling members, or undefined if the cluster does not use TLS. */
async function readTls(
  { namespace, name, cluster }: ClusterObservation,
  deps: PluginDependencies,
): Promise<ReplicaTls | undefined> {
  const tls = atomicClusterSpecSchema.shape.tls.safeParse(cluster.spec?.tls).data;
  const mode = cluster.status?.tlsMode;
  if (mode === undefined) {
    throw new PluginError(
      `${name} has no status.tlsMode; check that the operator runs and is up to date`,
    );
  }
  if (mode === 'Disable') return undefined;
  const secretName = memberSecretName(name, { ...tls, mode });
  const serverNames = memberCertificateName({ namespace, name });
  const secret = await required(deps.api).get<SecretObject>(SECRETS, {
    namespace,
    name: secretName,
  });
  try {
    const identity = identityFrom(tlsPartsIn(secret), serverNames);
    // A member may not have switched to TLS yet.
    return { serverNames, mode: 'prefer', identity: { current: () => identity } };
  } catch (error) {
    const why = messageOf(error);
    throw new PluginError(`cannot use the Secret ${secretName}: ${why}`);
  }
}

async function waitForLeader(
  server: OpenReplica,
  peer: string,
  { deps, timeoutMs }: { readonly deps: PluginDependencies; readonly timeoutMs: number },
): Promise<{ readonly term: number }> {
  const endMs = deps.clock.now() + timeoutMs;
  const never = new AbortController().signal;
  while (deps.clock.now() < endMs) {
    const { leaderId, term } = await server.status({
      linearizable: false,
      timeoutMs: CALL_TIMEOUT_MS,
    });
    if (leaderId === peer) return { term };
    await pause(deps.clock, POLL_INTERVAL_MS, never);
  }
  throw new PluginError(
    `the transfer started, but ${shortPeerIds(peer)} is not the leader after ${timeoutMs} ms; see ` +
      'kubectl atomic status',
  );
}
