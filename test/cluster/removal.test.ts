// Removes the operator of deploy/operator.yaml from a real API server. The steps depend on their order.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { BareApiServer, findKubectl } from './support/bare-api-server.ts';
import { stepsOf } from './support/steps.ts';

const MINUTES = 60_000;
const FILE = 'deploy/operator.yaml';
const SYSTEM = 'atomicraft-system';
const DENIED = 'atomicraft.dev/confirm-deletion=true';
const CRDS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const POLICIES = 'validatingadmissionpolicies,validatingadmissionpolicybindings';

const step = stepsOf(it);
let server: BareApiServer;
let program: string;

async function shell(commands: string): Promise<string> {
  const script = `kubectl() { ${program} "$@"; }\n${commands}`;
  return (await run('bash', ['-ec', script], { env: server.environment })).trim();
}

async function install(): Promise<void> {
  await shell(`kubectl apply --server-side --force-conflicts -f ${FILE}`);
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
  [server, program] = await Promise.all([
    BareApiServer.start({ controllers: false }),
    findKubectl(),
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
