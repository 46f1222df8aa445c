import { ATOMIC_CLUSTER } from '../../../operator/api/atomic-cluster.ts';
import { authSecretName, podName } from '../../../operator/api/names.ts';
import * as types from '../../../operator/resources/resource-types.ts';
import type { SimulationRandom } from '../../simulation/random.ts';
import { EDIT_MARK, recover, restoreOperator, SERVICE_NAMES } from './administrator.ts';
import { CLUSTER, type Member, type World } from './world.ts';

type Accident = (world: World, random: SimulationRandom) => void | Promise<void>;

export const SIZES = [1, 3, 3, 5];
const ALL_PODS = [0, 1, 2, 3, 4].map((ordinal) => podName(CLUSTER.name, ordinal));

/** Returns all of `from` half of the time, and otherwise a random part. */
function some<T>(from: readonly T[], random: SimulationRandom): readonly T[] {
  return random.chance(0.5) ? from : random.shuffle(from).slice(0, random.integer(1, from.length));
}

const withPods = (world: World) => world.members().filter(({ pod }) => pod !== undefined);
const namesOf = (members: readonly Member[]) => members.map(({ name }) => name);

const cutOff: Accident = (world, random) => {
  for (const pod of some(ALL_PODS, random)) world.cutOff.add(pod);
  world.note(`cut the operator off from ${[...world.cutOff].join(', ')}`);
};

const stopOperator: Accident = async (world, random) => {
  const restarts = random.chance(0.4);
  world.note(`${restarts ? 'restart' : 'stop'} the operator`);
  await world.stopOperator();
  if (restarts) world.startOperator();
};

const restartPods: Accident = async (world, random) => {
  for (const { name } of some(withPods(world), random)) {
    // Only a disaster may destroy the disks of a majority.
    const isDoomed = world.members().some((one) => one.name === name && one.isClaimDeleted);
    if (isDoomed && !world.hasQuorum((other) => other.name !== name)) continue;
    world.note(`restart the pod ${name}`);
    world.api.remove(types.PODS, { ...CLUSTER, name });
    await world.run(3);
  }
};

const drain: Accident = (world, random) => {
  for (const pod of some(ALL_PODS, random)) world.drained.add(pod);
  world.note(`drain ${[...world.drained].join(', ')}`);
};

const deleteClaims: Accident = (world, random) => {
  const members = some(withPods(world), random);
  world.note(`delete the claims of ${namesOf(members).join(', ')}`);
  for (const { claim } of members) world.api.remove(types.CLAIMS, claim.metadata);
};

const editService: Accident = (world, random) => {
  const name = random.pick([CLUSTER.name, ...SERVICE_NAMES]) ?? CLUSTER.name;
  const ports = [
    { name: 'grpc', port: 8100 },
    { name: EDIT_MARK, port: 9 },
  ];
  const spec = random.pick([{ selector: { [EDIT_MARK]: 'true' } }, { ports }, undefined]);
  world.note(`${spec ? `patch ${JSON.stringify(spec)} into` : 'delete'} the Service ${name}`);
  if (spec === undefined) world.api.remove(types.SERVICES, { ...CLUSTER, name });
  else world.edit(types.SERVICES, name, { spec });
  if (name !== CLUSTER.name) return;
  world.isServiceEdited = true;
  world.undoingS = 0;
};

const editBudget: Accident = (world) => {
  world.note('patch the disruption budget to maxUnavailable');
  const spec = { minAvailable: null, maxUnavailable: 3 };
  world.edit(types.DISRUPTION_BUDGETS, CLUSTER.name, { spec });
};

const editRetention: Accident = (world) => {
  world.note("set the StatefulSet's retention policy to Delete");
  const persistentVolumeClaimRetentionPolicy = { whenDeleted: 'Delete', whenScaled: 'Delete' };
  world.edit(types.STATEFUL_SETS, CLUSTER.name, { spec: { persistentVolumeClaimRetentionPolicy } });
};

const deleteSecret: Accident = (world) => {
  world.note('delete the auth Secret');
  world.api.remove(types.SECRETS, { ...CLUSTER, name: authSecretName(CLUSTER.name) });
};

const wipeStatus: Accident = (world) => {
  world.note('wipe the status');
  world.edit(ATOMIC_CLUSTER, CLUSTER.name, { status: null });
};

const changeSpec: Accident = (world, random) => {
  const changes = [
    { hibernate: true },
    { pod: { labels: { revision: String(world.trace.length) } } },
    { replicas: random.pick(SIZES) ?? 3 },
  ];
  world.changeSpec(random.pick(changes));
};

/** Undoes what would otherwise keep the later accidents from mattering. */
const relieve: Accident = async (world, random) => {
  if (world.kubernetes.cluster(0)?.spec?.hibernate === true) world.changeSpec({ hibernate: false });
  if (random.chance(0.7)) await restoreOperator(world);
};

const endPartition: Accident = (world) => {
  const { silent } = world.kubernetes.members;
  if (silent.size > 0) world.note(`end the partition of ${[...silent].join(', ')}`);
  silent.clear();
};

/** A majority of a whole group loses its disks or is partitioned, and the cluster is recovered. */
const disaster: Accident = async (world, random) => {
  const { silent } = world.kubernetes.members;
  if (silent.size > 0) return;
  world.changeSpec({ hibernate: false });
  await restoreOperator(world);
  await world.run(random.pick([5, 60]) ?? 0);
  const { group, holders } = world.active();
  if (holders.length < 3 || holders.filter(world.participates).length !== group?.voters.size)
    return;
  const lost = random.shuffle(holders).slice(0, Math.floor(holders.length / 2) + 1);
  const isPartition = random.chance(0.5);
  world.note(`${isPartition ? 'partition' : 'destroy the disks of'} ${namesOf(lost).join(', ')}`);
  for (const { name, claim } of lost) {
    if (isPartition) silent.add(name);
    else {
      world.api.remove(types.CLAIMS, claim.metadata);
      world.api.remove(types.PODS, { ...CLUSTER, name });
    }
  }
  await recover(world, namesOf(lost));
};

const WEIGHTS: readonly (readonly [Accident, number])[] = [
  [cutOff, 3],
  [stopOperator, 3],
  [restartPods, 4],
  [drain, 3],
  [deleteClaims, 1],
  [editService, 2],
  [editBudget, 1],
  [editRetention, 1],
  [deleteSecret, 1],
  [wipeStatus, 1],
  [changeSpec, 4],
  [relieve, 4],
  [endPartition, 3],
  [disaster, 2],
];

/** Each accident, as often as its weight says. */
export const ACCIDENTS = WEIGHTS.flatMap(([one, weight]) =>
  Array.from({ length: weight }, () => one),
);
