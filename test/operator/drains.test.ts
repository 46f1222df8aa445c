// Evictions during changes of the voters. The accidents simulation combines them with other faults.
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { LABELS } from '../../operator/api/names.ts';
import { ApiError } from '../../operator/controller/api-error.ts';
import type { BudgetObject } from '../../operator/observation/kubernetes-objects.ts';
import { DISRUPTION_BUDGETS, PODS } from '../../operator/resources/resource-types.ts';
import { RunningOperator } from '../support/operator/running-operator.ts';
import { Invariants } from './accidents/invariants.ts';
import { CLUSTER, World } from './accidents/world.ts';

let world: World;
let invariants: Invariants;

beforeEach(async () => {
  world = new World(RunningOperator, 3);
  world.startOperator();
  await world.run(40);
  invariants = new Invariants(world);
});

afterEach(() => world.stopOperator());

const budget = () => world.api.peek<BudgetObject>(DISRUPTION_BUDGETS, CLUSTER);
const voters = () => world.active().group?.voters.size;

function evictable(): readonly string[] {
  const { disruptions } = world.kubernetes;
  const granted = world
    .members()
    .filter(({ pod }) => pod && disruptions.grants(pod, { dryRun: true }));
  return granted.map(({ name }) => name);
}

async function settle(replicas: number): Promise<void> {
  await world.run(300, () => voters() === replicas && world.kubernetes.settled() === 1);
  await world.run(10);
  expect([voters(), world.kubernetes.settled(), ...invariants.violations]).toEqual([replicas, 1]);
}

async function scale(replicas: number): Promise<void> {
  world.changeSpec({ replicas });
  await settle(replicas);
}

function rejectBudgets(): void {
  world.kubernetes.beforeRequest = ({ verb, type }) =>
    verb === 'apply' && type === DISRUPTION_BUDGETS
      ? new ApiError('a policy forbids this budget', { code: 403 })
      : undefined;
}

it('Kubernetes goes on counting a pod that leaves the selector, until the budget changes', async () => {
  await world.stopOperator();
  world.edit(PODS, 'c0-2', { metadata: { labels: { [LABELS.voter]: 'false' } } });
  await world.run(60);
  expect(budget()?.status).toMatchObject({ currentHealthy: 3, disruptionsAllowed: 1 });
  world.edit(DISRUPTION_BUDGETS, CLUSTER.name, { metadata: { labels: { touched: 'yes' } } });
  await world.run(1);
  expect(budget()?.status).toMatchObject({ currentHealthy: 2, disruptionsAllowed: 0 });
});

it('two voters block evictions, and a sole voter can be evicted even if it is unready', async () => {
  await scale(2);
  expect(budget()?.status).toMatchObject({ expectedPods: 2, currentHealthy: 2, desiredHealthy: 2 });
  expect(evictable()).toEqual([]);
  await scale(1);
  expect(evictable()).toEqual(['c0-0']);
  world.kubernetes.members.silent.add('c0-0');
  await world.run(10);
  expect(evictable()).toEqual(['c0-0']);
});

it.each([1, 2, 4, 5])('a drain of every pod runs through scaling to %i', async (replicas) => {
  for (const { name } of world.members()) world.drained.add(name);
  await scale(replicas);
  expect(world.trace).toContainEqual(expect.stringContaining('evict c0-'));
});

it('no voter is removed if another is evicted just before the budget closes', async () => {
  const check = world.kubernetes.beforeRequest;
  world.kubernetes.beforeRequest = (request) => {
    if (request.verb === 'apply' && request.type === DISRUPTION_BUDGETS) world.drained.add('c0-1');
    return check(request);
  };
  world.kubernetes.disruptions.isLagging = false;
  world.changeSpec({ replicas: 2 });
  await world.clock.advance(900);
  expect(world.trace.at(-1)).toContain('evict c0-1');
  expect(voters()).toBe(3);
  world.kubernetes.beforeRequest = check;
  await settle(2);
});

it('the budget stays closed while the controller has not seen the labels', async () => {
  world.seesPods = () => false;
  world.changeSpec({ replicas: 2 });
  await world.run(20);
  expect([voters(), ...evictable()]).toEqual([2]);
  world.seesPods = () => true;
  await settle(2);
  expect(budget()?.spec?.minAvailable).toBe(2);
});

it('a foreign pod with the labels of a member does not keep the budget closed', async () => {
  const labels = world.members()[0]?.pod?.metadata.labels ?? {};
  world.api.put(PODS, { metadata: { ...CLUSTER, name: 'debug', labels } });
  await scale(5);
  await world.run(40);
  expect(evictable()).toHaveLength(5);
});

it('voters that restart while no operator runs are protected', async () => {
  await world.stopOperator();
  for (const { name } of world.members()) {
    world.api.remove(PODS, { ...CLUSTER, name });
    await world.run(3);
  }
  world.kubernetes.members.silent.add('c0-2');
  await world.run(3);
  expect(evictable()).toEqual(['c0-2']);
});

it('a budget that cannot be closed delays a replacement, and prevents a scale-down', async () => {
  rejectBudgets();
  const { incarnation } = world.kubernetes.members.disk(CLUSTER, 2);
  world.kubernetes.loseNodes(2);
  await world.run(120);
  expect([...(world.active().group?.voters.values() ?? [])]).not.toContain(incarnation);
  expect(voters()).toBe(3);
  world.changeSpec({ replicas: 2 });
  await world.run(120);
  expect(voters()).toBe(3);
  expect(world.kubernetes.condition('Stalled')?.message).toContain('a policy forbids this budget');
  world.changeSpec({ disruption: { podDisruptionBudget: 'Disabled' } });
  expect(await world.run(30, () => voters() === 2)).toBe(true);
});
