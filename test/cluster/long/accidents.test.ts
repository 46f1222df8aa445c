// Ordinary accidents, which the operator must not make worse. test/operator/accidents combines them at random.
import { afterAll, beforeAll, describe, expect } from '@jest/globals';
import { PRODUCT_IMAGE } from '../../../scripts/local-kubernetes/images.ts';
import { codeBlock } from '../../support/documents/readme-commands.ts';
import { requires } from '../../support/requires.ts';
import { externalKubeconfig } from '../support/cluster-access.ts';
import { ClusterUnderTest } from '../support/cluster-under-test.ts';
import { runCommands } from '../support/helm.ts';
import { installCrds } from '../support/install.ts';
import { apply, kubectl, restrictedNamespace } from '../support/kubectl.ts';
import { confinedTo, OperatorProcess } from '../support/operator-process.ts';
import { withOperatorBlocked } from '../support/partition.ts';
import {
  guardApprovals,
  RecoveriesUnderTest,
  unguardApprovals,
} from '../support/recoveries-under-test.ts';
import { stepsOf } from '../support/steps.ts';
import { RECOVERY } from '../../../operator/api/conditions/recorded-problems.ts';

const NAMESPACE = 'accidents';
const MINUTES = 60_000;
const PODS = ['counters-0', 'counters-1', 'counters-2'];

const cluster = new ClusterUnderTest(NAMESPACE);
const recoveries = new RecoveriesUnderTest(cluster);
const operator = new OperatorProcess('operator-accidents', [
  ...confinedTo(NAMESPACE),
  '--no-leader-elect',
]);
const step = stepsOf(requires('expendableNodes', 'root'));

beforeAll(async () => {
  if (externalKubeconfig !== undefined) return;
  await installCrds();
  await guardApprovals();
  await apply(restrictedNamespace(NAMESPACE));
  operator.start();
  await cluster.apply({
    replicas: 3,
    disasterRecovery: { quorumLossGracePeriod: '15s' },
    networkPolicy: { allowedSources: [] },
  });
  await cluster.ready(3);
  await cluster.operation('counters-0', 'exchange', '1', '42');
}, 5 * MINUTES);

afterAll(async () => {
  if (externalKubeconfig !== undefined) return;
  // This must also end while claims are being deleted.
  await cluster.kubectl('delete', 'ac', cluster.name, '--cascade=foreground');
  await kubectl('delete', 'namespace', NAMESPACE, '--wait=true');
  await operator.stop();
  await unguardApprovals();
}, 5 * MINUTES);

const field = (object: string, path: string): Promise<string> =>
  cluster.kubectl('get', object, `-o=jsonpath={${path}}`);

/** Returns the ready endpoints of the client Service. */
async function endpoints(): Promise<readonly string[]> {
  const path = '.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name';
  const selector = `kubernetes.io/service-name=${cluster.name}`;
  const names = await cluster.kubectl(
    'get',
    'endpointslices',
    '-l',
    selector,
    `-o=jsonpath={${path}}`,
  );
  return names.split(' ').sort();
}

const allAreEndpoints = (): Promise<void> =>
  cluster.eventually(
    'all pods are endpoints',
    async () => (await endpoints()).join() === PODS.join(),
  );

