// Every system runs as a cluster on Kubernetes does by default: with TLS on every connection, and
// with clients that log in with a password.
import { randomUUID } from 'node:crypto';
import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestAuthority, writeTlsFolder } from '../../../scripts/certificate-authority.ts';
import { writeUsersFile } from '../../support/processes/users.ts';

const MEMBER_NAME = 'member.test';
export const PASSWORD = 'the-password-of-the-benchmark';
/** Each has a keyspace of its own. Valkey has only the first. */
const USERS = ['default', 'lister'] as const;
export type User = (typeof USERS)[number];

/** The certificate that all servers share, and what makes them and their clients use it. */
export type Credentials = {
  readonly files: Readonly<Record<'ca' | 'cert' | 'key', string>>;
  /** The flags of our servers. */
  readonly flags: readonly string[];
  /** Those of them that a group with its own users needs. */
  readonly tlsFlags: readonly string[];
  /** Makes a program in Node, Go or Python trust the certificate, and gives it the password. */
  readonly env: Readonly<Record<string, string>>;
};

/** Writes the files into a folder that `running` removes. */
export async function createCredentials(running: AsyncDisposableStack): Promise<Credentials> {
  const { path } = running.use(await mkdtempDisposable(join(tmpdir(), 'bench-credentials-')));
  const authority = await TestAuthority.create('bench');
  const identity = await authority.issue({ names: [MEMBER_NAME, '127.0.0.1'] });
  writeTlsFolder(path, { ...identity, ca: authority.cert });
  const users = USERS.map((name) => ({ name, password: PASSWORD }));
  await writeUsersFile(join(path, 'users.json'), users);
  await writeFile(join(path, 'secret'), randomUUID(), { mode: 0o600 });
  const ca = join(path, 'ca.crt');
  const tlsFlags = [`--tls_path=${path}`, `--tls_peer_names=${MEMBER_NAME}`];
  return {
    files: { ca, cert: join(path, 'tls.crt'), key: join(path, 'tls.key') },
    tlsFlags,
    flags: [...tlsFlags, `--users_file=${path}/users.json`, `--auth_secret_file=${path}/secret`],
    env: { NODE_EXTRA_CA_CERTS: ca, SSL_CERT_FILE: ca, BENCH_PASSWORD: PASSWORD },
  };
}

/** Returns the URL for our clients, with the members in this order. */
export function urlOf(
  members: readonly { readonly port: number }[],
  { files }: Credentials,
  user: User = 'default',
): string {
  const hosts = members.map(({ port }) => `127.0.0.1:${port}`).join(',');
  return `atomicrafts://${user}:${PASSWORD}@${hosts}?ca=${encodeURIComponent(files.ca)}`;
}

/** Returns the URL for a Redis client that has the credentials' `env`. */
export function redisUrlOf(port: number, user: User = 'default'): string {
  return `rediss://${user}:${PASSWORD}@127.0.0.1:${port}`;
}
