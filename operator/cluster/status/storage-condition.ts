import { claimName } from '../../api/names.ts';
import { quantityBytes } from '../../api/fields/quantity.ts';
import {
  claimsOfOtherClass,
  desiredSize,
  undersizedClaims,
} from '../../observation/pods/claim-state.ts';
import type { ClaimView, Observed } from '../../observation/observed.ts';
import type { Plan } from '../plan/action.ts';
import { deletedClaimsText } from '../plan/last-copies.ts';
import { lacksClass, NO_DEFAULT_CLASS } from '../plan/volumes.ts';
import { type ConditionState, condition } from './condition-state.ts';
import { fullDisks, problemsOf } from './member-problems.ts';
import { stalledSyncs } from './problem-conditions.ts';

export function storageReady(observed: Observed, plan: Plan): ConditionState {
  const { no } = condition('StorageReady');
  const deleted = deletedClaimsText(observed);
  if (deleted !== undefined) return no('Terminating', deleted);
  const settings = volumeSettings(observed, plan);
  // The remedy for a full disk is an expansion, so its rejection matters more.
  if (settings.reason === 'ExpansionRejected') return settings;
  const full = fullDisks(observed);
  if (full !== undefined) return no('DiskFull', full);
  const stalledSync = stalledSyncs(observed);
  if (stalledSync !== undefined) return no('SyncStalled', stalledSync);
  const { claims, pods, name } = observed;
  const lost = claims.find(({ lost, quarantinedAt }) => lost && quarantinedAt === undefined);
  if (lost !== undefined) {
    return no('Lost', `the volume of ${claimName(name, lost.ordinal)}, or its node, is gone`);
  }
  const denied = pods.filter(({ lacksVolumeAccess }) => lacksVolumeAccess);
  if (denied.length > 0) return no('Inaccessible', problemsOf(observed, denied).join('; '));
  const corrupt = pods.filter(({ corruption }) => corruption !== undefined);
  return corrupt.length === 0 ? settings : no('Corrupt', problemsOf(observed, corrupt).join('; '));
}

function volumeSettings(observed: Observed, plan: Plan): ConditionState {
  const { yes, no, unknown } = condition('StorageReady');
  const { claims, spec } = observed;
  const { size, storageClassName } = spec.storage;
  const used = claims.filter(({ ordinal }) => ordinal < spec.replicas);
  if (used.length === 0) return unknown('Unknown', 'there are no volumes yet');
  const waiting = used.filter(({ bound }) => !bound);
  if (waiting.some((claim) => lacksClass(observed, claim))) {
    return no('Pending', `no volume is bound to ${names(observed, waiting)}. ${NO_DEFAULT_CLASS}`);
  }
  if (waiting.length > 0) {
    const storageClass = storageClassName === undefined ? '(default)' : `"${storageClassName}"`;
    const message =
      `no volume of storage class ${storageClass} is bound to ${names(observed, waiting)}: ` +
      'see the events in kubectl describe pvc';
    return no('Pending', message);
  }
  const larger = used.filter(({ requestedBytes = 0 }) => requestedBytes > quantityBytes(size));
  const note =
    larger.length === 0
      ? ''
      : `; ${names(observed, larger)} stay larger than ${size}, because a volume cannot shrink, ` +
        'and a new one gets the size of the others. For smaller volumes, move the data to a ' +
        'new cluster (docs/guides/moving.md)';
  return (
    otherClass(observed, plan) ??
    undersized(observed, plan) ??
    yes('Bound', `${used.length} volumes${note}`)
  );
}

function otherClass(observed: Observed, { stalled, operation }: Plan): ConditionState | undefined {
  const claims = claimsOfOtherClass(observed);
  if (claims.length === 0) return undefined;
  const next = (stalled ?? operation)?.message ?? 'they are replaced after all other operations';
  const message = `${names(observed, claims)} have another storage class: ${next}`;
  return condition('StorageReady').no('OtherClass', message);
}

function undersized(observed: Observed, { operation }: Plan): ConditionState | undefined {
  const { no } = condition('StorageReady');
  const { expansionRejection } = observed;
  const size = desiredSize(observed);
  const claims = names(observed, undersizedClaims(observed));
  if (claims === '') return undefined;
  if (expansionRejection !== undefined) {
    return no('ExpansionRejected', `cannot expand ${claims} to ${size}: ${expansionRejection}`);
  }
  const next = operation?.message ?? 'they are expanded after all other operations';
  return no('Growing', `${claims} are smaller than ${size}: ${next}`);
}

function names({ name }: Observed, claims: readonly ClaimView[]): string {
  return claims.map(({ ordinal }) => claimName(name, ordinal)).join(', ');
}
