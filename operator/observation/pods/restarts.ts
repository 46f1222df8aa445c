// Which pods the operator may restart. The planner acts on this, and the diagnosis explains it.
import { SPARE_VOTERS_MIN } from '../group/membership.ts';
import type { Observed, PodView } from '../observed.ts';
import { isUsable } from './pod-tls.ts';

/** Returns the pods that the operator would move. */
export function movablePods({ spec, pods }: Pick<Observed, 'spec' | 'pods'>): readonly PodView[] {
  const isAllowed =
    spec.disruption.spread.hosts !== 'Ignored' &&
    spec.updateStrategy.type !== 'OnDelete' &&
    spec.replicas >= SPARE_VOTERS_MIN;
  return isAllowed ? pods.filter(({ hasFreeNode }) => hasFreeNode) : [];
}

/** Returns why the successor of a working pod would not start; undefined if no reason is known. */
export function restartObstacle({ podRejection, spec, certificate }: Observed): string | undefined {
  if (podRejection?.cause === 'template') return 'its new pod would be rejected';
  if (spec.tls === undefined) return undefined;
  if (!isUsable(certificate)) return 'its new pod would have no usable certificate';
  return certificate?.risksPublic ? 'its new pod would have no public certificate' : undefined;
}
