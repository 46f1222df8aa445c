import type { Inventory } from '../inventory/inventory.ts';
import { namesOf } from './survivors.ts';

/**
 * Returns advice for unresponsive members. A restarting process needs no action. The disk of an
 * unreachable member may be the only copy left, so the advice must never suggest deleting it as a
 * way forward.
 */
export function howToBringBack(
  { members }: Inventory,
  unresponsive: readonly { readonly name: string }[],
): string {
  const onUnreadyNodes = unresponsive.filter(({ name }) => {
    const pod = members.find((one) => one.name === name)?.pod;
    return pod !== undefined && !pod.nodeReady;
  });
  if (onUnreadyNodes.length === 0) return 'it will restart automatically';
  return `bring ${namesOf(onUnreadyNodes)} back; delete a volume claim only if its disk is destroyed`;
}
