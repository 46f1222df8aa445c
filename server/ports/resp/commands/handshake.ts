// Commands that set up a connection.
import { DEFAULT_USER } from '../../../../common/security/users-file.ts';
import { namesOtherUser, type Credentials } from '../../access/credentials.ts';
import { CommandError, LimitError, syntaxError } from '../protocol/errors.ts';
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
import type { Request } from '../protocol/request.ts';
import { integerAt } from './arguments.ts';
import type { Client, Commands, LoginChange } from './command.ts';
import { REDIS_VERSION } from './server.ts';

export const HANDSHAKE_COMMANDS: Commands = {
  hello: { arity: -1, decode: hello },
  auth: { arity: -2, decode: auth },
  // These have no effect outside cluster mode. Some modes of valkey-cli send them anyway.
  readonly: { arity: 1, decode: () => OK },
  readwrite: { arity: 1, decode: () => OK },
  'client|help': {
    arity: 2,
    decode: () =>
      array(['ID', 'GETNAME', 'SETNAME <name>', 'SETINFO <option> <value>'].map(simple)),
  },
  'client|id': { arity: 2, decode: (_request, { id }) => integer(id) },
  'client|getname': {
    arity: 2,
    decode: (_request, { name, protocol }) => (name === undefined ? nil(protocol) : bulk(name)),
  },
  'client|setname': { arity: 3, decode: setName },
  'client|setinfo': { arity: 4, decode: setInfo },
};

export const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';

/** Each CLIENT GETNAME of a pipeline repeats the name. */
const NAME_BYTES_MAX = 1_024;
const PRINTABLE = /^[!-~]*$/;

function hello(request: Request, client: Client): Reply | LoginChange {
  const protocol = request.length === 1 ? client.protocol : protocolOf(request);
  const { credentials, name = client.name } = parseHelloOptions(request);
  const reply = (): Reply => completeHello(client, protocol, name);
  if (credentials !== undefined) return logIn(credentials, reply, client);
  if (client.login.identity !== undefined) return reply();
  throw new CommandError(
    'NOAUTH HELLO must be called with the client already authenticated; send AUTH first, or ' +
      'HELLO <protocol> AUTH <user> <password>',
  );
}

function completeHello(client: Client, protocol: Protocol, name: string | undefined): Reply {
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

function protocolOf(request: Request): Protocol {
  const version = Number(integerAt(request, 1, 'Protocol version'));
  if (version === 2 || version === 3) return version;
  throw new CommandError('NOPROTO unsupported protocol version');
}

function parseHelloOptions(request: Request): { credentials?: Credentials; name?: string } {
  const options: { credentials?: Credentials; name?: string } = {};
  for (let at = 2; at < request.length; at++) {
    const option = request.text(at);
    const remaining = request.length - at - 1;
    if (option.toLowerCase() === 'auth' && remaining >= 2) {
      options.credentials = { user: request.text(++at), password: request.text(++at) };
    } else if (option.toLowerCase() === 'setname' && remaining >= 1) {
      options.name = nameOf(request.text(++at));
    } else {
      throw new CommandError(`ERR Syntax error in HELLO option '${option}'`);
    }
  }
  return options;
}

function auth(request: Request, client: Client): Reply | LoginChange {
  if (request.length > 3) throw syntaxError();
  const [first = '', password] = request.texts(1);
  const credentials = {
    user: password === undefined ? DEFAULT_USER : first,
    password: password ?? first,
  };
  // ioredis continues after this error, so `USER:PASSWORD` must not get it.
  if (password === undefined && !client.login.hasUsers && !namesOtherUser(credentials)) {
    throw new CommandError(
      'ERR AUTH <password> called without any password configured for the default user. Are you ' +
        'sure your configuration is correct?',
    );
  }
  return logIn(credentials, () => OK, client);
}

/** A login that changes nothing is answered at once, so that a transaction may contain it. */
function logIn(
  credentials: Credentials,
  reply: () => Reply,
  { login }: Client,
): Reply | LoginChange {
  const changesNothing = !login.hasUsers && login.isInitial && !namesOtherUser(credentials);
  return changesNothing ? reply() : { type: 'login', credentials, reply };
}

function setName(request: Request, client: Client): Reply {
  const name = nameOf(request.text(2));
  client.name = name === '' ? undefined : name;
  return OK;
}

/** Validates the attribute and discards it, because no command lists the clients. */
function setInfo(request: Request): Reply {
  const attribute = request.text(2);
  if (!['lib-name', 'lib-ver'].includes(attribute.toLowerCase())) {
    throw new CommandError(`ERR Unrecognized option '${attribute}'`);
  }
  printable(request.text(3), attribute);
  return OK;
}

function nameOf(text: string): string {
  if (text.length <= NAME_BYTES_MAX) return printable(text, 'Client names');
  throw new LimitError(`ERR a client name may have at most ${NAME_BYTES_MAX} bytes; shorten it`);
}

function printable(text: string, subject: string): string {
  if (PRINTABLE.test(text)) return text;
  throw new CommandError(`ERR ${subject} cannot contain spaces, newlines or special characters.`);
}
