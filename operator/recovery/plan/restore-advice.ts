import type { Inventory } from '../inventory/inventory.ts';
import { namesOf } from './survivors.ts';

/**
 * How members get to answer that do not. A process that starts again does so by itself, and the disk of
 * a member that is away may be the only one left: it must never sound as if deleting it led on.
 */
export function howToBringBack(
  { members }: Inventory,
  silent: readonly { readonly name: string }[],
): string {
  const away = silent.filter(({ name }) => {
    const pod = members.find((one) => one.name === name)?.pod;
    return pod !== undefined && !pod.nodeReady;
  });
  if (away.length === 0) return 'it starts again by itself';
  return `bring ${namesOf(away)} back; only if a disk is destroyed, delete its volume claim`;
}
