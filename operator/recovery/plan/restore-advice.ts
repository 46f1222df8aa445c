import type { Inventory } from '../inventory/inventory.ts';
import { namesOf } from './survivors.ts';

/**
 * Returns advice for unresponsive members. A restarting process needs no action. The disk of an
 * unreachable member may be the only copy left, so the advice must never suggest deleting it as a
 * way forward.
 */
export function howToBringBack(
  { members }: Inventory,
  silent: readonly { readonly name: string }[],
): string {
  const away = silent.filter(({ name }) => {
    const pod = members.find((one) => one.name === name)?.pod;
    return pod !== undefined && !pod.nodeReady;
  });
  if (away.length === 0) return 'it will restart automatically';
  return `bring ${namesOf(away)} back; delete a volume claim only if its disk is destroyed`;
}
