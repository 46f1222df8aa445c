// Tests the Helm procedures of docs/guides/upgrades.md and docs/guides/gitops.md on a real
// API server. No pods run here.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { SCHEMA } from '../../operator/api/definitions/schema-revision.ts';
import { systemClock } from '../../operator/controller/clock.ts';
import { SchemaCheck } from '../../operator/schema-check.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { findPrograms } from '../../scripts/local-kubernetes/programs.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { recordingLogger } from '../support/kubernetes/recording-logger.ts';
import { extract } from '../../scripts/commit-sources.ts';
import { LATEST_RELEASE } from '../support/releases/releases.ts';
import { BareApiServer } from '../cluster/support/bare-api-server.ts';
import { CLUSTER_CHART, OPERATOR_CHART } from '../cluster/support/helm.ts';

const MINUTES = 60_000;
const CRDS = [
  'crd/atomicclusters.atomicraft.dev',
  'crd/atomicclusterrecoveries.atomicraft.dev',
  'crd/atomicbackups.atomicraft.dev',
];
const NEW_VERSION = '--set=version=v2';

let server: BareApiServer;
let programs: string;
let folder: string;

beforeAll(async () => {
  programs = await findPrograms(['helm', 'kubectl'], console.log);
  folder = mkdtempSync(join(tmpdir(), 'helm-releases-'));
  server = await BareApiServer.start({ controllers: false });
}, 20 * MINUTES);

afterAll(async () => {
  rmSync(folder, { recursive: true, force: true });
  await server[Symbol.asyncDispose]();
});

async function command(name: string, args: readonly string[], input = ''): Promise<string> {
  const env = { KUBECONFIG: server.kubeconfigPath, KUBECACHEDIR: join(folder, 'cache') };
  return (await run(join(programs, name), args, { env, input })).trim();
}

const helm = (...args: readonly string[]) => command('helm', args);
const kubectl = (...args: readonly string[]) => command('kubectl', args);

const install = (name: string, ...flags: readonly string[]) =>
  helm('install', name, CLUSTER_CHART, ...flags);
const upgrade = (name: string, ...flags: readonly string[]) =>
  helm('upgrade', name, CLUSTER_CHART, ...flags);
const scale = (name: string, replicas: number) =>
  kubectl('scale', `ac/${name}`, `--replicas=${String(replicas)}`);

async function specOf(name: string): Promise<unknown> {
  return JSON.parse(await kubectl('get', 'ac', name, '-o=jsonpath={.spec}'));
}

describe('a cluster that was scaled with kubectl', () => {
  it.each([
    ['unset', []],
    ['three', ['--set=replicas=3']],
  ])('keeps its size through upgrades and rollbacks if replicas is %s', async (name, values) => {
    await install(name, '--set=version=v1', ...values);
    await scale(name, 5);
    await upgrade(name, '--reuse-values', NEW_VERSION);
    expect(await specOf(name)).toMatchObject({ replicas: 5, version: 'v2' });
    await scale(name, 7);
    await helm('rollback', name, '1');
    expect(await specOf(name)).toMatchObject({ replicas: 7, version: 'v1' });
    await helm('rollback', name, '2');
    expect(await specOf(name)).toMatchObject({ replicas: 7, version: 'v2' });
  });

  it.each(['true', 'false'])('keeps its size in upgrades with --server-side=%s', async (mode) => {
    const name = `server-side-${mode}`;
    await install(name, '--set=replicas=5', `--server-side=${mode}`);
    await scale(name, 7);
    expect(await upgrade(name, '--set=replicas=5')).toContain('keeps its 7 replicas');
    await upgrade(name, NEW_VERSION);
    expect(await specOf(name)).toMatchObject({ replicas: 7, version: 'v2' });
  });

  it('is resized when the value is first set', async () => {
    await install('first');
    await scale('first', 5);
    await upgrade('first', '--set=replicas=3');
    expect(await specOf('first')).toMatchObject({ replicas: 3 });
  });

  it('is resized with --force-conflicts if Helm has set another size before', async () => {
    await install('resized', '--set=replicas=7');
    await scale('resized', 5);
    await expect(upgrade('resized', '--set=replicas=3')).rejects.toThrow('conflict');
    expect(await specOf('resized')).toMatchObject({ replicas: 5 });
    await upgrade('resized', '--set=replicas=3', '--force-conflicts');
    expect(await specOf('resized')).toMatchObject({ replicas: 3 });
  });

  it('returns to a revision of another size with or without that size', async () => {
    await install('back', '--set=replicas=5,version=v1');
    await scale('back', 7);
    await upgrade('back', '--reuse-values', NEW_VERSION);
    await expect(helm('rollback', 'back', '1')).rejects.toThrow('conflict');
    const values = await helm('get', 'values', 'back', '--revision=1', '-o=yaml');
    await command('helm', ['upgrade', 'back', CLUSTER_CHART, '-f', '-'], values);
    expect(await specOf('back')).toMatchObject({ replicas: 7, version: 'v1' });
    await helm('rollback', 'back', '1', '--force-conflicts');
    expect(await specOf('back')).toMatchObject({ replicas: 5, version: 'v1' });
  });
});

