import { pauseFor } from '../../server/cli/terminal.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import type { ServerProcess } from '../support/processes/cluster-process.ts';
import { chooseTarget, namesOf } from './process-faults.ts';
import type { FaultContext } from './fault-context.ts';
import type { Disturbance, Endpoint, ServerNetwork } from './server-network.ts';
import type { Fault } from './tally.ts';

type Effect = Disturbance['effect'];

const FLAP_MIN_MS = 100;
const FLAP_MAX_MS = 1_000;
/**
 * Probability that clients reach only the majority side. Otherwise they also reach a deposed
 * leader.
 */
const CLIENTS_TAKE_SIDES = 0.3;

/**
 * Drops all packets between a subset of the servers, which often includes the leader, and the rest.
 */
export async function partition(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const [one, other] = sides(context, random);
  await disturb(context, {
    cuts: bothWays(one, other, 'drop'),
    forMs,
    what: 'symmetric partitions',
  });
}

/** Drops packets between two sets of servers in one direction only. */
export async function oneWayCut(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const [one, other] = sides(context, random);
  const cuts = random.chance(0.5) ? between(one, other, 'drop') : between(other, one, 'drop');
  await disturb(context, { cuts, forMs, what: 'one-way partitions' });
}

/**
 * Lets each server reach only its two neighbours in a ring. With three servers, only one reaches
 * both others.
 */
export async function ring(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const order = random.shuffle(numbersOf(context.cluster.servers));
  const cuts = order.flatMap((from, at) =>
    order.slice(at + 2).flatMap((to, further) => {
      const closesRing = order.length > 3 && at === 0 && further === order.length - 3;
      return closesRing ? [] : bothWays([from], [to], 'drop');
    }),
  );
  await disturb(context, { cuts, forMs, what: 'partial partitions (ring)' });
}

/** Repeatedly creates and heals a partition. */
export async function flapping(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const [one, other] = sides(context, random);
  const cuts = bothWays(one, other, 'drop');
  const end = performance.now() + forMs;
  recordFault(context, { cuts, forMs, what: 'flapping partitions' });
  while (performance.now() < end && !context.stop.aborted) {
    await cut(context, cuts, random.between(FLAP_MIN_MS, FLAP_MAX_MS));
    await pauseFor(random.between(FLAP_MIN_MS, FLAP_MAX_MS), context.stop);
  }
}

/** Drops packets from the clients to one server, or from that server to the clients. */
export async function cutClients(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const server = chooseTarget(context, random, context.cluster.servers);
  if (server === undefined) return;
  const [here, there] = random.shuffle<Endpoint>([server.number, 'clients']);
  if (here === undefined || there === undefined) return;
  await disturb(context, {
    cuts: between([here], [there], 'drop'),
    forMs,
    what: 'partitions from clients',
  });
}

/** Drops 1 to 50 % of all packets. */
export async function loss(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const places: Endpoint[] = [...numbersOf(context.cluster.servers), 'clients'];
  const cuts = everyPair(places, { loss: random.between(0.01, 0.5) });
  await disturb(context, { cuts, forMs, what: 'lossy networks' });
}

/** Resets one server's connections to peers and clients as soon as they carry data. */
export async function resets(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const server = chooseTarget(context, random, context.cluster.servers);
  if (server === undefined) return;
  const others = numbersOf(context.cluster.servers).filter((number) => number !== server.number);
  const cuts = bothWays([server.number], [...others, 'clients'], 'reset');
  await disturb(context, { cuts, forMs, what: 'periods of TCP resets' });
}

/** Limits the outgoing bandwidth of one server to between 100 and 2,000 kbit/s. */
export async function slowLink(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const server = chooseTarget(context, random, context.cluster.servers);
  if (server === undefined || context.slow.has(server)) return;
  context.slow.add(server);
  const kilobits = random.integer(100, 2_000);
  context.journal(`${namesOf([server])} sends at ${String(kilobits)} kbit/s`);
  const end = await networkOf(context).slowDown(server.number, kilobits);
  context.tally.add('slow links');
  await pauseFor(forMs, context.stop);
  await end();
  context.slow.delete(server);
}

/**
 * Chooses the two sides of a partition. The smaller side often has the leader, and is sometimes cut
 * off from clients.
 */
function sides(
  context: FaultContext,
  random: SimulationRandom,
): [readonly Endpoint[], readonly Endpoint[]] {
  const all = random.shuffle(numbersOf(context.cluster.servers));
  const target = chooseTarget(context, random, context.cluster.servers)?.number;
  const size = random.integer(1, Math.floor(all.length / 2));
  const few = [...new Set([...(target === undefined ? [] : [target]), ...all])].slice(0, size);
  const many = all.filter((number) => !few.includes(number));
  return random.chance(CLIENTS_TAKE_SIDES) ? [few, [...many, 'clients']] : [few, many];
}

function numbersOf(servers: readonly ServerProcess[]): number[] {
  return servers.map(({ number }) => number);
}

export function between(
  senders: readonly Endpoint[],
  receivers: readonly Endpoint[],
  effect: Effect,
): Disturbance[] {
  return senders.flatMap((from) => receivers.map((to) => ({ from, to, effect })));
}

function bothWays(
  one: readonly Endpoint[],
  other: readonly Endpoint[],
  effect: Effect,
): Disturbance[] {
  return [...between(one, other, effect), ...between(other, one, effect)];
}

function everyPair(places: readonly Endpoint[], effect: Effect): Disturbance[] {
  return places.flatMap((from, at) => bothWays([from], places.slice(at + 1), effect));
}

type NetworkFault = {
  readonly what: Fault;
  readonly cuts: readonly Disturbance[];
  readonly forMs: number;
};

function disturb(context: FaultContext, fault: NetworkFault): Promise<void> {
  recordFault(context, fault);
  return cut(context, fault.cuts, fault.forMs);
}

function recordFault({ journal, tally }: FaultContext, { what, cuts, forMs }: NetworkFault): void {
  const pairs = cuts.map(({ from, to }) => `${String(from)}>${String(to)}`).join(' ');
  journal(`${what} for ${forMs.toFixed(0)} ms: ${pairs}`);
  tally.add(what);
}

async function cut(
  context: FaultContext,
  cuts: readonly Disturbance[],
  forMs: number,
): Promise<void> {
  const end = await networkOf(context).disturb(cuts);
  await pauseFor(forMs, context.stop);
  await end();
}

function networkOf({ network }: FaultContext): ServerNetwork {
  if (network === undefined)
    throw new Error('cannot inject network faults: the servers share the host network');
  return network;
}
