// The objects of clusters that earlier operators have created, under this operator.
import { beforeAll, describe, expect, it } from '@jest/globals';
import { TLS_MODES } from '../../operator/api/cluster/tls.ts';
import {
  serverContainerOf,
  type StatefulSetObject,
} from '../../operator/observation/kubernetes-objects.ts';
import { CLAIMS, PODS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { RESTORED_CLUSTER } from '../support/operator/fake-restore-jobs.ts';
import { REPEATED_SETTINGS } from '../support/operator/overrides.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';
import type { RunningOperator } from '../support/operator/running-operator.ts';
import { TlsRun } from '../support/operator/tls-run.ts';
import { releasedOperator } from '../support/releases/released-operator.ts';
import { releaseOf } from '../support/releases/releases.ts';

/** Each TLS mode as 0.7.0 writes it, whose default was plaintext. */
const FORMS = { Require: { tls: {} }, Prefer: { tls: { mode: 'Prefer' } }, Disable: {} } as const;

let released: typeof RunningOperator;
beforeAll(async () => {
  released = await releasedOperator(releaseOf('0.7.0'));
});

const podUids = (run: TlsRun) => run.pods().map(({ metadata }) => metadata.uid);
const modeIn = (run: TlsRun) => run.kubernetes.cluster(0)?.status?.tlsMode;

describe.each(TLS_MODES)('the mode %s', (mode) => {
  it('of 0.7.0 outlasts the upgrade, which restarts no member and changes no URL', async () => {
    await using run = new TlsRun(released);
    await run.apply(FORMS[mode]);
    const [pods, secret] = [podUids(run), run.credentials()];
    await run.replaceOperator();
    await run.pass(30);
    expect([podUids(run), modeIn(run)]).toEqual([pods, mode]);
    const expected = { ...secret, url: expect.stringContaining(secret['grpc-uri'] ?? 'missing') };
    expect(run.credentials()).toEqual(expected);
    await run.adopt(await run.delete());
    expect([run.modes(), run.credentials()]).toEqual([[mode], expected]);
  });
});

describe.each(['Require', 'Disable'] as const)('a cluster of 0.7.0 in the mode %s', (mode) => {
  it('keeps it if it was deleted before the upgrade', async () => {
    await using run = new TlsRun(released);
    await run.apply(FORMS[mode]);
    const secret = run.credentials();
    const id = await run.delete();
    await run.replaceOperator();
    await run.adopt(id);
    expect(run.modes()).toEqual([mode]);
    expect(run.credentials()).toMatchObject(secret);
  });

  it('keeps it if it hibernates during the upgrade', async () => {
    await using run = new TlsRun(released);
    await run.apply(FORMS[mode]);
    run.edit({ ...FORMS[mode], hibernate: true });
    await run.until(() => run.pods().length === 0);
    await run.replaceOperator();
    await run.apply({});
    expect(run.modes()).toEqual([mode]);
  });
});

it('a plaintext cluster of 0.7.0 that has lost all its volumes is not new', async () => {
  await using run = new TlsRun(released);
  await run.apply({});
  const { api } = run.kubernetes;
  await run.replaceOperator(undefined, () => {
    for (const type of [STATEFUL_SETS, PODS, CLAIMS])
      for (const { metadata } of api.peekAll(type)) api.remove(type, metadata);
  });
  await run.pass(20);
  expect([modeIn(run), run.modes(), run.hasIssuedCa()]).toEqual(['Disable', ['Disable'], false]);
});

async function pass(run: RestoreRun, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) await run.step();
}

it.each(REPEATED_SETTINGS)(
  'an upgraded operator rejects a repeated %s that 0.6.0 stored, and restarts no member',
  async (inPod, _, spec) => {
    await using run = new RestoreRun(await releasedOperator(releaseOf('0.6.0')));
    const { kubernetes } = run;
    const members = () => ({
      statefulSet: kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, RESTORED_CLUSTER)?.spec,
      pods: kubernetes.api.peekAll(PODS).map(({ metadata }) => metadata.uid),
    });
    kubernetes.defaults = {};
    kubernetes.enableRevisions();
    kubernetes.applyClusters(1, spec);
    await run.untilReady();
    const before = members();
    run.killAfter = 0;
    await run.untilStalled();
    await pass(run, 30);
    expect(kubernetes.condition('Stalled')?.message).toContain(`spec.pod.${inPod} and`);
    expect(kubernetes.condition('Available')?.status).toBe('True');
    expect(members()).toEqual(before);
  },
);

it('a cluster that 0.6.0 created without a memory limit keeps its pods, and gets a warning', async () => {
  await using run = new RestoreRun(await releasedOperator(releaseOf('0.6.0')));
  const { kubernetes } = run;
  const pods = () => kubernetes.api.peekAll(PODS).map(({ metadata }) => metadata.uid);
  const warnings = () => kubernetes.events('NoMemoryLimit');
  kubernetes.defaults = {};
  kubernetes.enableRevisions();
  kubernetes.applyClusters(1, {});
  await run.untilReady();
  const before = pods();
  run.killAfter = 0;
  await run.until(() => warnings().length > 0);
  await pass(run, 30);
  await run.untilReady();
  const statefulSet = kubernetes.api.peek<StatefulSetObject>(STATEFUL_SETS, RESTORED_CLUSTER);
  expect(serverContainerOf(statefulSet?.spec?.template.spec)?.resources).toEqual({
    requests: { cpu: '100m', memory: '128Mi' },
  });
  expect(pods()).toEqual(before);
  expect(warnings()).toHaveLength(1);
});
