import type { IncomingHttpHeaders } from 'node:http2';
import { status } from '@grpc/grpc-js';
import { RaftError } from '../../../../common/model/error.ts';
import {
  DEFAULT_KEYSPACE,
  KEYSPACE_METADATA,
  checkKeyspaceName,
} from '../../../../common/model/keyspace.ts';
import { SECRET_METADATA } from '../../../../common/security/secret-file.ts';
import { grpcErrorOf } from '../../../raft/transport/grpc-status.ts';
import type { SharedSecret } from '../../../raft/transport/shared-secret.ts';
import { credentialsOfHeader, namesOtherUser, type Credentials } from '../../access/credentials.ts';
import { Identity } from '../../access/identity.ts';
import type { Users } from '../../access/users.ts';
import { checkRole } from '../../tls/caller-role.ts';
import type { CallStatus } from './call-status.ts';
import type { Http2Connection } from './http2-connection.ts';
import type { MethodRule } from './method-rules.ts';
import type { LogLimiter } from '../../../../common/logging/log-limiter.ts';

const MISSING_SECRET =
  'authentication failed: pass --auth-secret-file with the secret that the servers of this cluster use';
const WRONG_SECRET =
  "authentication failed: the caller's secret is wrong; compare its --auth-secret-file with the server's";
const MISSING_CREDENTIALS =
  'authentication required: send a user name and its password in the URL or in the authorization ' +
  'metadata, or use a certificate that names a user';
const MALFORMED_CREDENTIALS =
  'authentication failed: the authorization metadata is not valid; send "Basic BASE64" or ' +
  '"Bearer USER:PASSWORD"';
const WRONG_PASSWORD =
  "authentication failed: the user name or the password is wrong; compare them with the user's credentials";
const NO_USERS =
  'authentication failed: the credentials name a user, but this server has no users; start it with ' +
  '--users-file, or connect without a user and password';
const CLOSING = 'too many wrong credentials were sent on this connection; open a new one';

export type Denial = {
  readonly type: 'deny';
  readonly status: CallStatus;
  readonly closesConnection?: boolean;
  /** Set if the credentials were right. */
  readonly identity?: Identity;
  /** The outcome to report. It is absent if the denial says nothing about the credentials. */
  readonly kind?: 'unauthenticated' | 'permission' | 'overload';
};

/** An admitted call has an identity if it uses a keyspace. */
export type Decision = { readonly type: 'admit'; readonly identity?: Identity } | Denial;

/** What the port does with a call. */
export type Authorization =
  | Decision
  | { readonly type: 'logIn'; readonly credentials: Credentials };

const ADMIT: Decision = { type: 'admit' };

export type AuthorizerDependencies = {
  readonly warnings: LogLimiter;
  readonly secret: SharedSecret | undefined;
  readonly users: Users;
  /** Returns the status of a call that a limit rejects and that may be retried. */
  readonly limitStatus: (reason: string) => CallStatus;
};

/** Decides from the headers of a call who makes it and whether it may, and logs denials. */
export class Authorizer {
  readonly #deps: AuthorizerDependencies;

  constructor(deps: AuthorizerDependencies) {
    this.#deps = deps;
  }

  authorize(
    connection: Http2Connection,
    rule: MethodRule,
    headers: IncomingHttpHeaders,
  ): Authorization {
    const isPrivileged = rule.role !== 'client';
    if (isPrivileged && connection.logins.isExhausted) return this.#closing(CLOSING);
    const reason =
      checkRole(connection.caller.role, rule.role) ??
      (isPrivileged ? this.#checkSecret(connection, headers) : undefined);
    if (reason !== undefined) {
      const denial = this.#deny(connection, headers, permissionDenied(reason));
      // A password that came with the call has not been checked, and may be right.
      return headers.authorization === undefined ? { ...denial, kind: 'unauthenticated' } : denial;
    }
    if (rule.usesKeyspace !== true) return ADMIT;
    return isPrivileged ? asAdministrator(headers) : this.#identify(connection, headers);
  }

  /** Completes the authorization `logIn`. `identity` is undefined if the credentials were wrong. */
  afterLogin(
    connection: Http2Connection,
    headers: IncomingHttpHeaders,
    identity: Identity | undefined,
  ): Decision {
    if (identity !== undefined) return this.#asUser(connection, headers, identity);
    return this.#refuseLogin(connection, headers, WRONG_PASSWORD);
  }

  /** A password comes first, then an administrator's credentials, then the certificate's user. */
  #identify(connection: Http2Connection, headers: IncomingHttpHeaders): Authorization {
    const { users } = this.#deps;
    if (headers.authorization !== undefined) {
      if (users.hasFile) return this.#byPassword(connection, headers, headers.authorization);
      const credentials = credentialsOfHeader(headers.authorization);
      if (credentials !== undefined && namesOtherUser(credentials)) {
        return this.#refuseLogin(connection, headers, NO_USERS);
      }
    }
    if (this.#claimsAdministrator(connection, headers)) {
      if (connection.logins.isExhausted) return this.#closing(CLOSING);
      const reason = this.#checkSecret(connection, headers);
      if (reason === undefined) return asAdministrator(headers);
      return this.#refuseLogin(connection, headers, reason);
    }
    const identity = users.withoutPassword(connection.caller);
    if (identity !== undefined) return this.#asUser(connection, headers, identity);
    return this.#refuseLogin(connection, headers, MISSING_CREDENTIALS);
  }

