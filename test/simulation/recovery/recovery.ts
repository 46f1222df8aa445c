import type {
  RecoverySpec,
  RecoveryStatus,
} from '../../../operator/api/atomic-cluster-recovery.ts';

/** The fields of an AtomicClusterRecovery that the simulation needs. */
export type Recovery = { readonly name: string; spec: RecoverySpec; status: RecoveryStatus };
