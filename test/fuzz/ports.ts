import * as fc from 'fast-check';
import { Attacker, describeAttack, type Attack } from './attacker.ts';
import { attacks, awkwardAttacks } from './attacks.ts';
import { describedMethods } from './described-methods.ts';
import { TargetServer, type Footprint } from './target-server.ts';
import { validFields } from './valid-fields.ts';

/** Number of inputs in flight at once. */
const BATCH = 64;
/** The server is the leader in every second round. One round in each role warms it up. */
const ROUNDS = 5;
/** Allowed memory growth, which covers JIT-compiled code and counters created by random calls. */
const GROWTH_MIB_MAX = 8;

export type PortsOptions = {
  readonly inputs: number;
  readonly seed: number;
  readonly onSent?: (inputs: number) => void;
};

/**
 * Sends malformed and awkward input to every port of a real server while a valid client keeps
 * writing. Returns the server's resource usage after each round.
 *
 * @throws Error if the server exits, hangs, returns a wrong value, or leaks connections or memory.
 */
export async function fuzzPorts(options: PortsOptions): Promise<readonly Footprint[]> {
  const { inputs, seed, onSent } = options;
  // This blocks the event loop, and with it the proxy, for long enough to cut the server off.
  const methods = describedMethods();
  const { target, recordings } = await TargetServer.start();
  await using server = target;
  const arbitrary = fc.oneof(
    attacks(server.ports, recordings),
    awkwardAttacks(server.ports, methods, validFields(await server.replica())),
  );
  const held: Footprint[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    await server.lead(round % 2 === 1);
    using attacker = new Attacker();
    const end = Math.ceil((inputs * (round + 1)) / ROUNDS);
    for (let at = Math.ceil((inputs * round) / ROUNDS); at < end; at += BATCH) {
      const numRuns = Math.min(BATCH, end - at);
      await sendAll(
        attacker,
        server,
        await fc.sample(arbitrary, { seed: seed + at, numRuns }),
        seed,
      );
      onSent?.(numRuns);
    }
    attacker[Symbol.dispose]();
    held.push(await server.atRest());
  }
  const growth = (held.at(-1)?.heldMiB ?? 0) - (held[1]?.heldMiB ?? 0);
  if (growth > GROWTH_MIB_MAX) {
    throw new Error(`seed ${String(seed)}: the server leaked ${growth.toFixed(1)} MiB`);
  }
  return held;
}

async function sendAll(
  attacker: Attacker,
  server: TargetServer,
  batch: readonly Attack[],
  seed: number,
): Promise<void> {
  try {
    await Promise.all([server.checkCounters(), ...batch.map((attack) => attacker.send(attack))]);
    server.assertAlive();
  } catch (cause) {
    throw new Error(
      `seed ${String(seed)}, failed on one of these inputs: ${batch.map(describeAttack).join('\n')}`,
      { cause },
    );
  }
}
