import { claimName } from '../../api/names.ts';
import {
  claimsOfOtherClass,
  hasOtherClass,
  isClaimTemplateOutdated,
  isWrongNewSize,
} from '../../observation/pods/claim-state.ts';
import { podOf } from '../../observation/group/membership.ts';
import type { ClaimView, Observed } from '../../observation/observed.ts';
import type { Plan } from './action.ts';
import { planClaimTemplateFix } from './pod-repair.ts';
import { act } from './waiting.ts';

/**
 * Replaces a claim that has got no volume with a class or size that the spec no longer asks for.
 * Such a claim cannot be changed, and holds no data, so this needs no leader.
 */
export function planBlankClaims(observed: Observed): Plan | undefined {
  const { claims, spec, name, specRejection } = observed;
  // The claim above the members is needed only for the spare member (storage-class.ts).
  const needed = spec.replicas + Math.min(1, claimsOfOtherClass(observed).length);
  const claim = claims.find((one) => one.ordinal < needed && isObsolete(observed, one));
  if (claim === undefined || specRejection !== undefined) return undefined;
  if (isClaimTemplateOutdated(observed)) return planClaimTemplateFix(observed);
  const { ordinal, uid } = claim;
  const message = `replacing ${claimName(name, ordinal)}, which has no volume and outdated settings`;
  return act('Repair', message, { type: 'deleteClaim', ordinal, uid, ifBlank: true });
}

function isObsolete(observed: Observed, claim: ClaimView): boolean {
  const { blank, deleting, requestedBytes, namedClass } = claim;
  // A backup tool may fill a copied claim after it is bound.
  const isCopy = claim.copiedFrom !== undefined || claim.isOriginal === false;
  if (blank !== true || deleting || isCopy || mayBindSoon(observed, claim)) return false;
  if (isWrongNewSize(observed, requestedBytes)) return true;
  const isUnset = observed.spec.storage.storageClassName === undefined;
  return isUnset ? namedClass !== undefined : hasOtherClass(observed, claim);
}

/** Problems are diagnosed only for the claims of a StatefulSet, and not for that of a restore. */
function mayBindSoon(observed: Observed, { ordinal, problem }: ClaimView): boolean {
  const obstacle = problem ?? podOf(observed, ordinal)?.problem;
  return observed.statefulSet !== undefined && obstacle === undefined;
}
