import { notProposed, type Failure } from '../../../../common/counters/failure.ts';
import type {
  Call,
  CloseCall,
  CounterPage,
  CounterService,
  ListCall,
  LockCall,
  ReadCall,
  RegisterCall,
  WriteCall,
} from '../../../../common/counters/service.ts';
import { permits, TOKENS_HIDDEN, type Identity, type Permission } from '../../access/identity.ts';

/** The next attempt authenticates again, and may succeed. */
export const IDENTITY_REVOKED: Failure = notProposed({
  code: 'unavailable',
  reason: 'EAGAIN',
  message:
    'the user or its password was removed, or its keyspace or access has changed; connect again',
});

/** The only way from a gRPC call to a keyspace. It checks the permission of every call and batch. */
export class PermittedService implements CounterService {
  readonly #service: CounterService;
  readonly #identity: Identity;

  /** @param service - the service of the identity's keyspace. */
  constructor(service: CounterService, identity: Identity) {
    this.#service = service;
    this.#identity = identity;
  }

  write(call: WriteCall): void {
    if (this.#admits('write', call)) this.#service.write(call);
  }

  read(call: ReadCall): void {
    if (this.#admits('read', call)) this.#service.read(call);
  }

  list(call: ListCall): void {
    if (!this.#admits('read', call)) return;
    if (this.#identity.seesCallers) {
      this.#service.list(call);
    } else if (call.reservations === undefined) {
      const succeeded: ListCall['succeeded'] = (page, position) => {
        call.succeeded(withoutTokens(page), position);
      };
      this.#service.list({ ...call, succeeded });
    } else {
      // Blanking the IDs would not suffice, because a search by prefix would spell them out.
      call.failed(denied(TOKENS_HIDDEN));
    }
  }

  lock(call: LockCall): void {
    if (this.#admits('write', call)) this.#service.lock(call);
  }

  registerSession(call: RegisterCall): void {
    if (this.#admits('write', call)) this.#service.registerSession(call);
  }

  closeSession(call: CloseCall): void {
    if (this.#admits('write', call)) this.#service.closeSession(call);
  }

  /** Fails the call unless it may proceed. */
  #admits(permission: Permission, call: Pick<Call<never>, 'failed'>): boolean {
    const identity = this.#identity;
    if (identity.isRevoked) {
      call.failed(IDENTITY_REVOKED);
      return false;
    }
    if (permits(identity, permission)) return true;
    identity.denials.read_only++;
    call.failed(readOnly(identity));
    return false;
  }
}

/** Keeps only the numbers of holders and waiters. */
function withoutTokens({ description, ...page }: CounterPage): CounterPage {
  if (description === undefined) return page;
  return { ...page, description: { ...description, holders: [], waiters: [] } };
}

function readOnly({ user }: Identity): Failure {
  return denied(
    `the user ${user} is read-only; write, and use sessions and request IDs, ` +
      'as a user with the access ReadWrite',
  );
}

function denied(cause: string): Failure {
  return notProposed({ code: 'denied', reason: 'EACCES', message: `permission denied: ${cause}` });
}