describe('a cluster that only Helm scales', () => {
  it('follows the value through upgrades and rollbacks, and keeps its size without it', async () => {
    await install('managed', '--set=replicas=3');
    expect(await upgrade('managed', '--set=replicas=5')).not.toContain('outside Helm');
    await upgrade('managed', NEW_VERSION);
    expect(await specOf('managed')).toMatchObject({ replicas: 5, version: 'v2' });
    await helm('rollback', 'managed', '1');
    expect(await specOf('managed')).toMatchObject({ replicas: 3 });
  });
});

describe('a field that kubectl changed', () => {
  const patch = (name: string, spec: object) =>
    kubectl('patch', 'ac', name, '--type=merge', '-p', JSON.stringify({ spec }));

  it('is kept if the values omit it', async () => {
    await install('switched');
    await patch('switched', { paused: true, hibernate: true });
    await upgrade('switched', NEW_VERSION);
    await helm('rollback', 'switched', '1');
    expect(await specOf('switched')).toMatchObject({ paused: true, hibernate: true });
  });

  it('is overwritten only with --force-conflicts, which keeps the size', async () => {
    await install('edited', '--set=hibernate=false,replicas=5');
    await patch('edited', { hibernate: true, replicas: 7 });
    await expect(upgrade('edited', '--reuse-values')).rejects.toThrow('.spec.hibernate');
    await upgrade('edited', '--reuse-values', '--force-conflicts');
    expect(await specOf('edited')).toMatchObject({ hibernate: false, replicas: 7 });
  });
});

describe('validation', () => {
  async function validate(value: string): Promise<string> {
    const manifests = await helm('template', 'checked', CLUSTER_CHART, '--skip-tests', value);
    const flags = ['--server-side', '--force-conflicts', '--field-manager=helm'];
    return command('kubectl', ['apply', ...flags, '--dry-run=server', '-f', '-'], manifests);
  }

  beforeAll(() => install('checked', '--set=storage.size=2Gi'));

  it.each([
    ['--set=storage.size=2Gi,storage.accessMode=ReadWriteOncePod', 'accessMode is immutable'],
    ['--set=storage.size=2Gi,raft.electionTimeout=5ms', 'between 100ms and 1m'],
  ])('with kubectl rejects %s, which the dry run of Helm accepts', async (value, message) => {
    await upgrade('checked', value, '--dry-run=server');
    await expect(validate(value)).rejects.toThrow(message);
  });

  it('with kubectl accepts a valid change without applying it', async () => {
    await validate('--set=storage.size=3Gi');
    expect(await specOf('checked')).toMatchObject({ storage: { size: '2Gi' } });
  });
});

describe(`an upgrade from ${LATEST_RELEASE.version}`, () => {
  const operator = [
    '--set=image.repository=registry.example/atomicraft,crds.enabled=false,replicas=2',
    '--set=monitoring.dashboards=true',
  ];

  beforeAll(async () => {
    mkdirSync(join(folder, 'released'));
    await extract(LATEST_RELEASE.commit, ['helm'], join(folder, 'released'));
  });

  async function objectsOf(release: string): Promise<string[]> {
    const columns = '-o=custom-columns=:kind,:metadata.name,:metadata.uid,:spec.selector';
    const manifest = await helm('get', 'manifest', release);
    const table = await command('kubectl', ['get', '-f', '-', columns], manifest);
    return table.replaceAll(/ +/g, ' ').split('\n');
  }

  it.each([
    [OPERATOR_CHART, operator],
    [CLUSTER_CHART, []],
    [CLUSTER_CHART, ['--set=nameOverride=numbers']],
  ])(
    'keeps the objects and selectors of %s with %j',
    async (chart, values) => {
      await using cleanup = new AsyncDisposableStack();
      await helm('install', 'old', join(folder, 'released/helm', basename(chart)), ...values);
      cleanup.defer(async () => {
        await helm('uninstall', 'old');
      });
      // The objects that showed the image's name to all users must go.
      const before = (await objectsOf('old')).filter((one) => !one.includes('atomicraft-image'));
      for (const mode of ['--reuse-values', '--reset-then-reuse-values']) {
        await helm('upgrade', 'old', chart, mode, '--set=commonLabels.team=storage');
        expect(await objectsOf('old')).toEqual(expect.arrayContaining(before));
        const bindings = await kubectl('get', 'rolebindings', '-n', 'kube-public', '-o=name');
        expect(bindings).not.toContain('atomicraft');
      }
    },
    2 * MINUTES,
  );
});

