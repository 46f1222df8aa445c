/** API group, version and names of the AtomicCluster resource. */
export const ATOMIC_CLUSTER = {
  group: 'atomicraft.dev',
  version: 'v1alpha1',
  plural: 'atomicclusters',
  kind: 'AtomicCluster',
} as const;
