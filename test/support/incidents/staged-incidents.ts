// The incidents of docs/runbooks/on-call.md, all at once, on three servers with users.
import { randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { SLOW_DISK_NODE_FLAGS, slowDisk } from '../disk/slow-disk.ts';
import { PASSWORD, SECRET, urlOf } from '../mixed-versions/member-caller.ts';
import { ClusterProcess } from '../processes/cluster-process.ts';
import { writeUsersFile } from '../processes/users.ts';
import { RawClient } from '../resp/raw-client.ts';

const APPLICATIONS = ['checkout', 'billing', 'search'];
const PREFIXES = ['cart', 'session', 'visit'];
const KEYS_IN_COMMAND = 200;

const oneOf = (names: readonly string[]): string => names[randomInt(names.length)] ?? '';

/** The causes are random, so that a reader cannot know them. */
function drawCauses() {
  return {
    tokensPerDay: oneOf(['7', '11', '13']),
    holder: `job-${randomInt(100)}`,
    waiter: `job-${100 + randomInt(100)}`,
    hotKey: `views:${randomInt(1_000)}`,
    hotUser: oneOf(APPLICATIONS),
    resettingUser: oneOf(APPLICATIONS),
    leakingPrefix: oneOf(PREFIXES),
    slowMember: randomInt(3),
  };
}

async function startServers(resources: AsyncDisposableStack) {
  const cluster: ClusterProcess = new ClusterProcess({
    size: 3,
    resp: true,
    electionTimeoutMs: 5_000,
    nodeFlags: SLOW_DISK_NODE_FLAGS,
    flagsOf: () => [`--auth_secret_file=${secretFile}`, `--users_file=${usersFile}`],
  });
  resources.defer(() => cluster.stop());
  const secretFile = join(cluster.folder, 'secret');
  const usersFile = join(cluster.folder, 'users.json');
  writeFileSync(secretFile, SECRET);
  const users = [
    ...APPLICATIONS.map((name) => ({ name })),
    { name: 'support', access: 'ReadOnly' as const },
  ];
  await writeUsersFile(
    usersFile,
    users.map((user) => ({ ...user, keyspace: 'shop', password: PASSWORD })),
  );
  await cluster.start();
  return { cluster, secretFile };
}

async function fill(redis: RawClient, prefix: string, keys: number): Promise<void> {
  for (let first = 0; first < keys; first += KEYS_IN_COMMAND) {
    const pairs = Array.from({ length: KEYS_IN_COMMAND }, (_, at) => [
      `${prefix}:${first + at}`,
      '1',
    ]);
    await redis.call('MSET', ...pairs.flat());
  }
}

/** Starts the incidents, which last until `resources` is disposed. `url` is that of a read-only user. */
export async function stageIncidents(resources: AsyncDisposableStack) {
  const causes = drawCauses();
  const { cluster, secretFile } = await startServers(resources);
  const logIn = async (user: string): Promise<RawClient> => {
    const redis = resources.use(await RawClient.connect(cluster.server(randomInt(3)).respPort));
    await redis.call('AUTH', user, PASSWORD);
    return redis;
  };
  const keepCalling = async (user: string, command: string): Promise<void> => {
    const redis = await logIn(user);
    const stop = new AbortController();
    const calls = (async () => {
      while (!stop.signal.aborted) await redis.call(...command.split(' ')).then(() => pause(250));
    })();
    resources.defer(() => {
      stop.abort();
      return calls;
    });
  };

  const redis = await logIn('checkout');
  for (const prefix of PREFIXES)
    await fill(redis, prefix, prefix === causes.leakingPrefix ? 5_000 : 400);
  const throttle = `CL.THROTTLE rate:acme 4 ${causes.tokensPerDay} 86400`;
  await redis.call(...throttle.split(' '), '5');
  await keepCalling('checkout', throttle);
  await redis.call('ATOMIC.LOCK', 'nightly', causes.holder, '3600000');
  await keepCalling('billing', `ATOMIC.LOCK nightly ${causes.waiter} 1000 WAIT 2000`);
  for (let caller = 0; caller < 6; caller++)
    await keepCalling(causes.hotUser, `GET ${causes.hotKey}`);
  await keepCalling(causes.resettingUser, 'SET stock:42 0');
  slowDisk(cluster.server(causes.slowMember), 300);
  return { cluster, causes, secretFile, url: urlOf('support', [cluster.server(0)]) };
}
