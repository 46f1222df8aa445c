// Removes the operator of deploy/operator.yaml from a real API server, and installs it again. The
// steps depend on their order.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { findPrograms } from '../../scripts/local-kubernetes/programs.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { BareApiServer } from './support/bare-api-server.ts';
import { stepsOf } from './support/steps.ts';

const MINUTES = 60_000;
const FILE = 'deploy/operator.yaml';
const SYSTEM = 'atomicraft-system';
const DENIED = 'atomicraft.dev/confirm-deletion=true';
const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const GUARD = 'atomicraft-removals';
const POLICIES = 'validatingadmissionpolicies,validatingadmissionpolicybindings';

const step = stepsOf(it);
let server: BareApiServer;
let programs: string;

async function shell(commands: string): Promise<string> {
  const script = `PATH=${programs}:$PATH\n${commands}`;
  return (await run('bash', ['-ec', script], { env: server.environment })).trim();
}

async function install(): Promise<void> {
  await shell(`kubectl apply --server-side --force-conflicts -f ${FILE}`);
}

/** Runs the README's `helm install --wait`. No pods run here, so this reports the Deployment as ready. */
async function installWithHelm(): Promise<void> {
  const conditions = [
    { type: 'Available', status: 'True' },
    { type: 'Progressing', status: 'True', reason: 'NewReplicaSetAvailable' },
  ];
  const pods = { replicas: 1, updatedReplicas: 1, readyReplicas: 1, availableReplicas: 1 };
  const patch = JSON.stringify({ status: { observedGeneration: 1, ...pods, conditions } });
  const deployment = `deployment/atomic-operator -n ${SYSTEM}`;
  const commands = codeBlock('--namespace atomicraft-system --create-namespace --wait').trim();
  await Promise.all([
    shell(`docker() { :; }\n${commands} --timeout=1m`),
    shell(`for _ in {1..120}; do kubectl get ${deployment} && break; sleep 0.5; done
      kubectl patch ${deployment} --subresource=status --type=merge -p '${patch}'`),
  ]);
}

function isRefused(command: string): Promise<boolean> {
  return shell(command).then(
    () => false,
    (error: unknown) => String(error).includes(DENIED),
  );
}

async function expectOnlyTheOperatorIsGone(): Promise<void> {
  expect(await shell('kubectl get deployments,clusterroles -A -o=name')).not.toContain('atomic');
  const clusters = await shell('kubectl get ac -A -o=jsonpath={.items[*].metadata.namespace}');
  expect(clusters).toBe(`${SYSTEM} default`);
  expect(await shell('kubectl get crd,namespace -o=json')).not.toContain('deletionTimestamp');
}

beforeAll(async () => {
  [server, programs] = await Promise.all([
    BareApiServer.start({ controllers: false }),
    findPrograms(['helm', 'kubectl'], console.log),
  ]);
  await install();
  for (const namespace of ['default', SYSTEM])
    await shell(`kubectl apply -n ${namespace} -f deploy/examples/minimal.yaml`);
  await eventually('the policy is enforced', () =>
    isRefused(`kubectl delete namespace ${SYSTEM} --dry-run=server`),
  );
}, 20 * MINUTES);

afterAll(() => server[Symbol.asyncDispose]());

step("the guide's command removes the operator without an error", async () => {
  await shell(codeBlock('delete -f operator.yaml').replace('operator.yaml', FILE));
  await expectOnlyTheOperatorIsGone();
});

step('Helm then adopts the CRDs and their guard', async () => {
  await installWithHelm();
  expect(await shell(`helm get manifest atomic-operator -n ${SYSTEM}`)).toContain(GUARD);
  await shell(`helm uninstall atomic-operator -n ${SYSTEM}`);
  await expectOnlyTheOperatorIsGone();
});

step('deleting the whole file keeps the clusters, also if it is repeated', async () => {
  await install();
  const command = `kubectl delete -f ${FILE} --ignore-not-found`;
  expect(await isRefused(command)).toBe(true);
  // The API server reloads all its policies at once, so it has then seen the deletions.
  const downgrade = 'kubectl patch crd/atomicbackups.atomicraft.dev --dry-run=server --type=json';
  const patch = [{ op: 'remove', path: '/spec/versions/0/schema/openAPIV3Schema/title' }];
  await eventually('the other policies have ended', () =>
    shell(`${downgrade} -p '${JSON.stringify(patch)}'`).then(
      () => true,
      () => false,
    ),
  );
  expect(await isRefused(command)).toBe(true);
  await expectOnlyTheOperatorIsGone();
});

step(
  'Helm installs again although the guard is Terminating, and the guard still works',
  async () => {
    const deleted = `kubectl get ${POLICIES} ${GUARD} -o=jsonpath={.items[*].metadata.deletionTimestamp}`;
    expect((await shell(deleted)).split(' ')).toHaveLength(2);
    await installWithHelm();
    expect(await isRefused('kubectl delete crd --all')).toBe(true);
    await shell(
      `helm upgrade atomic-operator helm/atomic-operator -n ${SYSTEM} --reuse-values --wait --timeout=1m`,
    );
  },
);

step('no other request deletes a CRD without a confirmation', async () => {
  await install();
  for (const command of [
    'kubectl delete -f deploy/crd.yaml',
    'kubectl delete crd --all',
    `kubectl delete --raw=${CRDS}`,
  ]) {
    expect([command, await isRefused(command)]).toEqual([command, true]);
  }
  await shell('kubectl create namespace other; kubectl delete namespace other --wait=false');
});

step("the guide's last steps remove everything", async () => {
  await shell(codeBlock('delete -f operator.yaml').replace('operator.yaml', FILE));
  // No controller empties the namespace here.
  await shell(codeBlock('kubectl delete crd').replace(`namespace ${SYSTEM}`, '$& --wait=false'));
  expect(await shell(`kubectl get crd,${POLICIES} -o=name`)).toBe('');
  expect(await shell(`kubectl get namespace ${SYSTEM} -o=jsonpath={.status.phase}`)).toBe(
    'Terminating',
  );
});
