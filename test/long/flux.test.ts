// Which changes of a cluster survive Flux's apply, on a real API server without an operator.
import { afterAll, beforeAll, beforeEach, expect } from '@jest/globals';
import { dirname } from 'node:path';
import { ATOMIC_CLUSTER } from '../../operator/api/atomic-cluster.ts';
import { changeCommand } from '../../operator/api/field-manager.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { BareApiServer, findKubectl } from '../cluster/support/bare-api-server.ts';
import { fluxApply } from '../languages/programs.ts';
import { requires } from '../support/requires.ts';

const CLUSTER = { name: 'counters', namespace: 'default' };

const it = requires('go');

let server: BareApiServer;
let kubectl: string;

/** Runs a kubectl command as a shell would, and returns all of its output. */
function shell(command: string): Promise<string> {
  const line = command
    .replace(/^kubectl atomic/, `'${process.execPath}' operator/plugin/main.ts`)
    .replace(/^kubectl/, `'${kubectl}'`);
  // The plugin runs kubectl.
  const PATH = `${dirname(kubectl)}:${process.env['PATH'] ?? ''}`;
  return run('sh', ['-c', `${line} 2>&1`], { env: { ...server.environment, PATH } });
}

/** Applies the manifest, and returns the resulting object. */
async function sync(spec: object = { allowAnonymous: true }) {
  const manifest = {
    apiVersion: 'atomicraft.dev/v1alpha1',
    kind: 'AtomicCluster',
    metadata: CLUSTER,
    spec,
  };
  await run(await fluxApply(), [], { env: server.environment, input: JSON.stringify(manifest) });
  return server.connect().get(ATOMIC_CLUSTER, CLUSTER);
}

beforeAll(async () => {
  kubectl = await findKubectl();
  server = await BareApiServer.start({ controllers: false });
});

beforeEach(async () => {
  await shell('kubectl delete ac --all');
  await sync();
});

afterAll(() => server[Symbol.asyncDispose]());

it('Flux keeps a suggested annotation, and removes a plain one', async () => {
  await shell('kubectl annotate ac/counters plain=1');
  await shell(`${changeCommand('annotate', CLUSTER)} suggested=1`);
  expect((await sync())?.metadata.annotations).toEqual({ suggested: '1' });
});

it('Flux keeps a pause, a hibernation, a size and a suggested patch, also when the manifest changes', async () => {
  const warnings = (await shell('kubectl atomic pause counters')).match(/warning:.*/g);
  expect(warnings).toEqual([expect.stringContaining('no operator pod is ready')]);
  await shell('kubectl atomic hibernate counters');
  await shell('kubectl scale ac/counters --replicas=5');
  await shell(
    `${changeCommand('patch', CLUSTER)} --type=merge -p 'spec: {bootstrap: {ignoreBackupsFor: a-uid}}'`,
  );
  const spec = {
    paused: true,
    hibernate: true,
    replicas: 5,
    bootstrap: { ignoreBackupsFor: 'a-uid' },
  };
  expect(await sync()).toMatchObject({ spec });
  expect(await sync({ allowAnonymous: false })).toMatchObject({ spec });
});

it('the plugin warns that Flux resets a field of the manifest', async () => {
  const spec = { paused: false };
  await sync(spec);
  expect(await shell('kubectl atomic pause counters')).toContain(
    'warning: the manifest that kustomize-controller applies sets spec.paused',
  );
  expect(await sync(spec)).toMatchObject({ spec });
});