  #byPassword(
    connection: Http2Connection,
    headers: IncomingHttpHeaders,
    authorization: string,
  ): Authorization {
    if (connection.logins.isExhausted) return this.#closing(CLOSING);
    const credentials = credentialsOfHeader(authorization);
    if (credentials === undefined) {
      return this.#refuseLogin(connection, headers, MALFORMED_CREDENTIALS);
    }
    const identity = connection.logins.recognize(credentials);
    if (identity === undefined) return { type: 'logIn', credentials };
    return this.#asUser(connection, headers, identity);
  }

  /** Without users, a caller needs to be an administrator only to select a keyspace. */
  #claimsAdministrator({ caller }: Http2Connection, headers: IncomingHttpHeaders): boolean {
    const { users, secret } = this.#deps;
    if (!users.hasFile && headers[KEYSPACE_METADATA] === undefined) return false;
    if (secret !== undefined && headers[SECRET_METADATA] === undefined) return false;
    return checkRole(caller.role, 'admin') === undefined;
  }

  #asUser(connection: Http2Connection, headers: IncomingHttpHeaders, identity: Identity): Decision {
    const { user, keyspace } = identity;
    if ((headers[KEYSPACE_METADATA] ?? keyspace) !== keyspace) {
      const reason =
        `permission denied: the user ${user} may use only the keyspace ${keyspace}; select no ` +
        "keyspace, or use an administrator's credentials without a password";
      const denial = this.#deny(connection, headers, permissionDenied(reason));
      return { ...denial, identity, kind: 'permission' };
    }
    const overLimit = connection.actAs(identity);
    if (overLimit === undefined) return { type: 'admit', identity };
    this.#deps.warnings.warn('rejected a connection', connection.host, overLimit);
    return { ...this.#closing(overLimit), identity, kind: 'overload' };
  }

  #checkSecret(connection: Http2Connection, headers: IncomingHttpHeaders): string | undefined {
    const { secret } = this.#deps;
    const given = headers[SECRET_METADATA];
    if (secret === undefined) return undefined;
    if (typeof given !== 'string') return MISSING_SECRET;
    if (secret.accepts(given)) return undefined;
    connection.logins.recordWrongSecret();
    return WRONG_SECRET;
  }

  #refuseLogin(connection: Http2Connection, headers: IncomingHttpHeaders, reason: string): Denial {
    const denial = { ...permissionDenied(reason), code: status.UNAUTHENTICATED };
    return { ...this.#deny(connection, headers, denial), kind: 'unauthenticated' };
  }

  #deny(connection: Http2Connection, headers: IncomingHttpHeaders, denial: CallStatus): Denial {
    const fields = {
      peer: connection.host,
      caller: connection.caller.name,
      method: headers[':path'],
    };
    this.#deps.warnings.warn('denied a call', fields, denial.details);
    return { type: 'deny', status: denial, closesConnection: connection.logins.isExhausted };
  }

  /** Behind a proxy, a valid caller can share the connection, so it must be able to retry. */
  #closing(reason: string): Denial {
    return { type: 'deny', status: this.#deps.limitStatus(reason), closesConnection: true };
  }
}

/** Administrators and forwarding members select their keyspace. */
function asAdministrator(headers: IncomingHttpHeaders): Decision {
  const keyspace = String(headers[KEYSPACE_METADATA] ?? DEFAULT_KEYSPACE);
  const fault = checkKeyspaceName(keyspace);
  if (fault !== undefined) {
    const invalid = new RaftError('EINVAL', `${KEYSPACE_METADATA}: ${fault}`);
    return { type: 'deny', status: grpcErrorOf(invalid) };
  }
  const identity = new Identity({ user: 'administrator', keyspace, access: 'ReadWrite' });
  return { type: 'admit', identity };
}

function permissionDenied(reason: string): CallStatus {
  return grpcErrorOf(new RaftError('EACCES', reason));
}
