import { describe, expect, it } from '@jest/globals';
import { atomicClusterSpecSchema } from '../../../../../operator/api/cluster/cluster-spec.ts';
import type { PodObject, PodSpec } from '../../../../../operator/observation/kubernetes-objects.ts';
import {
  currentTls,
  desiredTls,
  transportOf,
  type CertificateView,
} from '../../../../../operator/observation/pods/pod-tls.ts';
import { jobLabels } from '../../../../../operator/api/names.ts';
import { podTemplate } from '../../../../../operator/resources/stateful-set.ts';
import type { PodTls } from '../../../../../operator/resources/tls.ts';
import { isPodOf } from '../../../../../operator/observation/pods/cluster-pod.ts';
import { statefulSetSpec } from '../../../../support/kubernetes/fixtures.ts';

const CLUSTER = { namespace: 'demo', name: 'counters' };
const cluster = { metadata: CLUSTER };
const PLAIN = undefined;
const PREFER: PodTls = { secretName: 'members', mode: 'prefer' };
const REQUIRE: PodTls = { secretName: 'members', mode: 'require' };
const GOOD: CertificateView = { reason: 'CertificateActive', message: '' };

const specOf = (mode?: 'Prefer' | 'Require') =>
  atomicClusterSpecSchema.parse({ ...(mode && { tls: { secretName: 'members', mode } }) });

/** Returns the pod spec that the operator generates for these TLS settings. */
function podSpec(tls: PodTls | undefined): PodSpec {
  return podTemplate({ ...CLUSTER, spec: specOf(), image: 'servers:1', tls }).spec;
}

type Live = {
  readonly template: PodTls | undefined;
  readonly pods: readonly (PodTls | undefined)[];
};

function desired(
  mode: 'Prefer' | 'Require',
  live: Live,
  certificate: CertificateView | undefined,
): PodTls | undefined {
  const statefulSet = {
    metadata: CLUSTER,
    spec: statefulSetSpec({ template: { spec: podSpec(live.template) } }),
  };
  const pods = live.pods.map((tls) => ({ metadata: CLUSTER, spec: podSpec(tls) }));
  return desiredTls({ cluster, statefulSet, pods }, specOf(mode), certificate);
}

describe('the TLS settings of pods', () => {
  it.each([PLAIN, PREFER, REQUIRE])('are read from their specs: %j', (tls) => {
    expect(currentTls(podSpec(tls))).toEqual(tls);
  });

  it('do not depend on the pod of a volume reader', () => {
    const member = { metadata: { name: 'counters-0' }, spec: podSpec(REQUIRE) };
    const reader = {
      metadata: { ...CLUSTER, labels: jobLabels('counters', 'reader', 'job') },
      spec: { containers: [] },
    };
    const statefulSet = {
      metadata: CLUSTER,
      spec: statefulSetSpec({ template: { spec: member.spec } }),
    };
    const observed = (...pods: PodObject[]) => pods.filter((pod) => isPodOf('counters', pod));
    const objects = { cluster, statefulSet, pods: observed(member, reader) };
    expect(desiredTls(objects, specOf('Require'), GOOD)).toEqual(REQUIRE);
    expect(transportOf(objects, member.spec)).toBe('tls');
    const onlyReader = { cluster, statefulSet: undefined, pods: observed(reader) };
    expect(desiredTls(onlyReader, specOf('Require'), undefined)).toEqual(REQUIRE);
  });

  it('follow the spec from the first pod on, whether or not the Secret exists', () => {
    const nothing = { cluster, statefulSet: undefined, pods: [] };
    expect(desiredTls(nothing, specOf('Require'), undefined)).toEqual(REQUIRE);
    expect(desiredTls(nothing, specOf('Prefer'), undefined)).toEqual(PREFER);
    expect(desiredTls(nothing, specOf(), undefined)).toBeUndefined();
    const issued = atomicClusterSpecSchema.parse({ tls: {} });
    expect(desiredTls(nothing, issued, undefined)?.secretName).toBe('counters-issued-tls');
  });

  it.each([
    ['the template has none yet', PLAIN, [PLAIN, PLAIN, PLAIN], PREFER],
    ['the first pod has it', PREFER, [PLAIN, PLAIN, PREFER], PREFER],
    ['only one pod lacks it', PREFER, [PREFER, PLAIN, PREFER], PREFER],
    ['all pods have it', PREFER, [PREFER, PREFER, PREFER], REQUIRE],
    ['some require it already', REQUIRE, [REQUIRE, PREFER, PREFER], REQUIRE],
    ['all pods are stopped', PLAIN, [], PREFER],
    ['a pod came back from an older template', REQUIRE, [REQUIRE, PLAIN, REQUIRE], PREFER],
  ] as const)('migrate in two rolling restarts: %s', (_, template, pods, expected) => {
    expect(desired('Require', { template, pods }, GOOD)).toEqual(expected);
  });

  it('continue from those of the running pods when the StatefulSet is recreated', () => {
    const recreated = (live: Live['pods'], certificate: CertificateView) => {
      const pods = live.map((tls) => ({ metadata: CLUSTER, spec: podSpec(tls) }));
      return desiredTls({ cluster, statefulSet: undefined, pods }, specOf('Require'), certificate);
    };
    const missing: CertificateView = { reason: 'SecretMissing', message: '' };
    expect(recreated([PLAIN, PLAIN], missing)).toEqual(PLAIN);
    expect(recreated([REQUIRE, REQUIRE], missing)).toEqual(REQUIRE);
    expect(recreated([PLAIN, PREFER], GOOD)).toEqual(PREFER);
    expect(recreated([REQUIRE, REQUIRE], GOOD)).toEqual(REQUIRE);
  });

  it('keep accepting plaintext in mode Prefer', () => {
    for (const tls of [PREFER, REQUIRE]) {
      expect(desired('Prefer', { template: tls, pods: [tls, tls] }, GOOD)).toEqual(PREFER);
    }
  });

  it.each([
    ['has not been checked', undefined],
    ['does not exist', { reason: 'SecretMissing', message: '' }],
    ['is for another name', { reason: 'CertificateInvalid', message: '' }],
  ] as const)('do not change if the Secret %s', (_, certificate) => {
    for (const tls of [PLAIN, PREFER, REQUIRE]) {
      expect(desired('Require', { template: tls, pods: [tls, tls] }, certificate)).toEqual(tls);
    }
  });
});
