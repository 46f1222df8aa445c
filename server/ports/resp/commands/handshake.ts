// Commands that set up a connection.
import { DEFAULT_USER } from '../../../../proto/security/users-file.ts';
import type { Credentials } from '../../access/credentials.ts';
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
import { CommandError, LimitError, type Client, type Commands, type LoginPlan } from './command.ts';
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

export const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';

/** Each CLIENT GETNAME of a pipeline repeats the name. */
const NAME_BYTES_MAX = 1_024;
const PRINTABLE = /^[!-~]*$/;

function hello(request: Request, client: Client): Reply | LoginPlan {
  const protocol = request[1] === undefined ? client.protocol : protocolOf(request[1]);
  const { credentials, name = client.name } = parseHelloOptions(request);
  const reply = (): Reply => completeHello(client, protocol, name);
  if (credentials !== undefined) return logIn({ credentials, reply }, client);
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

function auth(request: Request, client: Client): Reply | LoginPlan {
  if (request.length > 3) throw syntaxError();
  const [, first = '', password] = request;
  if (password === undefined && !client.login.hasUsers) {
    throw new CommandError(
      'ERR AUTH <password> called without any password configured for the default user. Are you ' +
        'sure your configuration is correct?',
    );
  }
  const credentials = {
    user: password === undefined ? DEFAULT_USER : first,
    password: password ?? first,
  };
  return logIn({ credentials, reply: () => OK }, client);
}

/** Without users, any password is right for `default`, as in Valkey. */
function logIn(plan: LoginPlan, { login }: Client): Reply | LoginPlan {
  if (login.hasUsers) return plan;
  if (plan.credentials?.user === DEFAULT_USER) return plan.reply();
  throw new CommandError(WRONG_PASSWORD);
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
