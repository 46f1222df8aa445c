// Objects of all three kinds as the real operator leaves them, with the health that deployment tools
// should report for each.
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { ATOMIC_BACKUP } from '../../../operator/api/atomic-backup.ts';
import { ATOMIC_CLUSTER_RECOVERY } from '../../../operator/api/atomic-cluster-recovery.ts';
import { ATOMIC_CLUSTER } from '../../../operator/api/atomic-cluster.ts';
import {
  apiVersionOf,
  type KubernetesObject,
  type ResourceType,
} from '../../../operator/controller/kubernetes-object.ts';
import type { RecoveryObject } from '../../../operator/recovery/recovery-object.ts';
import { BackupRig } from './backup-rig.ts';
import { loseDisks, recoveries, settleGuarded } from './lost-majority.ts';
import { PluginRun } from './plugin-run.ts';

const SETTLE_MS = 20_000;

export type Health = { readonly kstatus: string; readonly argo: string };

export type HealthSample = {
  readonly name: string;
  readonly object: KubernetesObject;
  /** The script of deploy/argocd-health.yaml for the object's kind. */
  readonly script: string;
  readonly expected: Health;
};

const HEALTHY = { kstatus: 'Current', argo: 'Healthy' };
const PROGRESSING = { kstatus: 'InProgress', argo: 'Progressing' };
const FAILED = { kstatus: 'Failed', argo: 'Degraded' };
const PAUSED = { kstatus: 'InProgress', argo: 'Suspended' };
const AWAITING_DECISION = { kstatus: 'Current', argo: 'Suspended' };

/** Takes each kind through its states. */
export async function healthSamples(): Promise<readonly HealthSample[]> {
  const walks = [clusterSamples, backupSamples, recoverySamples, failedRecoverySamples];
  const samples: HealthSample[] = [];
  for (const walk of walks) {
    for await (const sample of walk()) samples.push(sample);
  }
  return samples;
}

/** Returns a function that takes a sample of the object that `read` returns. */
function samplerOf(type: ResourceType, read: () => KubernetesObject | undefined) {
  const { data } = parse(readFileSync('deploy/argocd-health.yaml', 'utf8')) as {
    readonly data: Readonly<Record<string, string>>;
  };
  const script = data[`resource.customizations.health.${type.group}_${type.kind}`] ?? '';
  return (state: string, expected: Health): HealthSample => {
    const name = `${type.kind}: ${state}`;
    const found = read();
    if (found === undefined) throw new Error(`there is no object for ${name}`);
    // The fake API server does not apply the CRD's default status.
    const defaults = { status: { observedGeneration: 0 } };
    const object = { ...defaults, ...found, apiVersion: apiVersionOf(type), kind: type.kind };
    return { name, object: structuredClone(object), script, expected };
  };
}

async function* clusterSamples(): AsyncGenerator<HealthSample> {
  await using resources = new AsyncDisposableStack();
  const run = resources.adopt(new PluginRun(), (one) => one.stop());
  const { kubernetes, clock } = run;
  const sample = samplerOf(ATOMIC_CLUSTER, () => kubernetes.cluster(0));
  const change = (spec: Parameters<PluginRun['settle']>[1]): Promise<void> => {
    kubernetes.applyClusters(1, spec);
    return clock.advance(SETTLE_MS);
  };
  kubernetes.applyClusters(1);
  yield sample('new', PROGRESSING);
  await run.settle();
  yield sample('running', HEALTHY);
  kubernetes.applyClusters(1, { paused: true });
  yield sample('ready in an older generation', PROGRESSING);
  await clock.advance(SETTLE_MS);
  yield sample('paused', HEALTHY);
  await change({ paused: true, hibernate: true });
  yield sample('paused before it could hibernate', PAUSED);
  await change({ hibernate: true });
  yield sample('hibernated', HEALTHY);
  await change({ hibernate: true, replicas: 5, version: '2.0.0' });
  yield sample('changed while it is hibernated', HEALTHY);
  await run.settle();
  yield sample('running again', HEALTHY);
  run.down.add('c0-0').add('c0-1').add('c0-2');
  await clock.advance(2 * SETTLE_MS);
  yield sample('without a leader', PROGRESSING);
  await change({ disasterRecovery: { quorumLossGracePeriod: '15s' } });
  yield sample('without a quorum', FAILED);
  kubernetes.applyClusters(1);
  yield sample('stalled in an older generation', PROGRESSING);
}

async function* backupSamples(): AsyncGenerator<HealthSample> {
  await using resources = new AsyncDisposableStack();
  const rig = resources.adopt(new BackupRig(), (one) => one.stop());
  const first = samplerOf(ATOMIC_BACKUP, () => rig.backup('first'));
  const second = samplerOf(ATOMIC_BACKUP, () => rig.backup('second'));
  rig.start();
  await rig.create();
  const requested = rig.request('first');
  yield first('new', PROGRESSING);
  await requested;
  yield first('running', PROGRESSING);
  await rig.request('second');
  yield second('pending', PROGRESSING);
  rig.jobs.succeed();
  await rig.poll();
  yield first('complete', HEALTHY);
  await rig.poll();
  rig.jobs.fail({ exitCode: 137 });
  await rig.poll();
  yield second('failed', FAILED);
}

async function* recoverySamples(): AsyncGenerator<HealthSample> {
  await using resources = new AsyncDisposableStack();
  const run = resources.adopt(new PluginRun(), (one) => one.stop());
  const sample = samplerOf(ATOMIC_CLUSTER_RECOVERY, () => recoveries(run)[0]);
  await settleGuarded(run);
  await loseDisks(run);
  yield sample('planned', AWAITING_DECISION);
  editRecovery(run, { approvedPlanHash: recoveries(run)[0]?.status?.plan?.hash ?? '' });
  yield sample('planned in an older generation', PROGRESSING);
  await run.clock.advance(100);
  yield sample('being executed', PROGRESSING);
  await run.clock.advance(SETTLE_MS);
  yield sample('read-only', AWAITING_DECISION);
  editRecovery(run, { resolution: 'Reopen' });
  await run.clock.advance(6 * SETTLE_MS);
  yield sample('completed', HEALTHY);
  editRecovery(run, { reopen: 'Automatic' });
  await run.clock.advance(SETTLE_MS);
  yield sample('edited after it completed', HEALTHY);
}

async function* failedRecoverySamples(): AsyncGenerator<HealthSample> {
  await using resources = new AsyncDisposableStack();
  const run = resources.adopt(new PluginRun(), (one) => one.stop());
  const sample = samplerOf(ATOMIC_CLUSTER_RECOVERY, () => recoveries(run)[0]);
  await settleGuarded(run);
  await loseDisks(run);
  editRecovery(run, { survivors: ['c0-1'] });
  await run.clock.advance(SETTLE_MS);
  yield sample('with a survivor that has no data', FAILED);
  editRecovery(run, { approvedPlanHash: 'wrong' });
  await run.clock.advance(SETTLE_MS);
  yield sample('approved with a wrong hash', FAILED);
}

function editRecovery(run: PluginRun, change: Partial<NonNullable<RecoveryObject['spec']>>): void {
  const [recovery] = recoveries(run);
  if (recovery === undefined) throw new Error('there is no recovery');
  const edited = { ...recovery, spec: { ...recovery.spec, ...change } };
  run.kubernetes.api.put(ATOMIC_CLUSTER_RECOVERY, edited, 'user');
}
