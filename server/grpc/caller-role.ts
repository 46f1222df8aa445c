import type { ServiceDefinition, StatusObject, UntypedServiceImplementation } from '@grpc/grpc-js';
import { RaftError } from '../../proto/model/error.ts';
import { grpcErrorOf } from '../raft/transport/grpc-status.ts';
import type { NameRule } from '../../proto/security/name-rule.ts';
import { refusingService } from './rejecting-service.ts';

/** What callers may do, from those who may do all to those who may do nothing. */
export const PLANES = ['peer', 'admin', 'client', 'stranger'] as const;
export type Plane = (typeof PLANES)[number];

const PLANE_TEXTS: Readonly<Record<Plane, string>> = {
  peer: 'a server',
  admin: 'an administrator',
  client: 'a client',
  stranger: 'nobody who is known here',
};

/** Which names in certificates lead to which plane. */
export type PlaneRules = {
  readonly peers: NameRule;
  readonly admins: NameRule;
  /** Empty: every certificate that is believed. */
  readonly clients: NameRule;
};

/** The plane of whoever has shown a certificate with `names`, signed by an authority that is believed. */
export function planeOf(names: readonly string[], { peers, admins, clients }: PlaneRules): Plane {
  if (peers.matches(names)) return 'peer';
  if (admins.matches(names)) return 'admin';
  return clients.isEmpty || clients.matches(names) ? 'client' : 'stranger';
}

/** The last plane that may call a method, or every method of a service. */
export type LastPlane = Plane | ((method: string) => Plane);

export type ServiceForPlanes = {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
  readonly lastPlane: LastPlane;
};

/** What callers of `plane` find of a service: the methods that are not for them say so. */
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

/** What a caller of `plane` is told that may not call a method. */
export function notFor(plane: Plane): StatusObject {
  const text = `this is not for a caller whose certificate is that of ${PLANE_TEXTS[plane]}`;
  return grpcErrorOf(new RaftError('EACCES', text));
}
