import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { PRODUCT_IMAGE } from '../../scripts/local-kubernetes/images.ts';
import { STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { read } from './support/api-reads.ts';
import { ClusterUnderTest } from './support/cluster-under-test.ts';
import {
  CLUSTER_CHART,
  helm,
  OPERATOR_CHART,
  runCommands,
  runNotes,
  trimDocuments,
} from './support/helm.ts';
import { deleteCrds } from './support/install.ts';
import { apply, kubectl, restrictedNamespace } from './support/kubectl.ts';
import { parentChart } from './support/parent-chart.ts';
import { RedisClient } from './support/redis-client.ts';

const SYSTEM = 'atomicraft-system';
const NAMESPACE = 'helm-test';
const RELEASE = 'atomic-operator';
const MINUTES = 60_000;
const [REPOSITORY = '', TAG = ''] = PRODUCT_IMAGE.split(/:(?=[^:]*$)/);

const operatorValues = [`--set=image.repository=${REPOSITORY}`, `--set=image.tag=${TAG}`];
const cluster = new ClusterUnderTest(NAMESPACE);
const redis = new RedisClient(cluster);

const canI = async (verb: string, what: string, namespace: string): Promise<string> => {
  const as = `--as=system:serviceaccount:${SYSTEM}:${RELEASE}`;
  const [resource = '', subresource] = what.split('/');
  const about = subresource === undefined ? [] : [`--subresource=${subresource}`];
  // kubectl exits with a non-zero status when the result is "no".
  return kubectl('auth', 'can-i', verb, resource, ...about, '-n', namespace, as).catch(() => 'no');
};

/** Runs the step of the guide's uninstallation that contains `text`. */
function uninstallStep(text: string, namespace = NAMESPACE): Promise<string> {
  return runCommands(codeBlock(text).replaceAll('NAMESPACE', namespace));
}

beforeAll(async () => {
  await apply(restrictedNamespace(SYSTEM), restrictedNamespace(NAMESPACE));
  // Helm does not adopt objects that the release did not install.
  await deleteCrds();
}, 2 * MINUTES);

afterAll(async () => {
  await kubectl('delete', 'namespace', NAMESPACE, SYSTEM, '--ignore-not-found');
  await deleteCrds();
}, 5 * MINUTES);

describe('the charts', () => {
  it.each([OPERATOR_CHART, CLUSTER_CHART])('pass the linter: %s', async (chart) => {
    expect(await helm('lint', '--strict', chart)).toContain('0 chart(s) failed');
  });

  it.each([
    ['a misspelled value', OPERATOR_CHART, '--set=replica=2', 'replica'],
    ['a value of the wrong type', OPERATOR_CHART, '--set=replicas=many', 'replicas'],
    ['an unknown field of the spec', CLUSTER_CHART, '--set=storage.sice=1Gi', 'sice'],
    ['too many members', CLUSTER_CHART, '--set=replicas=11', 'replicas'],
  ])('reject %s', async (_name, chart, value, expected) => {
    await expect(helm('template', 'x', chart, value)).rejects.toThrow(expected);
  });

  it('omit replicas unless it is set, so that kubectl scale works', async () => {
    expect(await helm('template', 'x', CLUSTER_CHART)).not.toContain('replicas');
    expect(await helm('template', 'x', CLUSTER_CHART, '--set=replicas=5')).toContain('replicas: 5');
  });

  it('match the plain manifests', async () => {
    const args = [
      '-n',
      SYSTEM,
      '--skip-tests',
      '--set=image.repository=registry.invalid/atomicraft',
    ];
    const rendered = await helm('template', RELEASE, OPERATOR_CHART, ...args);
    const manifests = readFileSync(resolve(OPERATOR_CHART, '../../deploy/operator.yaml'), 'utf8');
    // The file starts with a comment and the Namespace, which the chart does not render.
    const fromChart = manifests.slice(manifests.indexOf('---\n'));
    expect(trimDocuments(fromChart)).toBe(trimDocuments(rendered));
  });

  it('grant no cluster-wide permissions to an operator that watches one namespace', async () => {
    const rendered = await helm(
      'template',
      'x',
      OPERATOR_CHART,
      ...operatorValues,
      '--set=watchNamespace=one,guardPolicies.enabled=false',
    );
    expect(rendered).not.toContain('persistentvolumes]');
    expect(rendered).not.toContain('kind: ClusterRoleBinding');
  });
});

describe('Helm', () => {
  it(
    'installs the operator, and the commands of its notes work',
    async () => {
      await helm('install', RELEASE, OPERATOR_CHART, '-n', SYSTEM, ...operatorValues, '--wait');
      try {
        expect(await runNotes(RELEASE, SYSTEM)).toMatch(
          /Phase:\s+Succeeded[^]*\n1\n.*counters scaled$/,
        );
        await uninstallStep('kubectl delete ac counters', 'default');
      } finally {
        await kubectl('delete', '-n', 'default', 'ac/counters', '--ignore-not-found');
        const claims = ['pvc', '--selector=atomicraft.dev/cluster=counters'];
        await kubectl('delete', '-n', 'default', ...claims, '--wait=false');
      }
    },
    5 * MINUTES,
  );

  it(
    'grants the operator only the permissions that it needs',
    async () => {
      const table: readonly (readonly [string, string, string])[] = [
        ['list', 'pods', 'yes'],
        ['create', 'statefulsets.apps', 'yes'],
        ['create', 'secrets', 'yes'],
        ['list', 'secrets', 'no'],
        ['watch', 'secrets', 'no'],
        ['update', 'secrets', 'no'],
        // guard-policies.test.ts checks that these reach only the operator's own Secrets.
        ['patch', 'secrets', 'yes'],
        ['delete', 'secrets', 'yes'],
        // Needed for dry runs of pod templates.
        ['create', 'pods', 'yes'],
        ['create', 'pods/exec', 'no'],
        ['delete', 'statefulsets.apps', 'yes'],
        ['patch', 'atomicclusters.atomicraft.dev', 'no'],
        ['create', 'atomicclusterrecoveries.atomicraft.dev', 'yes'],
        ['patch', 'atomicclusterrecoveries.atomicraft.dev/status', 'yes'],
        ['patch', 'atomicclusterrecoveries.atomicraft.dev', 'no'],
        ['approve', 'atomicclusterrecoveries.atomicraft.dev', 'no'],
        ['create', 'atomicbackups.atomicraft.dev', 'yes'],
        // Needed for spec.commonMetadata. The CRD keeps the spec immutable.
        ['patch', 'atomicbackups.atomicraft.dev', 'yes'],
        ['create', 'jobs.batch', 'yes'],
        ['get', 'jobs.batch', 'yes'],
        ['get', 'pods/log', 'no'],
        ['delete', 'nodes', 'no'],
        ['create', 'clusterroles.rbac.authorization.k8s.io', 'no'],
      ];
      const results = await Promise.all(
        table.map(async ([verb, resource]) => [
          verb,
          resource,
          await canI(verb, resource, NAMESPACE),
        ]),
      );
      expect(results).toEqual(table);
    },
    2 * MINUTES,
  );

  it(
    'installs a cluster, and the commands of its notes work',
    async () => {
      const image = `--set=test.image=${PRODUCT_IMAGE}`;
      await helm('install', 'counters', CLUSTER_CHART, '-n', NAMESPACE, image);
      const [output] = await Promise.all([
        runNotes('counters', NAMESPACE),
        cluster.ready(3).then(() => redis.start()),
      ]);
      expect(output).toMatch(/\n1\n[^]*Phase:\s+Succeeded[^]*\nurl:/);
      expect(await cluster.status()).toMatchObject({ tlsMode: 'Require' });
    },
    5 * MINUTES,
  );

  it('installs a cluster that needs only the url, and rejects a pod without credentials', async () => {
    const url = await cluster.credential('default', 'url');
    expect(await redis.atomic('get', '7', `--url=${url}`)).toBe('0');
    const anonymous = `--url=${url.replace(/\/\/.*@/, '//')}`;
    await expect(redis.atomic('get', '7', anonymous)).rejects.toThrow('authentication required');
    const host = `counters.${NAMESPACE}.svc`;
    expect((await redis.errorsWith(`rediss://${host}:6379`)).join()).toContain('NOAUTH');
  });

  it(
    'upgrades a cluster that was scaled with kubectl',
    async () => {
      await cluster.scale(5);
      await cluster.ready(5);
      const change = '--set=raft.snapshotInterval=10s';
      await helm('upgrade', 'counters', CLUSTER_CHART, '-n', NAMESPACE, change);
      await cluster.eventually('the rolling update starts', async () => {
        return (await cluster.condition('Ready')) === 'False/Rolling';
      });
      await cluster.ready(5);
    },
    10 * MINUTES,
  );

  it(
    // The two share a test, because both mostly wait.
    'upgrades the operator during a password rotation, without a restart or an error in a client',
    async () => {
      const members = '--selector=atomicraft.dev/cluster=counters';
      const pods = (): Promise<string> =>
        cluster.kubectl('get', 'pods', members, '-o=jsonpath={.items[*].metadata.uid}');
      const [before, oldUrl] = await Promise.all([pods(), cluster.credential('default', 'url')]);
      const values = [...operatorValues, '--set=workers=4'];
      await redis.whileCounting(async () => {
        const upgrade = helm('upgrade', RELEASE, OPERATOR_CHART, '-n', SYSTEM, ...values, '--wait');
        await Promise.all([upgrade, redis.rotatePassword()]);
      });
      expect(await pods()).toBe(before);
      await cluster.scale(3);
      await cluster.ready(3);
      const after = (await pods()).split(' ');
      expect(after.every((uid) => before.includes(uid))).toBe(true);
      // Last, because a wrong password delays the logins from the same pod.
      await expect(redis.atomic('get', '7', `--url=${oldUrl}`)).rejects.toThrow(
        'password is wrong',
      );
    },
    10 * MINUTES,
  );

  it(
    'uninstalls the operator and leaves the CRD and running clusters in place',
    async () => {
      await uninstallStep('helm uninstall');
      await cluster.eventually('the operator has stopped', async () => {
        return (await kubectl('get', 'pods', '-n', SYSTEM, '-o=name')) === '';
      });
      await expect(kubectl('delete', 'crd', 'atomicclusters.atomicraft.dev')).rejects.toThrow(
        'confirm-deletion=true',
      );
      const value = await cluster.valueOf('9007199254740991');
      expect(value).toBe('2');
      await helm('uninstall', 'counters', '-n', NAMESPACE);
      await cluster.eventually('the StatefulSet is deleted', async () => {
        return (await read(STATEFUL_SETS, 'counters', NAMESPACE)) === undefined;
      });
      const claims = await cluster.kubectl('get', 'pvc', '-o=name');
      expect(claims.split('\n').length).toBeGreaterThanOrEqual(3);
    },
    5 * MINUTES,
  );

  it(
    "leaves nothing behind after the guide's other steps",
    async () => {
      await uninstallStep('kubectl delete pvc -n NAMESPACE');
      await uninstallStep('kubectl delete crd');
      await cluster.eventually("the guide's check finds nothing", async () => {
        return !(await uninstallStep('kubectl get all')).includes(NAMESPACE);
      });
      const kinds = [
        'crd,validatingadmissionpolicies,validatingadmissionpolicybindings',
        'clusterroles,clusterrolebindings',
      ];
      const names = await kubectl('get', kinds.join(), '-o=name');
      expect(names).not.toContain('atomicraft');
    },
    5 * MINUTES,
  );

  it(
    'installs both charts as renamed dependencies of one parent',
    async () => {
      using parent = parentChart(
        { operator: OPERATOR_CHART, counters: CLUSTER_CHART },
        {
          global: { commonLabels: { team: 'shop' } },
          operator: {
            fullnameOverride: 'manager',
            serviceAccount: { name: 'robot' },
            image: { repository: REPOSITORY, tag: TAG },
          },
          counters: { fullnameOverride: 'numbers', replicas: 1, test: { image: PRODUCT_IMAGE } },
        },
      );
      const release = ['shop', parent.path, '-n', NAMESPACE];
      await deleteCrds();
      await expect(helm('install', ...release)).rejects.toThrow('dependency counters disabled');
      try {
        await helm('install', ...release, '--set=counters.enabled=false');
        // As `npm run deploy` waits.
        const selector = '--selector=app.kubernetes.io/instance=shop';
        expect(await cluster.kubectl('rollout', 'status', 'deployment', selector)).toContain(
          '"manager" successfully',
        );
        await helm('upgrade', ...release, '--set=counters.enabled=true', '--wait');
        const output = await helm('test', 'shop', '-n', NAMESPACE);
        expect(output.match(/Phase:\s+Succeeded/g)).toHaveLength(2);

        const asOperator = `--as=system:serviceaccount:${NAMESPACE}:robot`;
        const resize = ['patch', 'sts/numbers', '-p={"spec":{"replicas":2}}', '--dry-run=server'];
        await expect(cluster.kubectl(...resize)).rejects.toThrow('the operator sets the number');
        await cluster.kubectl(...resize, asOperator);
        await cluster.kubectl('create', 'secret', 'generic', 'foreign');
        await expect(cluster.kubectl('delete', 'secret/foreign', asOperator)).rejects.toThrow(
          'only Secrets of the type',
        );
      } finally {
        await helm('uninstall', 'shop', '-n', NAMESPACE, '--ignore-not-found');
      }
    },
    5 * MINUTES,
  );
});
