import type { ServiceDefinition, StatusObject, UntypedServiceImplementation } from '@grpc/grpc-js';
import { RaftError } from '../../proto/model/error.ts';
import { grpcErrorOf } from '../raft/transport/grpc-status.ts';
import type { NameRule } from '../../proto/security/name-rule.ts';
import { rejectingService } from './rejecting-service.ts';

/** The caller roles, from the most to the least privileged. */
export const CALLER_ROLES = ['peer', 'admin', 'client', 'unknown'] as const;
export type CallerRole = (typeof CALLER_ROLES)[number];

const ROLE_TEXTS: Readonly<Record<CallerRole, string>> = {
  peer: 'a server',
  admin: 'an administrator',
  client: 'a client',
  unknown: 'an unknown caller',
};

/** The certificate names that grant each role. */
export type RoleRules = {
  readonly peers: NameRule;
  readonly admins: NameRule;
  /** If empty, every trusted certificate grants the client role. */
  readonly clients: NameRule;
};

/** Returns the role of a caller whose trusted certificate has `names`. */
export function roleOf(
  names: readonly string[],
  { peers, admins, clients }: RoleRules,
): CallerRole {
  if (peers.matches(names)) return 'peer';
  if (admins.matches(names)) return 'admin';
  return clients.isEmpty || clients.matches(names) ? 'client' : 'unknown';
}

/** The least privileged role that may call a service, or each of its methods. */
export type RequiredRole = CallerRole | ((method: string) => CallerRole);

export type RestrictedService = {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
  readonly requiredRole: RequiredRole;
};

/** Returns a service's handlers for `role`. Methods that it may not call are rejected. */
export function handlersFor(
  role: CallerRole,
  { definition, implementation, requiredRole }: RestrictedService,
): UntypedServiceImplementation {
  const requiredRoleOf = typeof requiredRole === 'string' ? () => requiredRole : requiredRole;
  const rejecting = rejectingService(definition, permissionDenied(role));
  const served: UntypedServiceImplementation = {};
  for (const [name, method] of Object.entries(definition)) {
    const handler = implementation[name] ?? implementation[method.originalName ?? name];
    const mayCall = CALLER_ROLES.indexOf(role) <= CALLER_ROLES.indexOf(requiredRoleOf(name));
    const allowed = mayCall ? handler : rejecting[name];
    if (allowed !== undefined) served[name] = allowed;
  }
  return served;
}

/** Returns the PERMISSION_DENIED status for a caller of `role`. */
export function permissionDenied(role: CallerRole): StatusObject {
  const text =
    `permission denied: the certificate identifies the caller as ${ROLE_TEXTS[role]}, who ` +
    'may not call this method';
  return grpcErrorOf(new RaftError('EACCES', text));
}
