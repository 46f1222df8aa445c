// Pushes the charts to a local registry with the release workflow's commands, and installs them with
// the commands of the published documents. No pods run here, and nothing is signed.
import { expect, it } from '@jest/globals';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { packageVersion } from '../../common/process/version.ts';
import { temporaryFolder } from '../../scripts/deploy/temporary-folder.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { findPrograms } from '../../scripts/local-kubernetes/programs.ts';
import { BareApiServer } from '../cluster/support/bare-api-server.ts';
import { startLocalRegistry } from '../cluster/support/local-registry.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { leasePort } from '../support/network/port-lease.ts';
import { FORK, writePublishedCheckout } from '../support/releases/published-checkout.ts';
import { bashArgumentsOf } from '../support/releases/workflows.ts';

const REGISTRY = 'ghcr.io/some-team';
const STAND_INS = `
  helm() { command helm "$@" --plain-http; }
  cosign() { echo "cosign $*"; }`;

it('installs the operator and a cluster from the registry to which the workflow pushes', async () => {
  const programs = await findPrograms(['helm', 'kubectl'], console.log);
  using folder = temporaryFolder();
  const address = `127.0.0.1:${String(leasePort())}`;
  await using resources = new AsyncDisposableStack();
  resources.use(await startLocalRegistry(address, folder.path, 0));
  const server = resources.use(await BareApiServer.start({ controllers: false }));
  const cwd = join(folder.path, 'checkout');
  const env = {
    ...FORK,
    ...server.environment,
    PATH: `${programs}:${process.env['PATH'] ?? ''}`,
    REGISTRY: `${address}/some-team`,
    BASH_ENV: join(folder.path, 'stand-ins.sh'),
  };
  const shell = (script: string) => run('bash', ['-e', '-c', script], { cwd, env });
  writeFileSync(env.BASH_ENV, STAND_INS);

  await writePublishedCheckout(cwd);
  mkdirSync(join(cwd, 'dist/release'), { recursive: true });
  await run('scripts/pack-charts.sh', [`${REGISTRY}/atomicraft`, 'dist/release'], {
    cwd,
    env: { PATH: env.PATH },
  });
  const log = await run('bash', bashArgumentsOf('push', 'Push and sign the charts'), { cwd, env });
  expect(log.match(/^cosign sign .*\/charts\/atomic-\w+@sha256:\w{64}$/gm)).toHaveLength(2);

  // Helm does not adopt the CRDs with which this API server starts.
  await shell('kubectl delete crd --all');
  const commands = codeBlock(`oci://${REGISTRY}`, join(cwd, 'docs/start/kubernetes.md'));
  const [operator = '', cluster = ''] = commands
    .replaceAll(REGISTRY, env.REGISTRY)
    .replaceAll(' --wait', '')
    .split('\n');
  await shell(operator);
  await shell('kubectl wait --for=condition=Established crd --all --timeout=5m');
  await shell(cluster);

  const images = '-o=jsonpath={.items[*].spec.template.spec.containers[*].image}';
  expect(await shell(`kubectl get deployments -n atomicraft-system '${images}'`)).toBe(
    `${REGISTRY}/atomicraft:${packageVersion()}`,
  );
  expect(await shell('kubectl get atomicclusters -o=name')).toContain('/counters');
  const chart = `oci://$REGISTRY/charts/atomic-operator --version ${packageVersion()}`;
  expect(await shell(`helm show readme ${chart}`)).toContain(`oci://${REGISTRY}/charts`);
  expect(parse(await shell(`helm show chart ${chart}`))).toMatchObject({
    home: `https://github.com/${FORK.GITHUB_REPOSITORY}`,
    annotations: { 'artifacthub.io/operator': 'true' },
  });

  await shell('command helm uninstall atomic-operator -n atomicraft-system');
  const trial = codeBlock('oci://ghcr.io/OWNER').replace('ghcr.io/OWNER', env.REGISTRY);
  expect(await shell(trial.replace(' --wait', ''))).toContain('STATUS: deployed');
});
