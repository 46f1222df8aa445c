import { randomUUID } from 'node:crypto';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hashPassword } from '../../../proto/security/users-file.ts';
import { median } from '../report/median.ts';
import { ratioOf } from '../report/results.ts';
import { table } from '../report/table.ts';
import { holds, verdictTable, type Goal } from '../report/verdict.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import type { CountingOutcome } from '../systems/closed-loop.ts';
import { GoClient, type IncrPlan } from '../systems/go-client.ts';
import { buildPeers } from '../systems/targets.ts';
import type { ModeOptions, Outcome } from './mode.ts';
import { orderIn } from './alternation.ts';

const PASSWORD = 'a-password-for-the-benchmark';
const SHOP = ['shop', PASSWORD] as const;
const FLOODER = ['flooder', PASSWORD] as const;
const CALLERS = 64;
const PIPELINE = 1_000;
const TENANTS = Array.from({ length: 32 }, (_, at) => [`tenant-${at}`, PASSWORD] as const);
/** With so few keys, nearly every call finds its window, however many keyspaces there are. */
const SCRIPTS = { inFlight: TENANTS.length, request: 'script', keys: 100 } as const;

const WORKLOADS = {
  anonymous: `${CALLERS} anonymous callers`,
  authenticated: `${CALLERS} authenticated callers`,
  alone: 'one caller',
  besideFlood: "one caller beside another user's flood",
  flood: `that flood: ${CALLERS} pipelines of ${PIPELINE}`,
  oneKeyspace: `${TENANTS.length} callers of a script in one keyspace`,
  manyKeyspaces: 'the same, each in its own keyspace',
} as const;

/** The results of each round. The operations of `flood` are whole pipelines. */
type Slots = Record<keyof typeof WORKLOADS, CountingOutcome[]>;

type Load = (plan: Omit<IncrPlan, 'wait' | 'durationMs'>) => Promise<CountingOutcome>;

/** Measures at the leader what a login, another user's flood, and scripts in many keyspaces cost. */
export async function measureUsers(options: ModeOptions): Promise<Outcome> {
  const { rounds, stop, print } = options;
  await using running = new AsyncDisposableStack();
  const [load, otherLoad] = await start(running, options);
  const slots: Slots = {
    anonymous: [],
    authenticated: [],
    alone: [],
    besideFlood: [],
    flood: [],
    oneKeyspace: [],
    manyKeyspaces: [],
  };
  for (let round = 1; round <= rounds && !stop.aborted; round++) {
    for (const workload of orderIn(round, ['anonymous', 'authenticated'] as const)) {
      const login = workload === 'authenticated' && { logins: [SHOP] };
      slots[workload].push(await load({ inFlight: CALLERS, ...login }));
    }
    slots.alone.push(await load({ inFlight: 1, logins: [SHOP] }));
    const [besideFlood, flood] = await Promise.all([
      load({ inFlight: 1, logins: [SHOP] }),
      otherLoad({ inFlight: CALLERS, logins: [FLOODER], pipeline: PIPELINE }),
    ]);
    slots.besideFlood.push(besideFlood);
    slots.flood.push(flood);
    for (const workload of orderIn(round, ['oneKeyspace', 'manyKeyspaces'] as const)) {
      const logins = workload === 'oneKeyspace' ? [SHOP] : TENANTS;
      slots[workload].push(await load({ ...SCRIPTS, logins }));
    }
    print(`round ${round} of ${rounds}: p99 beside the flood ${besideFlood.p99Us} us`);
  }
  const goals: Goal[] = [
    {
      what: 'authenticated INCR / anonymous INCR',
      measured: ratioOf(slots.authenticated, slots.anonymous, rateOf),
      atLeast: 0.95,
    },
    {
      what: `a script in ${TENANTS.length} keyspaces / in one`,
      measured: ratioOf(slots.manyKeyspaces, slots.oneKeyspace, rateOf),
      atLeast: 0.7,
    },
  ];
  return {
    table: `${tableOf(slots)}\n\n${verdictTable(goals)}`,
    data: { slots, goals },
    failures: faultsOf(Object.values(slots).flat()) + goals.filter((goal) => !holds(goal)).length,
  };
}

/** Starts a group with users, and returns two loads that can run at the same time. */
async function start(
  running: AsyncDisposableStack,
  { servers: size, firstPort, length, print }: ModeOptions,
): Promise<readonly [Load, Load]> {
  const program = await buildPeers(print);
  const folder = running.use(await mkdtempDisposable(join(tmpdir(), 'atomicraft-users-')));
  const file = join(folder.path, 'users.json');
  const passwordHashes = [await hashPassword(PASSWORD)];
  const users = [SHOP, FLOODER, ...TENANTS].map(([name]) => ({ name, passwordHashes }));
  await writeFile(file, JSON.stringify({ allowAnonymous: true, users }));
  const secretFile = join(folder.path, 'secret');
  await writeFile(secretFile, randomUUID());
  const flags = [`--users_file=${file}`, `--auth_secret_file=${secretFile}`];
  const servers = await AtomicraftServers.start({ size, firstPort, resp: true, flags });
  const { cluster } = running.use(servers);
  const newLoad = (): Load => {
    const client = running.use(new GoClient(program, 'resp-load'));
    return async (plan) => {
      const address = `127.0.0.1:${(await cluster.leader()).respPort}`;
      const run = (durationMs: number): Promise<CountingOutcome> =>
        client.increment(address, { ...plan, wait: 'none', durationMs });
      if (length.warmUpMs > 0) await run(length.warmUpMs);
      return run(length.durationMs);
    };
  };
  return [newLoad(), newLoad()];
}

function rateOf({ operations, seconds }: CountingOutcome): number {
  return operations / seconds;
}

/** Counts the failed calls, and the increments that were lost or applied twice. */
function faultsOf(outcomes: readonly CountingOutcome[]): number {
  return outcomes.reduce((sum, one) => sum + one.failures + Math.abs(one.discrepancy), 0);
}

function tableOf(slots: Slots): string {
  const row = (workload: keyof Slots, commands = 1): readonly (string | number)[] => [
    WORKLOADS[workload],
    Math.round(median(slots[workload].map(rateOf)) * commands),
    median(slots[workload].map(({ p50Us }) => p50Us)),
    median(slots[workload].map(({ p99Us }) => p99Us)),
    faultsOf(slots[workload]),
  ];
  return table([
    ['workload', 'commands/s', 'p50 us', 'p99 us', 'failures'],
    row('anonymous'),
    row('authenticated'),
    row('alone'),
    row('besideFlood'),
    row('flood', PIPELINE),
    row('oneKeyspace'),
    row('manyKeyspaces'),
  ]);
}
