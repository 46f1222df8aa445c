import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import assert from 'node:assert';
import {
  serverContainerOf,
  type PodObject,
} from '../../operator/observation/kubernetes-objects.ts';
import { PODS, STATEFUL_SETS } from '../../operator/resources/resource-types.ts';
import type { FakeKubernetes } from '../support/operator/fake-kubernetes.ts';
import { MEMBERS, UsersRig } from '../support/operator/users-rig.ts';

const CLUSTER = { namespace: 'demo', name: 'c0' };
/** The budgets of a pod with 1Gi. */
const OLD_MIB = 236;
const NEW_MIB = 428;

let rig: UsersRig;
let kubernetes: FakeKubernetes;

beforeEach(() => {
  rig = new UsersRig();
  ({ kubernetes } = rig);
  kubernetes.members.versionOf = (name) => {
    const pod: PodObject | undefined = kubernetes.api.peek(PODS, { ...CLUSTER, name });
    return /:(0\.3\.0|old)$/.test(serverContainerOf(pod?.spec)?.image ?? '') ? '0.3.0' : '0.4.0';
  };
});

afterEach(() => rig[Symbol.asyncDispose]());

const limitMib = () => (rig.file().users[0]?.limits.memoryBytes ?? 0) / 2 ** 20;
const statefulSet = () => kubernetes.api.peek(STATEFUL_SETS, CLUSTER);

function specOf(version: string, userMib: number, memory = '1Gi'): object {
  const users = [{ name: 'shop', limits: { memory: `${userMib}Mi` } }];
  return { version, users, pod: { resources: { limits: { memory } } } };
}

async function change(spec: object): Promise<void> {
  kubernetes.applyClusters(1, spec);
  await rig.clock.advance(20_000);
}

async function replacePods(...names: readonly string[]): Promise<void> {
  kubernetes.replacePods(...names);
  await rig.clock.advance(20_000);
}

async function silence(...pods: readonly string[]): Promise<void> {
  for (const pod of pods) kubernetes.members.silent.add(pod);
  await rig.restartOperator();
  await rig.clock.advance(20_000);
}

describe.each([
  ['0.3.0', '0.4.0'],
  ['old', 'new'],
])("users' limits with the image tags %s and %s", (oldTag, newTag) => {
  it('rise only after the last member is upgraded, even if it does not respond', async () => {
    await rig.apply(specOf(oldTag, OLD_MIB));
    await rig.apply(specOf(newTag, NEW_MIB), 'LimitsRejected');
    await replacePods('c0-1', 'c0-2');
    await silence('c0-0');
    expect(limitMib()).toBe(OLD_MIB);
    kubernetes.members.silent.clear();
    await replacePods('c0-0');
    expect(limitMib()).toBe(NEW_MIB);
  });

  it('stay through the rollback of an image that never starts', async () => {
    await rig.apply(specOf(oldTag, OLD_MIB));
    await change(specOf(newTag, NEW_MIB));
    await silence(...MEMBERS);
    await replacePods(...MEMBERS);
    expect(limitMib()).toBe(OLD_MIB);
    await change(specOf(oldTag, OLD_MIB));
    expect(limitMib()).toBe(OLD_MIB);
    expect(kubernetes.condition('Stalled')?.reason).not.toBe('SpecInvalid');
  });

  it('keep old members from getting less memory than their version needs', async () => {
    await rig.apply(specOf(oldTag, NEW_MIB, '2Gi'));
    await change(specOf(oldTag, NEW_MIB));
    expect(kubernetes.condition('Stalled')?.reason).toBe('SpecInvalid');
    await silence(...MEMBERS);
    expect(JSON.stringify(statefulSet())).toContain('"memory":"2Gi"');
    expect(limitMib()).toBe(NEW_MIB);
  });

  it('use the larger budget from the start of a new cluster', async () => {
    await silence(...MEMBERS);
    await change(specOf(newTag, NEW_MIB));
    expect(statefulSet()).toBeDefined();
    expect(limitMib()).toBe(NEW_MIB);
  });

  it('stay through a later upgrade and an outage', async () => {
    await rig.apply(specOf(newTag, NEW_MIB));
    await rig.apply(specOf('later', NEW_MIB));
    expect(JSON.stringify(statefulSet())).toContain(':later');
    await silence(...MEMBERS);
    expect(limitMib()).toBe(NEW_MIB);
  });
});

describe("users' limits with a tag that has moved", () => {
  it('do not rise while the last old member does not respond', async () => {
    const upgraded = new Set<string>();
    kubernetes.members.versionOf = (name) => (upgraded.has(name) ? '0.4.0' : '0.3.0');
    const run = (name: string, imageID: string): void => {
      if (imageID === 'new') upgraded.add(name);
      const pod: PodObject | undefined = kubernetes.api.peek(PODS, { ...CLUSTER, name });
      assert(pod !== undefined);
      const status = { ...pod.status, containerStatuses: [{ name: 'server', imageID }] };
      kubernetes.api.put(PODS, { ...pod, status }, 'kubelet');
    };
    await rig.apply(specOf('latest', OLD_MIB));
    await rig.apply(specOf('latest', NEW_MIB), 'LimitsRejected');
    for (const name of MEMBERS) run(name, name === 'c0-0' ? 'old' : 'new');
    await silence('c0-0');
    expect(limitMib()).toBe(OLD_MIB);
    run('c0-0', 'new');
    await silence('c0-0');
    expect(limitMib()).toBe(NEW_MIB);
  });
});

describe("users' limits beyond the budget of 0.3.0", () => {
  it('keep a new cluster of that version from starting', async () => {
    await change(specOf('0.3.0', OLD_MIB + 1));
    expect(kubernetes.condition('Stalled')?.reason).toBe('SpecInvalid');
    expect(statefulSet()).toBeUndefined();
  });

  it('prevent a downgrade, and stay active', async () => {
    await rig.apply(specOf('0.4.0', NEW_MIB));
    await change(specOf('0.3.0', NEW_MIB));
    expect(kubernetes.condition('Stalled')?.reason).toBe('SpecInvalid');
    expect(limitMib()).toBe(NEW_MIB);
  });
});
