// Runs the operator with the permissions and arguments that its chart gives it for a list of
// namespaces, on a real API server. No pods run here.
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { join } from 'node:path';
import { assembleOperator } from '../../operator/atomic-operator.ts';
import { systemClock } from '../../operator/controller/clock.ts';
import { createControllerMetrics } from '../../operator/controller/metrics.ts';
import { parseOperatorFlags } from '../../operator/flags.ts';
import { connectReplica } from '../../operator/observation/group/replicas.ts';
import { GuardCheck } from '../../operator/recovery/guard-check.ts';
import { STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import { run } from '../../scripts/local-kubernetes/command.ts';
import { findPrograms } from '../../scripts/local-kubernetes/programs.ts';
import { eventually } from '../../scripts/local-kubernetes/wait.ts';
import { recordingLogger } from '../support/kubernetes/recording-logger.ts';
import { BareApiServer } from './support/bare-api-server.ts';
import { CLUSTER_CHART, OPERATOR_CHART } from './support/helm.ts';

const MINUTES = 60_000;
const OPERATOR = 'system:serviceaccount:system:manager';
/** The namespace `late` does not exist when the operator is installed. */
const LISTED = ['late', 'one', 'two'];
const UNLISTED = 'other';

const logger = recordingLogger();
const stop = new AbortController();
let server: BareApiServer;
let programs: string;
let operator: ReturnType<typeof assembleOperator>;
let running: Promise<void> | undefined;
let notes: string;

const command = (name: string, ...args: readonly string[]): Promise<string> =>
  run(join(programs, name), args, { env: server.environment });
const kubectl = (...args: readonly string[]) => command('kubectl', ...args);

/** Resolves with the output, or with the error message. */
const attempt = (...args: readonly string[]) => kubectl(...args).catch(String);

function deployOperator(): Promise<string> {
  const values = `image.repository=registry.example/a,crds.enabled=false,watchNamespaces={${LISTED.join()}}`;
  const flags = ['--install', '--namespace=system', '--create-namespace', `--set=${values}`];
  return command('helm', 'upgrade', 'manager', OPERATOR_CHART, ...flags);
}

async function createCluster(namespace: string): Promise<void> {
  await command('helm', 'install', 'counters', CLUSTER_CHART, '-n', namespace);
}

async function hasStatefulSet(namespace: string): Promise<boolean> {
  return (await server.connect().get(STATEFUL_SETS, { namespace, name: 'counters' })) !== undefined;
}

beforeAll(async () => {
  programs = await findPrograms(['helm', 'kubectl'], console.log);
  server = await BareApiServer.start({ authorization: 'RBAC', controllers: false });
  for (const namespace of ['one', 'two', UNLISTED]) {
    await kubectl('create', 'namespace', namespace);
    await createCluster(namespace);
  }
  notes = await deployOperator();
  const path = '-o=jsonpath={.spec.template.spec.containers[0].args[1:]}';
  const args = (await kubectl('get', 'deployment/manager', '-n', 'system', path)).split(' ');
  const flags = parseOperatorFlags([...args, '--lease-namespace=system'], '1.0.0');
  operator = assembleOperator(
    { ...flags, image: { repository: 'registry.example/a', tag: '1.0.0' } },
    {
      api: server.connect(OPERATOR),
      clock: systemClock,
      connect: connectReplica,
      metrics: createControllerMetrics(),
      logger,
    },
  );
  running = operator.manager.run(stop.signal).then(() => operator.recorder.flush());
}, 20 * MINUTES);

afterAll(async () => {
  stop.abort();
  await running;
  await server[Symbol.asyncDispose]();
}, 2 * MINUTES);

describe('an operator with a list of namespaces', () => {
  it(
    'is ready and serves the others while one is missing, and names that one',
    async () => {
      for (const namespace of ['one', 'two']) {
        await eventually(`${namespace} is served`, () => hasStatefulSet(namespace));
      }
      expect(operator.manager.problem()).toBeUndefined();
      expect(notes).toContain('The namespace late is missing');
      const named = logger.lines.filter(({ message }) => message.includes('missing or forbidden'));
      expect(named.map(({ fields }) => fields['namespace'])).toContain('late');
    },
    6 * MINUTES,
  );

  it(
    'serves a namespace that is created later, after a helm upgrade',
    async () => {
      await kubectl('create', 'namespace', 'late');
      await createCluster('late');
      expect(await deployOperator()).toContain('watching namespaces late, one, two.');
      await eventually('late is served', () => hasStatefulSet('late'));
    },
    6 * MINUTES,
  );

  it(
    'has no permissions in other namespaces, and outside them may only read the approval policy',
    async () => {
      const rulesOf = async (user: string): Promise<readonly string[]> => {
        const table = await kubectl('auth', 'can-i', '--list', '-n', UNLISTED, `--as=${user}`);
        return table.split('\n').map((line) => line.replaceAll(/\s+/g, ' '));
      };
      const ofEveryone = await rulesOf('system:serviceaccount:system:nobody');
      expect((await rulesOf(OPERATOR)).filter((rule) => !ofEveryone.includes(rule))).toEqual(
        ['validatingadmissionpolicies', 'validatingadmissionpolicybindings'].map(
          (kind) => `${kind}.admissionregistration.k8s.io [] [atomicraft-recovery-approvals] [get]`,
        ),
      );
      expect(await hasStatefulSet(UNLISTED)).toBe(false);
      const api = server.connect(OPERATOR);
      const guard = new GuardCheck({ api, clock: systemClock, guardedElsewhere: false });
      expect(await guard.problem(0)).toBeUndefined();
    },
    MINUTES,
  );

  it.each(LISTED)(
    'is guarded by the admission policies in %s',
    async (namespace) => {
      const inside = ['-n', namespace];
      await kubectl('create', 'secret', 'generic', 'foreign', ...inside);
      const tried = [...inside, '--dry-run=server'];
      expect(await attempt('delete', 'secret/foreign', ...tried, `--as=${OPERATOR}`)).toContain(
        'only Secrets of the type',
      );
      for (const scale of [
        ['patch', 'sts/counters', '-p={"spec":{"replicas":7}}'],
        ['scale', 'sts/counters', '--replicas=7'],
      ]) {
        expect(await attempt(...scale, ...tried)).toContain('the operator sets the number');
      }
    },
    MINUTES,
  );
});

describe("the cluster chart's test, for a user who is limited to one namespace", () => {
  const release = (verb: string, namespace: string) =>
    command('helm', verb, 'own', CLUSTER_CHART, '-n', namespace, '--kube-as-user=ann');
  const hooksIn = (namespace: string) => command('helm', 'get', 'hooks', 'own', '-n', namespace);

  beforeAll(async () => {
    for (const namespace of ['one', UNLISTED]) {
      const role = ['--clusterrole=cluster-admin', '--user=ann'];
      await kubectl('create', 'rolebinding', 'ann', ...role, '-n', namespace);
    }
  });

  it("has the operator's image in a listed namespace", async () => {
    expect(await release('install', 'one')).toContain('helm test own -n one');
    expect(await hooksIn('one')).toContain('image: "registry.example/a:');
  });

  it('is omitted elsewhere, until an upgrade finds the image that the cluster runs', async () => {
    expect(await release('install', UNLISTED)).toContain('set test.image');
    expect(await hooksIn(UNLISTED)).toBe('');
    const status = JSON.stringify({
      status: { imageRepository: 'mirror.example/a', version: '2' },
    });
    const patch = ['--subresource=status', '--type=merge', '-p', status];
    await kubectl('patch', 'ac/own', '-n', UNLISTED, ...patch);
    expect(await release('upgrade', UNLISTED)).not.toContain('test.image');
    expect(await hooksIn(UNLISTED)).toContain('image: "mirror.example/a:2"');
  });
});
