import {
  atomicClusterDefinition,
  atomicClusterRecoveryDefinition,
} from '../../../operator/api/crd.ts';
import { applyServerSide, kubectl } from './kubectl.ts';

/** Makes AtomicClusters and their recoveries known; resolves when the API serves them. */
export async function installDefinition(): Promise<void> {
  await applyServerSide(atomicClusterDefinition(), atomicClusterRecoveryDefinition());
  const crds = ['atomicclusters', 'atomicclusterrecoveries'].map(
    (plural) => `crd/${plural}.atomicraft.dev`,
  );
  await kubectl('wait', '--for=condition=Established', ...crds, '--timeout=300s');
}
