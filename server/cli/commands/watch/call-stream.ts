// The stream of calls that `top` and `monitor` read.
import { addAbortListener } from 'node:events';
import { performance } from 'node:perf_hooks';
import process from 'node:process';
import { Metadata, status, type ServiceError } from '@grpc/grpc-js';
import type { Command } from 'commander';
import { MembershipClient } from '../../../../client/admin/membership-client.ts';
import { DEFAULT_TIMEOUT_MS } from '../../../../client/api/connect-options.ts';
import { accessOf, type Access } from '../../../../client/connection/access.ts';
import { noConnectionText } from '../../../../client/errors/failure.ts';
import { MembershipError } from '../../../../client/errors/membership-error.ts';
import { isServiceError } from '../../../../common/grpc/unary-call.ts';
import { messageOf } from '../../../../common/model/error.ts';
import { DEFAULT_KEYSPACE } from '../../../../common/model/keyspace.ts';
import { parsePeers, peerAddress, shortPeerIds } from '../../../../common/model/peer-id.ts';
import { printable } from '../../../../common/text/printable.ts';
import {
  WatchServiceService,
  type MissingMember,
  type WatchCallsRequest,
  type WatchCallsResponse,
  type WatchedCall,
} from '../../../../proto/gen/atomic/v1/watch.ts';
import { EXIT, ExitError } from '../../exit-code.ts';
import { pauseFor, printableName } from '../../terminal.ts';
import { userAccessOptionsOf, withKeyspaceFlag } from '../access-flags.ts';
import { seconds, withGroupFlags, type GroupFlags } from '../arguments.ts';

export type WatchFlags = GroupFlags & { readonly duration: number };

const PAUSE_MS = 100;
const QUERY_TIMEOUT_MS = 2_000;
const FIRST_RESPONSE_TIMEOUT_MS = 5_000;
/** Another member would give the same answer, or would multiply the limit on watchers. */
const FINAL_CODES: ReadonlySet<status> = new Set([
  status.UNAUTHENTICATED,
  status.PERMISSION_DENIED,
  status.INVALID_ARGUMENT,
  status.NOT_FOUND,
  status.RESOURCE_EXHAUSTED,
]);

const NOTES = `
A call is "denied" if a built-in rate, bound, reservation or lock rejects it,
also inside a script. If Lua code or the application decides, as in most Redis
rate limiters, the call is "ok": look for such keys among the hottest.

With kubectl exec, pass -it or --duration, or the command can outlive kubectl.`;

/** Declares the prefix, `--duration`, `--keyspace` and the group flags. */
export function withWatchFlags(command: Command): Command {
  command
    .argument('[prefix]', 'watch only the keys that start with this text', '')
    .option('--duration <seconds>', 'stop after this time; 0 runs until Ctrl-C', seconds, 0)
    .addHelpText('after', NOTES);
  return withKeyspaceFlag(withGroupFlags(command, DEFAULT_TIMEOUT_MS));
}

type Reader = {
  readonly stop: AbortSignal;
  readonly receive: (response: WatchCallsResponse) => void;
  readonly warn: (text: string) => void;
};

/**
 * Reads the calls of all members through one server, and moves to another if that fails. It ends
 * at `stop`, or `--duration` after the first response.
 *
 * @throws ExitError if a server rejects the watcher, or none responds within `--timeout-ms`.
 */
export async function readCalls(flags: WatchFlags, prefix: string, reader: Reader): Promise<void> {
  if (prefix.includes('*')) {
    reader.warn('atomic: warning: the prefix is not a pattern, so * matches only itself');
  }
  const addresses = addressesOf(flags);
  const access = checkedAccess(flags);
  using pool = access.pool;
  if (addresses.length > 1) await checkOneGroup(flags);
  const request = { group: flags.group, prefix, anonymous: false, administrator: false };
  const elapsed = new AbortController();
  const stop = AbortSignal.any([reader.stop, elapsed.signal]);
  const failures = new Map<string, string>();
  let timer: NodeJS.Timeout | undefined;
  let heardAt = performance.now();
  const receive = (response: WatchCallsResponse): void => {
    if (flags.duration > 0)
      timer ??= setTimeout(elapsed.abort.bind(elapsed), flags.duration * 1_000).unref();
    heardAt = performance.now();
    failures.clear();
    reader.receive(response);
  };
  for (let attempt = 0; !stop.aborted; attempt++) {
    const address = addresses[attempt % addresses.length] ?? '';
    const startedAt = performance.now();
    const failure = await readFrom(address, access, request, { ...reader, stop, receive });
    if (failure === undefined) return;
    if (heardAt > startedAt) {
      reader.warn(`atomic: warning: calls are missing until the stream is open again: ${failure}`);
      heardAt = performance.now();
    }
    failures.set(address, failure);
    if (failures.size === addresses.length && performance.now() - heardAt > flags.timeoutMs) {
      throw new ExitError(`cannot watch calls: ${[...failures.values()].join('; ')}`, EXIT.failed);
    }
    // Behind a Service, a new connection can reach another member.
    pool.drop(address);
    await pauseFor(PAUSE_MS, stop);
  }
}

