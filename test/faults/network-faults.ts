import { pauseFor } from '../../client/cli/terminal.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import type { ServerProcess } from '../support/cluster-process.ts';
import { chooseVictim, namesOf } from './process-faults.ts';
import type { Scene } from './scene.ts';
import type { Disturbance, Place, ServerNetwork } from './server-network.ts';
import type { Fault } from './tally.ts';

type Effect = Disturbance['effect'];

const FLAP_MIN_MS = 100;
const FLAP_MAX_MS = 1_000;
/** Clients are with one side of a partition only, or see both, which tempts a deposed leader. */
const CLIENTS_TAKE_SIDES = 0.3;

/** No packet passes between some servers and the rest, or between the leader and the rest. */
export async function partition(
  scene: Scene,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const [one, other] = sides(scene, random);
  await disturb(scene, { cuts: bothWays(one, other, 'drop'), forMs, what: 'symmetric partitions' });
}

/** One server hears nothing of some others, or is not heard by them. */
export async function oneWayCut(
  scene: Scene,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const [one, other] = sides(scene, random);
  const cuts = random.chance(0.5) ? between(one, other, 'drop') : between(other, one, 'drop');
  await disturb(scene, { cuts, forMs, what: 'one-way partitions' });
}

/** Every server reaches only its two neighbours in a ring; of three, only one reaches both others. */
export async function ring(scene: Scene, random: SimulationRandom, forMs: number): Promise<void> {
  const order = random.shuffle(numbersOf(scene.cluster.servers));
  const cuts = order.flatMap((from, at) =>
    order.slice(at + 2).flatMap((to, further) => {
      const closesRing = order.length > 3 && at === 0 && further === order.length - 3;
      return closesRing ? [] : bothWays([from], [to], 'drop');
    }),
  );
  await disturb(scene, { cuts, forMs, what: 'partial partitions (ring)' });
}

/** A partition that comes and goes. */
export async function flapping(
  scene: Scene,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const [one, other] = sides(scene, random);
  const cuts = bothWays(one, other, 'drop');
  const end = performance.now() + forMs;
  note(scene, { cuts, forMs, what: 'flapping partitions' });
  while (performance.now() < end && !scene.stop.aborted) {
    await cut(scene, cuts, random.between(FLAP_MIN_MS, FLAP_MAX_MS));
    await pauseFor(random.between(FLAP_MIN_MS, FLAP_MAX_MS), scene.stop);
  }
}

/** A server that clients do not reach, or whose answers do not reach them. */
export async function cutClients(
  scene: Scene,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const server = chooseVictim(scene, random, scene.cluster.servers);
  if (server === undefined) return;
  const [here, there] = random.shuffle<Place>([server.number, 'clients']);
  if (here === undefined || there === undefined) return;
  await disturb(scene, {
    cuts: between([here], [there], 'drop'),
    forMs,
    what: 'partitions from clients',
  });
}

/** 1 to 50 % of all packets are lost. */
export async function loss(scene: Scene, random: SimulationRandom, forMs: number): Promise<void> {
  const places: Place[] = [...numbersOf(scene.cluster.servers), 'clients'];
  const cuts = everyPair(places, { loss: random.between(0.01, 0.5) });
  await disturb(scene, { cuts, forMs, what: 'lossy networks' });
}

/** Connections of one server with the others and with clients are reset as soon as they are used. */
export async function resets(scene: Scene, random: SimulationRandom, forMs: number): Promise<void> {
  const server = chooseVictim(scene, random, scene.cluster.servers);
  if (server === undefined) return;
  const others = numbersOf(scene.cluster.servers).filter((number) => number !== server.number);
  const cuts = bothWays([server.number], [...others, 'clients'], 'reset');
  await disturb(scene, { cuts, forMs, what: 'times of TCP resets' });
}

/** One server sends at most some hundred kilobits a second. */
export async function slowLink(
  scene: Scene,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const server = chooseVictim(scene, random, scene.cluster.servers);
  if (server === undefined || scene.slow.has(server)) return;
  scene.slow.add(server);
  const kilobits = random.integer(100, 2_000);
  scene.journal(`${namesOf([server])} sends at ${String(kilobits)} kbit/s`);
  const end = await networkOf(scene).slowDown(server.number, kilobits);
  scene.tally.add('slow links');
  await pauseFor(forMs, scene.stop);
  await end();
  scene.slow.delete(server);
}

/** Two sides of a partition: the leader alone or any division; clients with both, or with one. */
function sides(scene: Scene, random: SimulationRandom): [readonly Place[], readonly Place[]] {
  const all = random.shuffle(numbersOf(scene.cluster.servers));
  const victim = chooseVictim(scene, random, scene.cluster.servers)?.number;
  const size = random.integer(1, Math.floor(all.length / 2));
  const few = [...new Set([...(victim === undefined ? [] : [victim]), ...all])].slice(0, size);
  const many = all.filter((number) => !few.includes(number));
  return random.chance(CLIENTS_TAKE_SIDES) ? [few, [...many, 'clients']] : [few, many];
}

function numbersOf(servers: readonly ServerProcess[]): number[] {
  return servers.map(({ number }) => number);
}

function between(
  senders: readonly Place[],
  receivers: readonly Place[],
  effect: Effect,
): Disturbance[] {
  return senders.flatMap((from) => receivers.map((to) => ({ from, to, effect })));
}

function bothWays(one: readonly Place[], other: readonly Place[], effect: Effect): Disturbance[] {
  return [...between(one, other, effect), ...between(other, one, effect)];
}

function everyPair(places: readonly Place[], effect: Effect): Disturbance[] {
  return places.flatMap((from, at) => bothWays([from], places.slice(at + 1), effect));
}

type Trouble = {
  readonly what: Fault;
  readonly cuts: readonly Disturbance[];
  readonly forMs: number;
};

function disturb(scene: Scene, trouble: Trouble): Promise<void> {
  note(scene, trouble);
  return cut(scene, trouble.cuts, trouble.forMs);
}

function note({ journal, tally }: Scene, { what, cuts, forMs }: Trouble): void {
  const pairs = cuts.map(({ from, to }) => `${String(from)}>${String(to)}`).join(' ');
  journal(`${what} for ${forMs.toFixed(0)} ms: ${pairs}`);
  tally.add(what);
}

async function cut(scene: Scene, cuts: readonly Disturbance[], forMs: number): Promise<void> {
  const end = await networkOf(scene).disturb(cuts);
  await pauseFor(forMs, scene.stop);
  await end();
}

function networkOf({ network }: Scene): ServerNetwork {
  if (network === undefined) throw new Error('this network cannot be disturbed');
  return network;
}
