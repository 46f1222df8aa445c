import { randomUUID } from 'node:crypto';
import { isIPv4 } from 'node:net';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { KEEP_FORMAT_VARIABLE } from '../../common/model/oldest-release.ts';
import { withoutBrackets } from '../../common/model/host-port.ts';
import {
  readCommandLine,
  kebabCase,
  UsageError,
  validateFlags,
  type GivenFlags,
} from './command-line.ts';
import { readConfigFile } from './config-file.ts';
import { checkDevFlags, DEV_DEFAULTS, storedDevPeer } from './dev-server.ts';
import { isLoopback } from './loopback.ts';
import { serverFlagsSchema, type RawServerFlags } from './server-flags.ts';
import { parsePeerId, parsePeers, peerFields, type PeerId } from '../raft/index.ts';
import { reservePort } from '../ports/resources/listen.ts';
import { tlsOptionsOf, type TlsOptions } from './tls.ts';
import { sequenceRulesSchema } from '../../common/backup/sequence-rules.ts';
import type { SequenceRule } from '../../common/counters/sequences.ts';
import { messageOf } from '../../common/model/error.ts';
import { parseJson } from '../../common/files/parse-json.ts';

/** The server's options, parsed and validated both individually and against each other. */
export type ServerOptions = Omit<
  RawServerFlags,
  | 'peer'
  | 'conf'
  | 'group'
  | 'httpPort'
  | 'respPort'
  | 'config'
  | 'listenAddress'
  | 'dataPath'
  | 'sequences'
> & {
  readonly sequences: readonly SequenceRule[];
  readonly listenAddress: string;
  readonly peer: PeerId;
  /** The initial voters; empty if --conf was not given. */
  readonly conf: ReadonlySet<PeerId>;
  /** The first group serves calls that do not name a group. */
  readonly groups: readonly [ServerGroup, ...ServerGroup[]];
  /** 0 disables the HTTP port. */
  readonly httpPort: number;
  /** 0 disables the Redis port. */
  readonly respPort: number;
  /** The data directory, if the server has chosen it and must delete it on exit. */
  readonly temporaryPath?: string;
  /** Undefined if TLS is off. */
  readonly tls: TlsOptions | undefined;
};

/** A Raft group of this server and its data directory. */
export type ServerGroup = { readonly name: string; readonly dataPath: string };

export type ServerCommandLine =
  | { readonly type: 'run'; readonly options: ServerOptions }
  | { readonly type: 'print'; readonly text: string };

const HTTP_PORT_OFFSET = 100;
/** An unset variable in a template must not start a server without its protection. */
const NONEMPTY_FLAGS = ['usersFile', 'authSecretFile', 'tlsPath', 'config'];

const EPILOGUE = `Write a flag as --flag=value, --flag value or -flag=value, with hyphens or underscores.
Turn a boolean on with --flag, and off with --noflag. The file of --config uses the same names.

Exit codes:
  0   stopped on request
  1   failed while running
  64  invalid flags, config file, secret or certificates
  69  cannot listen on a port
  74  the disk fails, is corrupt or is full (with --inspect-on-corruption: only if it is full)
  77  the data directory is read-only or denies access
  78  the data directory is in use, or belongs to another group, peer or cluster,
      or the group needs another version of this program`;

export const SERVER_PROGRAM = {
  name: 'atomic-server',
  description:
    'Run one Atomicraft server, which stores counters and replicates them within a Raft group.',
  schema: serverFlagsSchema,
  epilogue: EPILOGUE,
};

/**
 * Reads the server's command line and config file, and reserves the free ports that they ask for.
 *
 * @throws UsageError with one line for each problem; ListenError; or RaftError if --dev cannot use
 * the data directory.
 */