async function expectServiceWhileCutOff(): Promise<void> {
  const before = await recoveries.newest();
  await withOperatorBlocked(async () => {
    await cluster.conditionIs('Stalled', 'True/MembersUnreachable');
    expect(await cluster.message('Stalled')).toMatch(
      /\((DEADLINE_EXCEEDED|UNAVAILABLE): .*port 8100/,
    );
    const runbook = codeBlock('range .status.conditions');
    expect(await runCommands(runbook.replace('NAME', `counters -n ${NAMESPACE}`))).toContain(
      'Stalled=True MembersUnreachable: ',
    );
    expect(await cluster.problem(...RECOVERY)).toBe('');
    expect(await endpoints()).toEqual(PODS);
    expect(await cluster.valueOf('1')).toBe('42');
    expect(await recoveries.newest()).toEqual(before);
  });
  await cluster.ready(3);
}

describe('a cluster that was never recovered', () => {
  step('has no lost quorum while the operator is cut off', expectServiceWhileCutOff);

  step('gets back the objects that were edited or deleted', async () => {
    const specs = (): Promise<string> =>
      cluster.kubectl(
        'get',
        'svc/counters',
        'svc/counters-leader',
        'svc/counters-1',
        'pdb/counters',
        'sts/counters',
        'networkpolicy/counters',
        '-o=jsonpath={.items[*].spec}',
      );
    const secret = (): Promise<string> =>
      field('secret/counters-auth', '.data.secret').catch(() => '');
    const before = [await specs(), await secret()].join();
    const patch = (object: string, spec: object) =>
      cluster.kubectl('patch', object, '-p', JSON.stringify({ spec }));
    await patch('svc/counters', { selector: { team: 'a' }, ports: [{ name: 'other', port: 1 }] });
    await patch('svc/counters-1', { type: 'NodePort' });
    await patch('svc/counters-leader', {
      type: 'LoadBalancer',
      loadBalancerSourceRanges: ['10.0.0.0/8'],
      externalTrafficPolicy: 'Local',
    });
    await patch('pdb/counters', { minAvailable: null, maxUnavailable: 3 });
    await patch('networkpolicy/counters', { policyTypes: ['Ingress', 'Egress'] });
    await patch('sts/counters', { persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } });
    await cluster.kubectl('delete', 'secret/counters-auth');
    await cluster.eventually(
      'the objects are restored',
      async () => [await specs(), await secret()].join() === before,
    );
    await cluster.ready(3);
  });

  step('reports an edited image, and still rolls after rollout restart', async () => {
    const before = await cluster.podInstances();
    await cluster.kubectl('set', 'image', 'sts/counters', 'server=registry.local/missing:1');
    await cluster.conditionIs('Stalled', 'True/StatefulSetEdited');
    expect(await cluster.message('Stalled')).toContain(`server=${PRODUCT_IMAGE}`);
    await cluster.kubectl('set', 'image', 'sts/counters', `server=${PRODUCT_IMAGE}`);
    await cluster.ready(3);
    expect(await cluster.podInstances()).toEqual(before);
    await cluster.kubectl('set', 'env', 'sts/counters', 'STAKATER_RELOAD=1');
    await cluster.kubectl('rollout', 'restart', 'sts/counters');
    await cluster.eventually('all pods have restarted', async () => {
      const after = JSON.stringify(await cluster.podInstances());
      return before.every((pod) => !after.includes(JSON.stringify(pod)));
    });
    await cluster.ready(3);
  });
});

describe("the README's cluster after its recovery", () => {
  step('is recovered', async () => {
    await cluster.scale(4);
    await cluster.ready(4);
    await cluster.scale(3);
    await cluster.ready(3);
    await cluster.kubectl(
      'delete',
      'pvc/data-counters-1',
      'pvc/data-counters-2',
      'pod/counters-1',
      'pod/counters-2',
    );
    const name = await recoveries.waitForActive();
    await recoveries.approve(name, await recoveries.waitForPlan(name));
    await recoveries.waitForState(name, 'ReadOnly');
    expect(await field('svc/counters', '.spec.selector')).toContain('atomicraft.dev/lineage');
    await recoveries.patchSpec(name, { resolution: 'Reopen' });
    await recoveries.waitForState(name, 'Completed');
    await cluster.ready(3);
    await allAreEndpoints();
  });

  step('keeps serving while the operator is cut off', expectServiceWhileCutOff);

  step('keeps serving while its pods restart without an operator', async () => {
    await operator.stop();
    for (const pod of PODS) {
      await cluster.kubectl('delete', 'pod', pod);
      await allAreEndpoints();
    }
    expect(await cluster.valueOf('1')).toBe('42');
    operator.start();
    await cluster.ready(3);
  });
});

describe('a cluster whose claims are all being deleted', () => {
  step('postpones hibernation and updates', async () => {
    const before = await cluster.podInstances();
    await cluster.kubectl('delete', 'pvc', '--all', '--wait=false');
    await cluster.patch({ hibernate: true, pod: { labels: { team: 'a' } } });
    await cluster.eventually(
      'the new template is applied',
      async () => (await field('sts/counters', '.spec.template.metadata.labels.team')) === 'a',
    );
    await cluster.conditionIs('Stalled', 'True/ClaimDeleted');
    expect(await cluster.problem('LastCopyDeleted')).not.toBe('');
    expect(await field('sts/counters', '.spec.replicas')).toBe('3');
    expect(await cluster.podInstances()).toEqual(before);
  });

  step('hibernates once a majority is replaced, and keeps its data', async () => {
    const incarnation = await cluster.incarnation(2);
    await cluster.kubectl('delete', 'pod', 'counters-2');
    await cluster.eventually('the member has rejoined', async () => {
      const { readyReplicas } = await cluster.status();
      return readyReplicas === 3 && (await cluster.incarnation(2)) !== incarnation;
    });
    expect(await field('sts/counters', '.spec.replicas')).toBe('3');
    await cluster.kubectl('delete', 'pod', 'counters-1');
    await cluster.conditionIs('Ready', 'True/Hibernated');
    await cluster.patch({ hibernate: false });
    expect(await cluster.valueOf('1')).toBe('42');
    await cluster.kubectl('delete', 'pvc', '--all', '--wait=false');
  });
});
