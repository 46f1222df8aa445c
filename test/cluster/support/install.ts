import {
  atomicClusterDefinition,
  atomicClusterRecoveryDefinition,
} from '../../../operator/api/crd.ts';
import { applyServerSide, kubectl } from './kubectl.ts';

/** Installs the operator's CRDs; resolves when they are established. */
export async function installCrds(): Promise<void> {
  await applyServerSide(atomicClusterDefinition(), atomicClusterRecoveryDefinition());
  const crds = ['atomicclusters', 'atomicclusterrecoveries'].map(
    (plural) => `crd/${plural}.atomicraft.dev`,
  );
  await kubectl('wait', '--for=condition=Established', ...crds, '--timeout=300s');
}
