import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { TestAuthority, writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { writeUsersFile } from '../../support/processes/users.ts';
import { AtomicraftServers } from '../systems/atomicraft-servers.ts';
import { memoryOf } from '../systems/process-usage.ts';
import { HANG_GUARD_MS } from '../systems/target.ts';

const HOST = '127.0.0.1';
const MEMBER_NAME = 'member.test';
const USER = { name: 'bench', password: 'the-password-of-the-benchmark' };
const FILL_IN_FLIGHT = 2_048;

export type CallersAt = 'leader' | 'followers';

type Terms = Readonly<{ keys: number; usesTls: boolean; callersAt: CallersAt }>;

/** A group that has the counters of a plan. */
export type Group = {
  /** It lists all members. Go and Python call the first, and JavaScript finds the leader. */
  readonly url: string;
  /** The leader's Redis port. With TLS, its parameter `ca` is the file of the authority. */
  readonly redisUrl: string;
  /** Reads the sum of the counters. */
  readonly total: () => Promise<bigint>;
  /** Returns the peak resident memory of each member in MiB, the leader's first. */
  readonly peaksMib: () => Promise<number[]>;
};

/** Starts a group, and sets its counters `key:0` to `key:<keys - 1>` to 1. */
export async function startGroup(
  running: AsyncDisposableStack,
  { keys, usesTls, callersAt }: Terms,
  stop: AbortSignal,
): Promise<Group> {
  const security = usesTls ? await secure(running) : undefined;
  const flags = security?.flags ?? [];
  const servers = running.use(await AtomicraftServers.start({ resp: true, flags }));
  const urlOf = (scheme: string, hosts: string): string =>
    security === undefined
      ? `${scheme}://${hosts}`
      : `${scheme}s://${USER.name}:${USER.password}@${hosts}?ca=${encodeURIComponent(security.ca)}`;
  const leader = await servers.cluster.leader();
  const followers = servers.cluster.servers.filter((one) => one !== leader);
  const members = callersAt === 'leader' ? [leader, ...followers] : [...followers, leader];
  const url = urlOf('atomicraft', members.map(({ port }) => `${HOST}:${port}`).join(','));
  const client = running.use(connect({ url, timeoutMs: HANG_GUARD_MS }));
  let next = 0;
  const fill = async (): Promise<void> => {
    while (next < keys && !stop.aborted) await client.add(`key:${next++}`);
  };
  await Promise.all(Array.from({ length: FILL_IN_FLIGHT }, fill));
  const { respPort } = await servers.cluster.leader();
  const peaksMib = async (): Promise<number[]> => {
    const { leader, followers } = await servers.pids();
    return [leader, ...followers].map((pid) => memoryOf(pid).residentPeak);
  };
  const redisUrl = urlOf('redis', `${HOST}:${respPort}`);
  return { url, redisUrl, total: () => totalOf(client), peaksMib };
}

/** The clients log in with a password, because Python's cannot present a certificate. */
async function secure(
  running: AsyncDisposableStack,
): Promise<{ readonly flags: readonly string[]; readonly ca: string }> {
  const folder = running.use(mkdtempDisposableSync(join(tmpdir(), 'clients-bench-'))).path;
  const authority = await TestAuthority.create('clients');
  const [tls, users] = [join(folder, 'tls'), join(folder, 'users.json')];
  const identity = await authority.issue({ names: [MEMBER_NAME, HOST] });
  writeTlsFolder(tls, { ...identity, ca: authority.cert });
  await writeUsersFile(users, [USER]);
  const flags = [`--tls_path=${tls}`, `--tls_peer_names=${MEMBER_NAME}`, `--users_file=${users}`];
  return { flags, ca: join(tls, 'ca.crt') };
}

async function totalOf(client: AtomicClient): Promise<bigint> {
  // A listing may repeat a key.
  const values = new Map<string, bigint>();
  for await (const { name, value } of client.list({ prefix: 'key:', pageSize: 1_000 })) {
    values.set(name, value);
  }
  return [...values.values()].reduce((sum, value) => sum + value, 0n);
}
