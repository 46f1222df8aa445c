import { describe, expect, it } from '@jest/globals';
import { ApiError } from '../../operator/controller/api-error.ts';
import { NETWORK_POLICIES, PODS, SERVICES } from '../../operator/resources/resource-types.ts';
import { RestoreRun } from '../support/operator/restore-run.ts';

const CLUSTER = { namespace: 'demo', name: 'c0' };
const location = { s3: { url: 's3://backups/counters', secretName: 's3' } };

function failPolicies({ kubernetes }: RestoreRun, code: number): void {
  kubernetes.beforeRequest = ({ verb, type }) =>
    type.kind === NETWORK_POLICIES.kind && ['create', 'apply', 'patch'].includes(verb)
      ? new ApiError('the policy is not accepted', { code, reason: 'Failure' })
      : undefined;
}

it.each([
  [{}, false],
  [{ allowedSources: [] }, true],
  [{ enabled: true }, true],
  [{ enabled: false }, false],
])('with networkPolicy %j, the existence of a policy is %s', async (networkPolicy, exists) => {
  await using run = new RestoreRun();
  run.kubernetes.applyClusters(1, { replicas: 1, networkPolicy });
  await run.untilReady();
  expect(run.kubernetes.api.peekAll(NETWORK_POLICIES)).toHaveLength(exists ? 1 : 0);
});

it('follows allowedSources, keeps an open policy until it is disabled, and restarts no member', async () => {
  await using run = new RestoreRun();
  const { kubernetes } = run;
  const podUids = () => kubernetes.api.peekAll(PODS).map(({ metadata }) => metadata.uid);
  kubernetes.applyClusters(1, {});
  await run.untilReady();
  const before = podUids();
  for (const [networkPolicy, policies] of [
    [{ enabled: true }, 1],
    [{}, 1],
    [{ enabled: false }, 0],
    [{}, 0],
    [{ enabled: true }, 1],
    [{ allowedSources: [] }, 1],
    [{}, 0],
  ] as [object, number][]) {
    kubernetes.applyClusters(1, { networkPolicy });
    for (let second = 0; second < 30; second++) await run.step();
    expect(kubernetes.api.peekAll(NETWORK_POLICIES)).toHaveLength(policies);
    expect(podUids()).toEqual(before);
  }
  expect(kubernetes.events('OpenNetworkPolicy')).not.toEqual([]);
});

it('opens the Redis port in a policy that it keeps without enabled', async () => {
  await using run = new RestoreRun();
  const { kubernetes } = run;
  const policy = () => JSON.stringify(kubernetes.api.peek(NETWORK_POLICIES, CLUSTER));
  kubernetes.applyClusters(1, { networkPolicy: { enabled: true }, resp: { enabled: false } });
  await run.untilReady();
  expect(policy()).not.toContain('"port":6379');
  kubernetes.applyClusters(1, { resp: { enabled: true } });
  for (let second = 0; second < 30; second++) await run.step();
  expect(policy()).toContain('"port":6379');
});

