import type { V1Lease } from '@kubernetes/client-node';
import type { Resource, ResourceType } from './kubernetes-object.ts';

export const LEASES: ResourceType = {
  group: 'coordination.k8s.io',
  version: 'v1',
  plural: 'leases',
  kind: 'Lease',
};

export type Lease = Resource<V1Lease>;