/** @throws MembershipError if the addresses lead to several groups. The stream reports other failures. */
async function checkOneGroup(flags: WatchFlags): Promise<void> {
  await using client = membershipClientOf(flags);
  await client.getLeader().catch((error: unknown) => {
    if (error instanceof MembershipError && error.isAmbiguous) throw error;
  });
}

function membershipClientOf(flags: WatchFlags): MembershipClient {
  const options = {
    group: flags.group,
    conf: flags.conf,
    timeoutMs: QUERY_TIMEOUT_MS,
    maxRetry: 0,
  };
  return new MembershipClient({ ...options, ...userAccessOptionsOf(flags) });
}

/** Returns why the stream has ended, or undefined if it was stopped. */
async function readFrom(
  address: string,
  { pool, credentials }: Access,
  request: WatchCallsRequest,
  { stop, receive }: Reader,
): Promise<string | undefined> {
  const { path, requestSerialize, responseDeserialize } = WatchServiceService.watchCalls;
  const metadata = credentials.addTo(new Metadata());
  const stream = pool
    .to(address)
    .atomic.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request, metadata);
  const responses: AsyncIterable<WatchCallsResponse> = stream;
  const cancel = stream.cancel.bind(stream);
  using timeout = setTimeout(cancel, FIRST_RESPONSE_TIMEOUT_MS);
  using _listener = addAbortListener(stop, cancel);
  try {
    for await (const response of responses) {
      clearTimeout(timeout);
      receive(response);
      // The server drops calls meanwhile, so a slow pipe does not fill this process's memory.
      while (process.stdout.writableNeedDrain && !stop.aborted) await pauseFor(PAUSE_MS, stop);
    }
    return `${address} ended the stream`;
  } catch (error) {
    if (!isServiceError(error)) throw error;
    return stop.aborted ? undefined : address + transientFailure(error, pool.usesTls);
  }
}

/** Returns the text that follows the server's address. @throws ExitError if the error is final. */
function transientFailure(error: ServiceError, usesTls: boolean): string {
  const { code } = error;
  const details = printable(error.details);
  if (FINAL_CODES.has(code)) {
    throw new ExitError(details, code === status.INVALID_ARGUMENT ? EXIT.badInput : EXIT.failed);
  }
  if (code === status.CANCELLED) return ' does not respond';
  return noConnectionText(error, usesTls) ?? `: ${details}`;
}

function addressesOf({ conf }: WatchFlags): string[] {
  const parsed = parsePeers(conf);
  const addresses = parsed.ok ? Array.from(parsed.peers, peerAddress) : [];
  if (addresses.length > 0) return [...new Set(addresses)];
  throw new ExitError('--conf: expected comma-separated addresses as host:port', EXIT.badInput);
}

function checkedAccess(flags: WatchFlags): Access {
  try {
    return accessOf(userAccessOptionsOf(flags), flags.conf);
  } catch (error) {
    throw new ExitError(messageOf(error), EXIT.badInput);
  }
}

/**
 * Returns a warning if `--keyspace` may be misspelled. That is no error, because a keyspace exists
 * only after its first write.
 */
export async function checkKeyspace(flags: WatchFlags): Promise<string | undefined> {
  const { keyspace = DEFAULT_KEYSPACE } = flags;
  if (keyspace === DEFAULT_KEYSPACE) return undefined;
  try {
    await using client = membershipClientOf(flags);
    if ((await client.listKeyspaces()).some(({ name }) => name === keyspace)) return undefined;
  } catch {
    // Watching must work without the list, and reports wrong flags and credentials itself.
    return undefined;
  }
  return `atomic: warning: the keyspace ${keyspace} held no data when this command started; check its name with atomic admin list_keyspaces`;
}

/** Returns a hint if an administrator watches the default keyspace without having chosen it. */
export function keyspaceHint(flags: WatchFlags, watched: string): string | undefined {
  if (flags.keyspace !== undefined || watched !== DEFAULT_KEYSPACE) return undefined;
  const mayAdminister = userAccessOptionsOf(flags).authSecretFile !== '' || flags.tlsPath !== '';
  if (!mayAdminister) return undefined;
  return 'an administrator selects another keyspace with --keyspace; atomic admin list_keyspaces lists them';
}

export function keyText({ key, database }: Pick<WatchedCall, 'key' | 'database'>): string {
  const name = key === '' ? '(no key)' : printableName(key);
  return database === 0 ? name : `${name} (database ${database})`;
}

export function callerText({ user, address }: Pick<WatchedCall, 'user' | 'address'>): string {
  return user === '' ? '(hidden)' : printableName(`${user}@${address}`);
}

export function outcomeText({ outcome, cause }: Pick<WatchedCall, 'outcome' | 'cause'>): string {
  return printableName(cause === '' ? outcome : `${outcome} (${cause})`);
}

export function missingText({ member, reason }: MissingMember): string {
  return printable(`the calls at ${shortPeerIds(member)} are missing: ${reason}`);
}

export function droppedText(calls: number): string {
  return `${calls} calls were dropped because they were read too slowly`;
}
