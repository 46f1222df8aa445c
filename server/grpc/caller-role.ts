import type { ServiceDefinition, StatusObject, UntypedServiceImplementation } from '@grpc/grpc-js';
import { RaftError } from '../../proto/model/error.ts';
import { grpcErrorOf } from '../raft/transport/grpc-status.ts';
import type { NameRule } from '../../proto/security/name-rule.ts';
import { refusingService } from './rejecting-service.ts';

/** The caller roles, from the most to the least privileged. */
export const PLANES = ['peer', 'admin', 'client', 'stranger'] as const;
export type Plane = (typeof PLANES)[number];

const PLANE_TEXTS: Readonly<Record<Plane, string>> = {
  peer: 'a server',
  admin: 'an administrator',
  client: 'a client',
  stranger: 'an unknown caller',
};

/** The certificate names that grant each role. */
export type PlaneRules = {
  readonly peers: NameRule;
  readonly admins: NameRule;
  /** If empty, every trusted certificate grants the client role. */
  readonly clients: NameRule;
};

/** Returns the role of a caller whose trusted certificate has `names`. */
export function planeOf(names: readonly string[], { peers, admins, clients }: PlaneRules): Plane {
  if (peers.matches(names)) return 'peer';
  if (admins.matches(names)) return 'admin';
  return clients.isEmpty || clients.matches(names) ? 'client' : 'stranger';
}

/** The least privileged role that may call a service, or each of its methods. */
export type LastPlane = Plane | ((method: string) => Plane);

export type ServiceForPlanes = {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
  readonly lastPlane: LastPlane;
};

/** Returns a service's handlers for `role`. Methods that it may not call are rejected. */
export function servedOn(
  plane: Plane,
  { definition, implementation, lastPlane }: ServiceForPlanes,
): UntypedServiceImplementation {
  const lastOf = typeof lastPlane === 'string' ? () => lastPlane : lastPlane;
  const refused = refusingService(definition, notFor(plane));
  const served: UntypedServiceImplementation = {};
  for (const [name, method] of Object.entries(definition)) {
    const handler = implementation[name] ?? implementation[method.originalName ?? name];
    const mayCall = PLANES.indexOf(plane) <= PLANES.indexOf(lastOf(name));
    const allowed = mayCall ? handler : refused[name];
    if (allowed !== undefined) served[name] = allowed;
  }
  return served;
}

/** Returns the PERMISSION_DENIED status for a caller of `role`. */
export function notFor(plane: Plane): StatusObject {
  const text =
    `permission denied: the certificate identifies the caller as ${PLANE_TEXTS[plane]}, who ` +
    'may not call this method';
  return grpcErrorOf(new RaftError('EACCES', text));
}
