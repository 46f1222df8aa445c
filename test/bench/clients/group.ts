// The servers that the drivers call.
import { readFileSync } from 'node:fs';
import { Redis } from 'ioredis';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { buildCommit } from '../../support/releases/commit-build.ts';
import type { ModeOptions } from '../modes/mode.ts';
import { sumOf } from '../report/estimate.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { redisUrlOf, urlOf, type Credentials, type User } from '../systems/credentials.ts';
import { HANG_GUARD_MS, SERVERS } from '../systems/target.ts';
import { findValkey, ValkeyServers } from '../systems/valkey-servers.ts';
import { BASELINE, SHAPE_TERMS, type Row, type System } from './cells.ts';
import { SCRIPTS } from './valkey-steps.ts';

const FILL_IN_FLIGHT = 2_048;
/** A group starts with this many counters. */
export const FEW_KEYS = SHAPE_TERMS.shared.keys;
const FEW_NAMES = Array.from({ length: FEW_KEYS }, (_, at) => `key:${at}`);

export type Group = {
  readonly pids: readonly number[];
  /** Returns the `url` of a plan, and the servers' processes with the leader's first. */
  readonly locate: (row: Row, slot: number) => Promise<{ url: string; pids: readonly number[] }>;
  /** Runs the load of a slot. */
  readonly serve: <Result>(row: Row, load: () => Promise<Result>) => Promise<Result>;
  /** Adds 1 to each of the counters `key:0` to `key:<keys - 1>`. */
  readonly fill: (keys: number) => Promise<void>;
  /** Reads the sum of these counters. */
  readonly total: (keys: number) => Promise<number>;
};

type Context = ModeOptions & {
  /** Stops the group. */
  readonly running: AsyncDisposableStack;
  readonly credentials: Credentials;
};

/** Starts the servers of a system, without counters. */
export function startGroup(system: System, context: Context): Promise<Group> {
  return system === 'valkey' ? startValkey(context) : startOurs(system, context);
}

async function startOurs(
  system: System,
  { running, credentials, stop, print }: Context,
): Promise<Group> {
  const release = system === 'baseline' ? await buildCommit(BASELINE.commit, print) : undefined;
  const options = {
    resp: true,
    flags: credentials.flags,
    ...(release && { program: release.server }),
  };
  const { cluster } = running.use(await AtomicraftServers.start(options));
  const clientOf = (user: User): AtomicClient => {
    const url = urlOf(cluster.servers, credentials, user);
    return (release?.client.connect ?? connect)({ url, timeoutMs: HANG_GUARD_MS });
  };
  // A listing also passes the keys without its prefix, so it gets a keyspace without markers of events.
  await using lister = clientOf('lister');
  await Promise.all(FEW_NAMES.map((name) => lister.add(name)));
  const client = running.use(clientOf('default'));
  const membersFrom = (first: number) =>
    Array.from({ length: SERVERS }, (_, at) => cluster.server((first + at) % SERVERS));
  const pidsFrom = (first: number) => membersFrom(first).map(({ child }) => child.pid ?? NaN);
  return {
    pids: pidsFrom(0),
    locate: async (row, slot) => {
      const leader = (await cluster.leader()).number;
      const members = membersFrom(leader + slot);
      const user = row.feature === 'list' ? 'lister' : 'default';
      const url =
        row.client === 'redis'
          ? members.map(({ respPort }) => redisUrlOf(respPort, user)).join(' ')
          : urlOf(members, credentials, user);
      return { url, pids: pidsFrom(leader) };
    },
    serve: (_, load) => load(),
    fill: async (keys) => {
      let next = 0;
      const fill = async (): Promise<void> => {
        while (next < keys && !stop.aborted) await client.add(`key:${next++}`);
      };
      await Promise.all(Array.from({ length: FILL_IN_FLIGHT }, fill));
    },
    total: async (keys) => {
      if (keys > FEW_KEYS) return listedTotalOf(client);
      return sumOf((await Promise.all(FEW_NAMES.map((name) => client.get(name)))).map(Number));
    },
  };
}

async function listedTotalOf(client: AtomicClient): Promise<number> {
  // A listing may repeat a key.
  const values = new Map<string, number>();
  for await (const { name, value } of client.list({ prefix: 'key:', pageSize: 1_000 })) {
    values.set(name, Number(value));
  }
  return sumOf([...values.values()]);
}

/** Valkey is measured only with `FEW_KEYS`. */
async function startValkey({ running, credentials, print }: Context): Promise<Group> {
  const servers = running.use(new ValkeyServers(await findValkey(print), credentials));
  await servers.healthy();
  const url = redisUrlOf(servers.primaryPort);
  const redis = new Redis(url, { tls: { ca: readFileSync(credentials.files.ca) } });
  running.defer(() => {
    redis.disconnect();
  });
  for (const script of Object.values(SCRIPTS)) await redis.script('LOAD', script);
  const { leader, followers } = await servers.pids();
  const pids = [leader, ...followers];
  return {
    pids,
    locate: () => Promise.resolve({ url, pids }),
    serve: ({ shape, feature }, load) =>
      shape === 'single' || feature === 'get' ? load() : servers.withoutStalls(load),
    fill: async () => {
      await Promise.all(FEW_NAMES.map((name) => redis.incr(name)));
    },
    total: async () => sumOf((await redis.mget(FEW_NAMES)).map(Number)),
  };
}