export async function parseServerFlags(
  argv: readonly string[],
  version: string,
): Promise<ServerCommandLine> {
  const commandLine = readCommandLine({ ...SERVER_PROGRAM, version }, argv);
  if (commandLine.type === 'print') return commandLine;
  const { given } = commandLine;
  const path = given['config'];
  const fromFile: GivenFlags =
    typeof path === 'string' && path !== '' ? await readConfigFile(serverFlagsSchema, path) : {};
  const keepFormat = process.env[KEEP_FORMAT_VARIABLE];
  const fromEnvironment: GivenFlags = keepFormat === undefined ? {} : { keepFormat };
  const where = (name: string): string => {
    if (name in given) return `--${kebabCase(name)}`;
    if (name in fromFile) return `${String(path)}: ${kebabCase(name)}`;
    return name in fromEnvironment ? KEEP_FORMAT_VARIABLE : `--${kebabCase(name)}`;
  };
  const chosen = { ...fromEnvironment, ...fromFile, ...given };
  const empty = NONEMPTY_FLAGS.find((name) => chosen[name] === '');
  if (empty !== undefined)
    throw new UsageError(`${where(empty)}: the value is empty; give a path, or omit the flag`);
  const { dev } = validateFlags(serverFlagsSchema, chosen, where);
  if (dev) checkDevFlags(chosen);
  const flags = validateFlags(serverFlagsSchema, { ...defaultsOf(dev), ...chosen }, where);
  if (flags.port === 0) {
    return { type: 'run', options: await disposable(flags, dev || 'dataPath' in chosen) };
  }
  return { type: 'run', options: await (dev ? groupOfOne(flags) : combined(flags)) };
}

/** Returns true if deploy/entrypoint.mjs has started this process. */
export function isInImage(): boolean {
  return process.env['ATOMIC_IN_IMAGE'] === 'true';
}

/** Returns the defaults that --dev and the image replace. */
function defaultsOf(dev: boolean): GivenFlags {
  return {
    ...(dev && DEV_DEFAULTS),
    ...(isInImage() && { dataPath: '/data' }),
    // A published port does not lead to the container's loopback interface.
    ...(isInImage() && dev && { listenAddress: '::' }),
  };
}

/** Returns the options for --port=0. No other member can know that port, so the server is alone. */
async function disposable(flags: RawServerFlags, keepsData: boolean): Promise<ServerOptions> {
  if (flags.peer !== '' || flags.conf !== '') {
    throw new UsageError(
      '--port: 0 starts a new group of one server; omit --peer and --conf, or give a port',
    );
  }
  const host = withoutBrackets(flags.listenAddress) || '127.0.0.1';
  const port = await freePort(host);
  const httpHost = withoutBrackets(flags.httpAddress) || host;
  const dataPath = keepsData ? flags.dataPath : resolve(tmpdir(), `atomicraft-${randomUUID()}`);
  const options = await groupOfOne({
    ...flags,
    port,
    httpPort: flags.httpPort === 'auto' ? String(await freePort(httpHost)) : flags.httpPort,
    dataPath,
  });
  return keepsData ? options : { ...options, temporaryPath: dataPath };
}

/**
 * Returns the options of a server that is its group's only voter. No member dials its peer ID, so
 * the ID stays valid when the server's host or port changes.
 */
async function groupOfOne(flags: RawServerFlags): Promise<ServerOptions> {
  const stored = flags.dev ? await storedDevPeer(resolve(flags.dataPath)) : undefined;
  const peer = stored ?? `127.0.0.1:${flags.port}`;
  return combined({ ...flags, peer, conf: peer, initialState: 'new' });
}

function freePort(host: string): Promise<number> {
  return reservePort(host, { host: '--listen-address or --http-address', port: '--port' });
}

async function combined(flags: RawServerFlags): Promise<ServerOptions> {
  const peer = peerOf(flags);
  const httpPort = httpPortOf(flags);
  const listenAddress = listenAddressOf(flags.listenAddress, peer);
  const respPort =
    flags.respPort === 'auto' ? await freePort(listenAddress) : Number(flags.respPort);
  checkDistinctPorts(flags, httpPort, respPort);
  const tls = tlsOptionsOf(flags, [peerFields(peer).host, listenAddress]);
  if (flags.usersFile !== '' && flags.authSecretFile === '' && tls?.mode !== 'require') {
    throw new UsageError(
      '--users-file: protects nothing while any caller can act as an administrator; also give ' +
        '--auth-secret-file, or certificates with --tls-mode=require',
    );
  }
  return {
    ...flags,
    peer,
    conf: confOf(flags, peer),
    groups: groupsOf(flags.group, flags.dataPath),
    sequences: sequencesOf(flags.sequences),
    httpPort,
    respPort,
    listenAddress,
    httpAddress: withoutBrackets(flags.httpAddress) || listenAddress,
    tls,
  };
}

