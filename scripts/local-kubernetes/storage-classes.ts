/** Name of the test cluster's volume provisioner. */
export const PROVISIONER = 'atomicraft.dev/test-cluster';

/**
 * Volumes of the default class are bound to a node, like local disks. Volumes of the other class
 * are available on every node, like network disks.
 */
export const STORAGE_CLASSES = [
  { name: 'node-bound', nodeBound: true },
  { name: 'network', nodeBound: false },
] as const;

export function storageClassObjects(): readonly object[] {
  return STORAGE_CLASSES.map(({ name, nodeBound }) => ({
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: {
      name,
      annotations: { 'storageclass.kubernetes.io/is-default-class': String(nodeBound) },
    },
    provisioner: PROVISIONER,
    volumeBindingMode: 'WaitForFirstConsumer',
    reclaimPolicy: 'Delete',
    allowVolumeExpansion: true,
  }));
}