// These tests run in order, and last, because they replace the CRDs.
describe('the CRDs', () => {
  const KEEP_CRDS = '--set=crds.enabled=false';
  const IMAGE = '--set=image.repository=registry.example/atomicraft';
  let newerChart: string;

  const hasNewField = async (): Promise<boolean> =>
    (await kubectl('get', ...CRDS, '-o=json')).includes('"newField"');

  beforeAll(() => {
    newerChart = join(folder, 'newer');
    cpSync(OPERATOR_CHART, newerChart, { recursive: true });
    const edit = (file: string, pattern: RegExp, replacement: string): void => {
      const path = join(newerChart, file);
      writeFileSync(path, readFileSync(path, 'utf8').replace(pattern, replacement));
    };
    // The version of the chart stays the same, as it does between commits.
    const revision = /(?<=Schema revision |rejectCrdDowngrade" )\d+/g;
    edit('templates/crd.yaml', revision, String(SCHEMA.revision + 1));
    edit('templates/crd.yaml', /^( +)paused:$/m, '$1newField: { type: string }\n$&');
  });

  it('keep the operator from starting while one is older than its own', async () => {
    const path = '/spec/versions/0/schema/openAPIV3Schema/title';
    const setRevision = (revision: number): Promise<string> => {
      const patch = [{ op: 'replace', path, value: `Schema revision ${String(revision)}` }];
      const crd = 'crd/atomicbackups.atomicraft.dev';
      return kubectl('patch', crd, '--type=json', '-p', JSON.stringify(patch));
    };
    const older = SCHEMA.revision - 1;
    await setRevision(older);
    await eventually('the older schema is published', async () => {
      const document = await kubectl('get', '--raw=/openapi/v3/apis/atomicraft.dev/v1alpha1');
      return document.includes(`"Schema revision ${String(older)}"`);
    });
    const api = server.connect();
    const check = new SchemaCheck({ api, clock: systemClock, logger: recordingLogger() });
    const stop = new AbortController();
    await using resources = new AsyncDisposableStack();
    const running = check.run(stop.signal);
    resources.defer(() => {
      stop.abort();
      return running;
    });
    const problem = `the CRD of AtomicBackup has schema revision ${String(older)}`;
    await eventually('the check fails', () =>
      Promise.resolve(check.problem()?.startsWith(problem) === true),
    );
    await setRevision(SCHEMA.revision);
    await check.synced;
    expect(check.problem()).toBeUndefined();
  });

  it('are adopted from another tool only with --take-ownership', async () => {
    const args = ['install', 'operator', OPERATOR_CHART, IMAGE];
    await expect(helm(...args)).rejects.toThrow('invalid ownership metadata');
    await helm(...args, '--take-ownership', '--force-conflicts');
  });

  it('are updated by an upgrade', async () => {
    // The previous owner still shares the fields that the adoption did not change.
    await helm('upgrade', 'operator', newerChart, IMAGE, '--force-conflicts');
    expect(await hasNewField()).toBe(true);
  });

  it('are not replaced by older ones with kubectl or in a rollback', async () => {
    const denied = 'the installed CRD has a higher schema revision';
    const current = readFileSync('deploy/crd.yaml', 'utf8');
    const apply = (manifests: string, ...flags: readonly string[]) =>
      command(
        'kubectl',
        ['apply', '--server-side', '--force-conflicts', ...flags, '-f', '-'],
        manifests,
      );
    await eventually('the policy is enforced', () =>
      apply(current, '--dry-run=server').then(
        () => false,
        () => true,
      ),
    );
    const withoutRevision = current.replaceAll(/^ +title: Schema revision \d+\n/gm, '');
    await expect(apply(current)).rejects.toThrow(denied);
    await expect(apply(withoutRevision)).rejects.toThrow(denied);
    await expect(helm('rollback', 'operator', '1')).rejects.toThrow(denied);
    expect(await hasNewField()).toBe(true);
  });

  it('are not changed by a second release', async () => {
    await expect(helm('install', 'second', newerChart, IMAGE)).rejects.toThrow(
      'ownership metadata',
    );
    await expect(helm('install', 'second', OPERATOR_CHART, IMAGE)).rejects.toThrow('are newer');
    const values = '--set=watchNamespace=default,aggregateRoles=false,guardPolicies.enabled=false';
    await helm('install', 'second', OPERATOR_CHART, IMAGE, KEEP_CRDS, values);
    expect(await hasNewField()).toBe(true);
  });

  it('are kept in a downgrade', async () => {
    await expect(helm('upgrade', 'operator', OPERATOR_CHART, IMAGE)).rejects.toThrow('are newer');
    await helm('upgrade', 'operator', OPERATOR_CHART, IMAGE, KEEP_CRDS);
    expect(await hasNewField()).toBe(true);
    await helm('upgrade', 'operator', newerChart, IMAGE, '--set=crds.enabled=true');
  });

  it('outlive the release, and only a chart that is not older adopts them again', async () => {
    await install('survivor');
    await helm('uninstall', 'operator');
    await expect(helm('install', 'operator', OPERATOR_CHART, IMAGE)).rejects.toThrow('are newer');
    await helm('install', 'operator', newerChart, IMAGE);
    expect(await specOf('survivor')).toMatchObject({ replicas: 3 });
  });
});
