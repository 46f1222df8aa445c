// The flags with which a command finds its servers and identifies its caller.
import { InvalidArgumentError, Option, type Command } from 'commander';
import type { AccessOptions } from '../../../client/connection/access.ts';
import type { ClientTls } from '../../../client/connection/tls.ts';
import {
  CA_FILE_VARIABLE,
  SERVER_NAMES_VARIABLE,
  URL_VARIABLE,
  parseUrl,
  type ConnectionUrl,
} from '../../../client/connection/url.ts';
import { messageOf } from '../../../common/model/error.ts';
import { checkKeyspaceName } from '../../../common/model/keyspace.ts';
import { ExitError, EXIT } from '../exit-code.ts';

export type AccessFlags = {
  readonly url?: string | undefined;
  readonly authSecretFile: string;
  readonly keyspace?: string;
  readonly tlsPath: string;
  readonly tlsCaFile: string;
  readonly tlsServerNames: string;
  readonly tlsMode: 'prefer' | 'require';
};

/**
 * What a command does if neither flags nor the environment name servers: it calls those of
 * `npm start`; it fails, because it can lose data; or it continues with `conf` undefined.
 */
export type ServersFallback = 'local' | 'fail' | 'none';

/** Addresses of the servers that `npm start` runs. */
const LOCAL_SERVERS = '127.0.0.1:8300,127.0.0.1:8301,127.0.0.1:8302';

/**
 * Declares `--url`, `--conf`, `--auth-secret-file` and the TLS flags. Before the action runs, `conf`
 * becomes the hosts of the URL, unless the command line gives it.
 */
export function withAccessFlags(command: Command, fallback: ServersFallback): Command {
  const url = new Option(
    '--url <url>',
    'atomicraft://USER:PASSWORD@HOST:PORT, or atomicrafts:// for TLS; prefer the environment, ' +
      'because other users of the host can see arguments',
  );
  const conf = new Option(
    '--conf <peers>',
    'one or more servers of the group, as HOST:PORT,HOST:PORT' +
      (fallback === 'fail' ? '; required without --url' : ''),
  );
  const secret = new Option(
    '--auth-secret-file <file>',
    "file with the cluster's shared secret, which identifies the administrator",
  );
  return withTlsFlags(command)
    .addOption(url.env(URL_VARIABLE))
    .addOption(conf.env('ATOMIC_CONF').default(fallback === 'local' ? LOCAL_SERVERS : undefined))
    .addOption(secret.env('ATOMIC_AUTH_SECRET_FILE').default('', 'none'))
    .hook('preAction', () => {
      resolveServers(command);
      if (fallback === 'fail') checkHasServers(command);
    });
}

/** The advice for a command that finds nothing, perhaps because it looked in the wrong keyspace. */
export const KEYSPACE_ADVICE =
  'if you are the administrator, pass --keyspace with a name from atomic admin list_keyspaces';

/** Declares `--keyspace`. */
export function withKeyspaceFlag(command: Command): Command {
  return command.option(
    '--keyspace <name>',
    'for an administrator: the keyspace to use, instead of the one named "default"',
    keyspaceName,
  );
}

/** Parses the name of a keyspace or a user. */
export function keyspaceName(text: string): string {
  const fault = checkKeyspaceName(text);
  if (fault === undefined) return text;
  throw new InvalidArgumentError(`it ${fault}.`);
}

/** Returns the options of an administrative command, which prefers the secret to a password. */
export function accessOptionsOf(flags: AccessFlags): AccessOptions {
  const { url, authSecretFile, keyspace } = flags;
  return { url, authSecretFile, keyspace, tls: tlsOf(flags) };
}

/**
 * Returns the options of a counter command. It acts as the URL's user, even in a member's pod, where
 * the environment also has the secret. `--keyspace` selects the administrator.
 */
export function userAccessOptionsOf(flags: AccessFlags): AccessOptions {
  const { url, keyspace } = flags;
  const hasPassword = url !== undefined && checkedUrl(url).authorization !== undefined;
  const isUser = hasPassword && keyspace === undefined;
  return accessOptionsOf(isUser ? { ...flags, authSecretFile: '' } : flags);
}

function withTlsFlags(command: Command): Command {
  const path = new Option('--tls-path <folder>', 'directory with tls.crt, tls.key and ca.crt');
  const ca = new Option(
    '--tls-ca-file <file>',
    'file with the CA certificates to trust, for TLS without a client certificate',
  );
  const names = new Option(
    '--tls-server-names <names>',
    "names expected in the servers' certificates",
  );
  const mode = new Option(
    '--tls-mode <mode>',
    '"require" accepts only servers with TLS, and "prefer" also those without',
  );
  return command
    .addOption(path.env('ATOMIC_TLS_PATH').default('', 'none'))
    .addOption(ca.env(CA_FILE_VARIABLE).default('', 'none'))
    .addOption(names.env(SERVER_NAMES_VARIABLE).default('', 'the hosts that are dialed'))
    .addOption(mode.env('ATOMIC_TLS_MODE').choices(['prefer', 'require']).default('require'));
}

function resolveServers(command: Command): void {
  const { url = '' } = command.opts<AccessFlags>();
  const isGiven = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
  // The password in the environment is not sent to servers that the command line has chosen.
  if (url === '' || (isGiven('conf') && !isGiven('url'))) {
    command.setOptionValue('url', undefined);
    return;
  }
  const { servers, tls } = checkedUrl(url);
  if (!isGiven('conf')) command.setOptionValue('conf', servers);
  // As in the clients, the URL takes precedence over the other variables.
  const parameters = { tlsCaFile: tls?.caFile, tlsServerNames: tls?.serverNames };
  for (const [name, value] of Object.entries(parameters)) {
    const isOfEnvironment = command.getOptionValueSource(name) === 'env';
    if (isOfEnvironment && value !== undefined) command.setOptionValue(name, value);
  }
}

function checkHasServers(command: Command): void {
  const { conf = '' } = command.opts<{ readonly conf?: string }>();
  if (conf !== '') return;
  throw new ExitError(
    `${command.name()} can lose data, so it does not default to the local servers; name the ` +
      `group with --conf=HOST:PORT or --url, or with ATOMIC_CONF or ${URL_VARIABLE}`,
    EXIT.badInput,
  );
}

/** Not a parser of the option, because commander would quote the value in its error. */
function checkedUrl(url: string): ConnectionUrl {
  try {
    return parseUrl(url);
  } catch (error) {
    throw new ExitError(`--url or ${URL_VARIABLE}: ${messageOf(error)}`, EXIT.badInput);
  }
}

/** Returns the TLS settings from the flags, or undefined for plaintext. */
function tlsOf(flags: AccessFlags): ClientTls | undefined {
  const { url, tlsPath, tlsCaFile, tlsServerNames, tlsMode: mode } = flags;
  const settings = { serverNames: tlsServerNames || undefined, mode };
  // A CA file selects TLS without a certificate, even where the environment has one.
  if (tlsCaFile !== '') return { ...settings, caFile: tlsCaFile };
  if (tlsPath !== '') return { ...settings, folder: tlsPath };
  return url !== undefined && checkedUrl(url).tls !== undefined ? settings : undefined;
}
