import { Certificates } from '../certificates/certificates.ts';
import { ActionExecutor } from '../cluster/execute/action-executor.ts';
import { AuthSecret } from '../cluster/objects/auth-secret.ts';
import { UncachedLabels } from '../cluster/objects/maintain.ts';
import { ClusterMonitor } from '../cluster/objects/monitoring.ts';
import { PodDiagnosis } from '../cluster/objects/pod-diagnosis.ts';
import { SpecWarnings } from '../cluster/objects/spec-warnings.ts';
import { FailedWrites } from '../cluster/objects/write-attempts.ts';
import { FactMemory } from '../observation/evidence.ts';
import { Replicas, type ConnectReplica } from '../observation/group/replicas.ts';
import type { ClusterScope } from '../observation/reconciliation.ts';
import { Recoveries } from '../recovery/recoveries.ts';
import { ClusterSequences } from '../sequences/cluster-sequences.ts';
import { ClusterUsers } from '../users/cluster-users.ts';
import { SecretMemory } from '../users/secret-memory.ts';
import { BackOff } from './back-off.ts';

/** The steps of one cluster, each with what it remembers. Losing that only causes delays, unless a Secret is lost too. */
export type ClusterMemory = ReturnType<typeof newMemory>;

export function newMemory({ cluster, api, instance }: ClusterScope, connect: ConnectReplica) {
  const { uid, generation, namespace = '', name } = cluster.metadata;
  const secret = new AuthSecret({ namespace, name });
  const secrets = new SecretMemory();
  const certificates = new Certificates({ namespace, name }, secrets);
  const diagnosis = new PodDiagnosis(api);
  return {
    uid,
    generation,
    secret,
    secrets,
    certificates,
    replicas: new Replicas({ namespace, name }, (address, withTls) =>
      connect(address, () => secret.text, withTls ? certificates.tls : undefined),
    ),
    diagnosis,
    sequences: new ClusterSequences(),
    facts: new FactMemory(),
    recoveries: new Recoveries({ namespace, name }, instance),
    warnings: new SpecWarnings(),
    labels: new UncachedLabels(),
    users: new ClusterUsers(secrets),
    monitor: new ClusterMonitor(),
    executor: new ActionExecutor(diagnosis),
    writes: new FailedWrites(),
    backOff: new BackOff(),
  };
}

/**
 * Makes everything that has failed due again when the spec changes. Otherwise the status would
 * report an old error under the new generation, and fail the release that corrects it.
 */
export function adoptGeneration(memory: ClusterMemory, generation: number | undefined): void {
  if (memory.generation === generation) return;
  memory.generation = generation;
  const { certificates, diagnosis, users, monitor, executor, writes } = memory;
  for (const step of [certificates, diagnosis, users, monitor, executor, writes]) step.invalidate();
}
