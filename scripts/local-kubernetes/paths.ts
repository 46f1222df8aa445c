import { join, resolve } from 'node:path';

/** Root folder of all files of the test cluster. */
export const CLUSTER_FOLDER = resolve(import.meta.dirname, '../../.cache/cluster');

/** Keys, certificates and kubeconfigs. */
export const PKI_FOLDER = join(CLUSTER_FOLDER, 'pki');

/** State that is deleted when the cluster stops: etcd's data, logs and the disks of the nodes. */
export const RUN_FOLDER = join(CLUSTER_FOLDER, 'run');

/** Links to the Kubernetes programs, Helm, etcd and CoreDNS. */
export const PROGRAMS_FOLDER = join(CLUSTER_FOLDER, 'bin');

/** Image archives that every node loads when it starts. */
export const IMAGES_FOLDER = join(CLUSTER_FOLDER, 'images');

export const ADMIN_KUBECONFIG = join(PKI_FOLDER, 'admin.kubeconfig');
