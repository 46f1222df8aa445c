// Commands that set up a connection.
import {
  OK,
  array,
  bulk,
  integer,
  map,
  nil,
  simple,
  type Protocol,
  type Reply,
} from '../protocol/reply.ts';
import type { Request } from '../protocol/request-parser.ts';
import { argument, integerOf, syntaxError } from './arguments.ts';
import { CommandError, LimitError, type Client, type Commands } from './command.ts';
import { REDIS_VERSION } from './server.ts';

export const HANDSHAKE_COMMANDS: Commands = {
  hello: { arity: -1, plan: hello },
  auth: { arity: -2, plan: auth },
  // These have no effect outside cluster mode. Some modes of valkey-cli send them anyway.
  readonly: { arity: 1, plan: () => OK },
  readwrite: { arity: 1, plan: () => OK },
  'client|help': {
    arity: 2,
    plan: () => array(['ID', 'GETNAME', 'SETNAME <name>', 'SETINFO <option> <value>'].map(simple)),
  },
  'client|id': { arity: 2, plan: (_request, { id }) => integer(id) },
  'client|getname': {
    arity: 2,
    plan: (_request, { name, protocol }) => (name === undefined ? nil(protocol) : bulk(name)),
  },
  'client|setname': { arity: 3, plan: setName },
  'client|setinfo': { arity: 4, plan: setInfo },
};

const DEFAULT_USER = 'default';
/** Each CLIENT GETNAME of a pipeline repeats the name. */
const NAME_BYTES_MAX = 1_024;
const PRINTABLE = /^[!-~]*$/;

type Credentials = { readonly user: string; readonly password: string };

function hello(request: Request, client: Client): Reply {
  const protocol = request[1] === undefined ? client.protocol : protocolOf(request[1]);
  const { credentials, name = client.name } = parseHelloOptions(request);
  if (credentials !== undefined) authenticate(credentials, client);
  if (!client.isAuthenticated) {
    throw new CommandError(
      'NOAUTH HELLO must be called with the client already authenticated; send AUTH first, or ' +
        'HELLO <protocol> AUTH default <password>',
    );
  }
  client.protocol = protocol;
  client.name = name === '' ? undefined : name;
  return map(protocol, {
    server: bulk('atomicraft'),
    version: bulk(REDIS_VERSION),
    proto: integer(protocol),
    id: integer(client.id),
    mode: bulk('standalone'),
    role: bulk('master'),
    modules: array([]),
  });
}

function protocolOf(text: string): Protocol {
  const version = Number(integerOf(text, 'Protocol version'));
  if (version === 2 || version === 3) return version;
  throw new CommandError('NOPROTO unsupported protocol version');
}

function parseHelloOptions(request: Request): { credentials?: Credentials; name?: string } {
  const options: { credentials?: Credentials; name?: string } = {};
  for (let at = 2; at < request.length; at++) {
    const option = argument(request, at);
    const remaining = request.length - at - 1;
    if (option.toLowerCase() === 'auth' && remaining >= 2) {
      options.credentials = { user: argument(request, ++at), password: argument(request, ++at) };
    } else if (option.toLowerCase() === 'setname' && remaining >= 1) {
      options.name = nameOf(argument(request, ++at));
    } else {
      throw new CommandError(`ERR Syntax error in HELLO option '${option}'`);
    }
  }
  return options;
}

function auth(request: Request, client: Client): Reply {
  if (request.length > 3) throw syntaxError();
  const hasUser = request.length === 3;
  if (!hasUser && client.server.acceptsPassword === undefined) {
    throw new CommandError(
      'ERR AUTH <password> called without any password configured for the default user. Are you ' +
        'sure your configuration is correct?',
    );
  }
  const user = hasUser ? argument(request, 1) : DEFAULT_USER;
  authenticate({ user, password: argument(request, request.length - 1) }, client);
  return OK;
}

function authenticate({ user, password }: Credentials, client: Client): void {
  if (user !== DEFAULT_USER || client.server.acceptsPassword?.(password) === false) {
    if (client.server.acceptsPassword !== undefined) client.sentWrongPassword();
    throw new CommandError('WRONGPASS invalid username-password pair or user is disabled.');
  }
  client.isAuthenticated = true;
}

function setName(request: Request, client: Client): Reply {
  const name = nameOf(argument(request, 2));
  client.name = name === '' ? undefined : name;
  return OK;
}

/** Validates the attribute and discards it, because no command lists the clients. */
function setInfo(request: Request): Reply {
  const attribute = argument(request, 2);
  if (!['lib-name', 'lib-ver'].includes(attribute.toLowerCase())) {
    throw new CommandError(`ERR Unrecognized option '${attribute}'`);
  }
  printable(argument(request, 3), attribute);
  return OK;
}

/** Copies the name, because an argument keeps its whole chunk of input in memory. */
function nameOf(text: string): string {
  if (text.length <= NAME_BYTES_MAX) return structuredClone(printable(text, 'Client names'));
  throw new LimitError(`ERR a client name may have at most ${NAME_BYTES_MAX} bytes; shorten it`);
}

function printable(text: string, subject: string): string {
  if (PRINTABLE.test(text)) return text;
  throw new CommandError(`ERR ${subject} cannot contain spaces, newlines or special characters.`);
}
