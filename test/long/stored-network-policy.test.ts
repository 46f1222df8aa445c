// Version 0.6.0 defaulted spec.networkPolicy.enabled to true. Tests on a real API server which
// updates keep that stored value after the CRD is upgraded. Some drop it, so the operator keeps the
// policy without it, which test/operator/network-policy.test.ts tests.
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { findPrograms } from '../../scripts/local-kubernetes/programs.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { BareApiServer } from '../cluster/support/bare-api-server.ts';
import { CLUSTER_CHART } from '../cluster/support/helm.ts';
import { extract } from '../../scripts/commit-sources.ts';
import { releaseOf } from '../support/releases/releases.ts';

const MINUTES = 60_000;
const CRDS = 'deploy/crd.yaml';

let server: BareApiServer;
let programs: string;
let released: string;

async function command(name: string, args: readonly string[], input = ''): Promise<string> {
  return (await run(join(programs, name), args, { env: server.environment, input })).trim();
}

type Write = (name: string, spec: object) => Promise<string>;

const kubectl =
  (...args: readonly string[]): Write =>
  (name, spec) => {
    const type = { apiVersion: 'atomicraft.dev/v1alpha1', kind: 'AtomicCluster' };
    const manifest = JSON.stringify({ ...type, metadata: { name }, spec });
    return command('kubectl', [...args, '-f', '-'], manifest);
  };

const helm =
  (verb: 'install' | 'upgrade', ...flags: readonly string[]): Write =>
  (name, spec) => {
    const chart = verb === 'install' ? join(released, 'helm/atomic-cluster') : CLUSTER_CHART;
    return command('helm', [verb, name, chart, ...flags, '-f', '-'], JSON.stringify(spec));
  };

const CLIENT_SIDE = kubectl('apply');
const SERVER_SIDE = kubectl('apply', '--server-side');

/** How 0.6.0 created the cluster, how it is updated, and whether it keeps the stored value. */
const CASES: readonly (readonly [string, Write, Write, boolean])[] = [
  ['client-side-apply', CLIENT_SIDE, CLIENT_SIDE, true],
  ['server-side-apply', SERVER_SIDE, SERVER_SIDE, true],
  ['helm-server-side', helm('install'), helm('upgrade'), true],
  ['helm-client-side', helm('install', '--server-side=false'), helm('upgrade'), true],
  ['replace', CLIENT_SIDE, kubectl('replace'), false],
  // The client-side manager owns the defaults, and kubectl hands its fields to the new manager.
  ['switch-to-server-side', CLIENT_SIDE, SERVER_SIDE, false],
  [
    'helm-switch',
    helm('install', '--server-side=false'),
    helm('upgrade', '--server-side=true'),
    false,
  ],
];

const enabledOf = (name: string): Promise<string> =>
  command('kubectl', ['get', 'ac', name, '-o=jsonpath={.spec.networkPolicy.enabled}']);

/** Installs CRDs, and waits until a new cluster gets `enabled` as its default. */
async function installCrds(file: string, enabled: string): Promise<void> {
  await command('kubectl', ['apply', '--server-side', '--force-conflicts', '-f', file]);
  const dryRun = kubectl('create', '--dry-run=server', '-o=jsonpath={.spec.networkPolicy.enabled}');
  await eventually('the CRD is in effect', async () => (await dryRun('new', {})) === enabled);
}

beforeAll(async () => {
  programs = await findPrograms(['helm', 'kubectl'], console.log);
  released = mkdtempSync(join(tmpdir(), 'stored-network-policy-'));
  await extract(releaseOf('0.6.0').commit, [CRDS, 'helm/atomic-cluster'], released);
  server = await BareApiServer.start({ controllers: false });
  await installCrds(join(released, CRDS), 'true');
  for (const [name, create] of CASES) await create(name, {});
  await installCrds(CRDS, '');
}, 20 * MINUTES);

afterAll(async () => {
  rmSync(released, { recursive: true, force: true });
  await server[Symbol.asyncDispose]();
});

it.each(CASES)(
  'keeps or drops the stored value: %s',
  async (name, _, update, isKept) => {
    expect(await enabledOf(name)).toBe('true');
    const values = [];
    for (const spec of [{}, { version: 'v2' }, {}]) {
      await update(name, spec);
      values.push(await enabledOf(name));
    }
    expect(values).toEqual(isKept ? ['true', 'true', 'true'] : ['', '', '']);
  },
  MINUTES,
);