describe('in a namespace that denies all ingress', () => {
  const REMEDY = 'spec.networkPolicy.allowedSources';

  function denyIngress({ kubernetes }: RestoreRun): void {
    kubernetes.members.refusalOf = () =>
      kubernetes.api.peek(NETWORK_POLICIES, CLUSTER) ? undefined : new Error('timed out');
  }

  it('a new cluster names allowedSources before it stalls, and starts with it', async () => {
    await using run = new RestoreRun();
    const { kubernetes } = run;
    denyIngress(run);
    kubernetes.applyClusters(1, {});
    for (let second = 0; second < 20; second++) await run.step();
    expect(kubernetes.condition('Ready')).toMatchObject({
      reason: 'Creating',
      message: expect.stringContaining(REMEDY),
    });
    expect(kubernetes.condition('Stalled')?.status).toBe('False');
    kubernetes.applyClusters(1, { networkPolicy: { allowedSources: [] } });
    await run.untilReady();
  });

  it.each([
    ['MembersUnreachable', true],
    ['QuorumLost', false],
  ])('a cluster that loses its policy names allowedSources with %s', async (reason, isReady) => {
    await using run = new RestoreRun();
    const { kubernetes } = run;
    denyIngress(run);
    kubernetes.applyClusters(1, { networkPolicy: { allowedSources: [] } });
    await run.untilReady();
    kubernetes.applyClusters(1, {});
    kubernetes.fixReadiness(isReady, 'c0-0', 'c0-1', 'c0-2');
    for (let second = 0; second < 20; second++) await run.step();
    expect(kubernetes.condition('Ready')?.message).toContain(REMEDY);
    await run.clock.advance(600_000);
    expect(kubernetes.condition('Stalled')).toMatchObject({
      reason,
      message: expect.stringContaining(REMEDY),
    });
  });

  it('a silent cluster that has a policy does not ask for allowedSources', async () => {
    await using run = new RestoreRun();
    const { kubernetes } = run;
    kubernetes.members.refusalOf = () => new Error('timed out');
    kubernetes.applyClusters(1, { networkPolicy: { allowedSources: [] } });
    for (let second = 0; second < 20; second++) await run.step();
    expect(kubernetes.condition('Ready')?.message).toMatch(
      /it is not responding yet; c0-0: its pod is not ready$/,
    );
  });
});

it('writes every CIDR in its canonical form, and warns once', async () => {
  await using run = new RestoreRun();
  const { kubernetes } = run;
  kubernetes.applyClusters(1, {
    networkPolicy: {
      allowedSources: [{ ipBlock: { cidr: '10.0.0.5/24', except: ['10.0.0.17/28'] } }],
      metricsSources: [{ ipBlock: { cidr: 'FD00::1/64' } }],
    },
    service: {
      type: 'LoadBalancer',
      loadBalancerSourceRanges: ['10.1.0.5/16'],
      annotations: {
        'service.beta.kubernetes.io/load-balancer-source-ranges': '10.2.0.5/16, 10.3.0.5/16',
      },
    },
  });
  await run.untilReady();
  const written = [NETWORK_POLICIES, SERVICES].map((type) => kubernetes.api.peek(type, CLUSTER));
  expect(
    JSON.stringify(written)
      .match(/[\w.:]+\/\d+/g)
      ?.sort(),
  ).toEqual([
    '10.0.0.0/24',
    '10.0.0.16/28',
    '10.1.0.0/16',
    '10.2.0.0/16',
    '10.3.0.0/16',
    'fd00::/64',
  ]);
  expect(kubernetes.events('CIDRNormalized')).toMatchObject([
    { type: 'Warning', note: expect.stringContaining('10.0.0.5/24 as 10.0.0.0/24') },
  ]);
});

it.each([
  ['new', 422, 'True', {}],
  ['new', 503, 'False', {}],
  ['restored', 403, 'True', { bootstrap: { restoreFrom: { location } } }],
])(
  'starts no pod of a %s cluster while its policy fails with %i',
  async (_, code, stalled, spec) => {
    await using run = new RestoreRun();
    const { kubernetes } = run;
    failPolicies(run, code);
    kubernetes.applyClusters(1, { ...spec, networkPolicy: { allowedSources: [] } });
    for (let second = 0; second < 60; second++) await run.step();
    expect(kubernetes.api.peekAll(PODS)).toEqual([]);
    expect(kubernetes.condition('Stalled')?.status).toBe(stalled);
    kubernetes.beforeRequest = () => undefined;
    await run.untilReady();
  },
);

it('still scales a running cluster whose new policy is rejected', async () => {
  await using run = new RestoreRun();
  const { kubernetes } = run;
  kubernetes.applyClusters(1, { replicas: 1 });
  await run.untilReady();
  failPolicies(run, 422);
  kubernetes.applyClusters(1, { replicas: 3, networkPolicy: { allowedSources: [] } });
  await run.until(() => kubernetes.cluster(0)?.status?.voters === 3);
  expect(kubernetes.condition('Stalled')?.reason).toBe('Rejected');
});
