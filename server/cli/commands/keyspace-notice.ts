// Tells an administrator who has named no keyspace which one a command uses.
import { once } from 'node:events';
import { Metadata } from '@grpc/grpc-js';
import type { Command } from 'commander';
import { accessOf, type Access, type AccessOptions } from '../../../client/connection/access.ts';
import { GROUP_METADATA } from '../../../common/grpc/call-metadata.ts';
import { KEYSPACE_METADATA } from '../../../common/model/keyspace.ts';
import { parsePeers, peerAddress } from '../../../common/model/peer-id.ts';
import { AtomicServiceService } from '../../../proto/gen/atomic/v1/atomic.ts';
import { printableName, type Terminal } from '../terminal.ts';
import { userAccessOptionsOf, type AccessFlags } from './access-flags.ts';
import type { GroupFlags } from './arguments.ts';

/** The longest delay of a command whose servers do not respond. */
const WAIT_MS_MAX = 2_000;

/**
 * Makes a command with `--keyspace` print its keyspace first, if the group has others.
 *
 * @param optionsOf - returns the credentials that the command uses.
 */
export function withKeyspaceNotice(
  command: Command,
  terminal: Terminal,
  optionsOf: (flags: AccessFlags) => AccessOptions = userAccessOptionsOf,
): Command {
  return command.hook('preAction', async () => {
    const flags = command.opts<GroupFlags>();
    const options = optionsOf(flags);
    const mayAdminister = options.authSecretFile !== '' || options.tls?.folder !== undefined;
    if (!mayAdminister || options.keyspace !== undefined) return;
    // The command itself reports wrong flags, wrong credentials and outages.
    const keyspace = await chosenKeyspace(flags, options).catch(() => undefined);
    if (keyspace === undefined) return;
    const name = printableName(keyspace);
    terminal.warn(`atomic: using the keyspace ${name}; select another with --keyspace`);
  });
}

/** Returns the keyspace that the first server to respond has chosen among several. */
async function chosenKeyspace(
  flags: GroupFlags,
  options: AccessOptions,
): Promise<string | undefined> {
  const access = accessOf(options, flags.conf);
  using _pool = access.pool;
  const parsed = parsePeers(flags.conf);
  const addresses = parsed.ok ? Array.from(parsed.peers, peerAddress) : [];
  const answered = new AbortController();
  const signal = AbortSignal.any([answered.signal, AbortSignal.timeout(WAIT_MS_MAX)]);
  const asked = addresses.map((address) => streamHeaders(address, access, flags.group, signal));
  const headers = await Promise.any(asked).finally(() => {
    answered.abort();
  });
  return headers.get(KEYSPACE_METADATA)[0]?.toString();
}

/**
 * Opens an empty `Session` stream. Unlike `ListKeyspaces`, it is no denied call in the server's log
 * if the certificate turns out to be a user's.
 */
async function streamHeaders(
  address: string,
  { pool, credentials }: Access,
  group: string,
  signal: AbortSignal,
): Promise<Metadata> {
  const { path, requestSerialize, responseDeserialize } = AtomicServiceService.session;
  const metadata = credentials.addTo(new Metadata());
  metadata.set(GROUP_METADATA, group);
  const stream = pool
    .to(address)
    .atomic.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, metadata);
  // Cancelling emits an error after the wait has ended.
  stream.on('error', () => undefined);
  try {
    const [headers] = (await once(stream, 'metadata', { signal })) as [Metadata];
    return headers;
  } finally {
    stream.cancel();
  }
}