function sequencesOf(text: string): readonly SequenceRule[] {
  try {
    return text === '' ? [] : parseJson(sequenceRulesSchema, text);
  } catch (error) {
    throw new UsageError(`--sequences: ${messageOf(error)}; see --help for an example`);
  }
}

function peerOf(flags: RawServerFlags): PeerId {
  const text = flags.peer === '' ? `127.0.0.1:${flags.port}:0` : flags.peer;
  const parsed = parsePeerId(text);
  if (!parsed.ok) throw new UsageError(`--peer: ${parsed.reason}`);
  const fields = peerFields(parsed.peer);
  if (fields.role === 'witness') {
    throw new UsageError('--peer: witnesses (role 1) are not supported; use role 0');
  }
  if (fields.port === 0) throw new UsageError('--peer: the port must not be 0');
  if (fields.host === '0.0.0.0' || fields.host === '::') {
    throw new UsageError(
      `--peer: other members cannot connect to ${fields.host}; give this server's own address or name`,
    );
  }
  return parsed.peer;
}

function confOf(flags: RawServerFlags, peer: PeerId): ReadonlySet<PeerId> {
  const parsed = parsePeers(flags.conf);
  if (!parsed.ok) throw new UsageError(`--conf: ${parsed.reason}`);
  const { peers } = parsed;
  const witness = [...peers].find((member) => peerFields(member).role === 'witness');
  if (witness !== undefined) {
    throw new UsageError(`--conf: ${witness} is a witness (role 1); witnesses are not supported`);
  }
  if (flags.initialState === 'new' && peers.size === 0) {
    throw new UsageError(
      '--initial-state=new: a new group needs its voters; give them with --conf',
    );
  }
  if (flags.initialState === 'new' && !peers.has(peer)) {
    throw new UsageError(
      `--conf: does not contain this server's peer id ${peer}; correct --conf, or --peer and --port`,
    );
  }
  return peers;
}

function groupsOf(names: readonly string[], dataPath: string): [ServerGroup, ...ServerGroup[]] {
  const base = resolve(dataPath);
  const [first, ...others] = names;
  if (first === undefined) throw new UsageError('--group: expected at least one group name');
  // A single group uses braft's layout, with log, raft_meta and snapshot directly in the data path.
  if (others.length === 0) return [{ name: first, dataPath: base }];
  const group = (name: string) => ({ name, dataPath: resolve(base, name) });
  return [group(first), ...others.map(group)];
}

function httpPortOf(flags: RawServerFlags): number {
  const port = flags.httpPort === 'auto' ? flags.port + HTTP_PORT_OFFSET : Number(flags.httpPort);
  if (port > 65_535) {
    throw new UsageError(
      `--http-port: --port + ${HTTP_PORT_OFFSET} is above 65535; give a port, or 0 for none`,
    );
  }
  return port;
}

function checkDistinctPorts(
  { port, healthPort }: RawServerFlags,
  httpPort: number,
  respPort: number,
): void {
  const ports = { port, httpPort, healthPort, respPort };
  const flagOfPort = new Map<number, string>();
  for (const [flag, number] of Object.entries(ports)) {
    const other = flagOfPort.get(number);
    if (other !== undefined) {
      throw new UsageError(
        `--${kebabCase(flag)}: must differ from --${kebabCase(other)}; give another one, or 0 for none`,
      );
    }
    if (number !== 0) flagOfPort.set(number, flag);
  }
}

function listenAddressOf(given: string, peer: PeerId): string {
  if (given !== '') return withoutBrackets(given);
  const { host } = peerFields(peer);
  if (isLoopback(host)) return host === 'localhost' ? '127.0.0.1' : host;
  // A host name may resolve to addresses of either family.
  return isIPv4(host) ? '0.0.0.0' : '::';
}
