import { customResourceDefinitions } from '../../../operator/api/definitions/crd.ts';
import { applyServerSide, kubectl } from './kubectl.ts';

/** Installs the operator's CRDs; resolves when they are established. */
export async function installCrds(): Promise<void> {
  await applyServerSide(...customResourceDefinitions());
  const crds = ['atomicclusters', 'atomicclusterrecoveries', 'atomicbackups'].map(
    (plural) => `crd/${plural}.atomicraft.dev`,
  );
  await kubectl('wait', '--for=condition=Established', ...crds, '--timeout=300s');
}
