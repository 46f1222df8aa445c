// What the drivers in Node.js share.
import type { Plan } from '../cells.ts';
import type { Feature } from '../features.ts';

/** Runs a feature at the key with this index, and resolves with whether its result is right. */
type Call = (index: number, caller: number) => Promise<boolean>;

/** Returns the calls that a client has, for one plan. */
export type Calls = (plan: Plan) => Readonly<Partial<Record<Feature, Call>>>;

/** Returns the names of the keys of a transaction. */
export function keysFrom(index: number, length: number, { keys }: Plan): readonly string[] {
  const names: string[] = [];
  for (let at = index; at < index + length; at++) names.push(`key:${at % keys}`);
  return names;
}

/** Returns a function that says whether a fencing number is above the one before. */
export function watchFences(): (fence: bigint) => boolean {
  let last = 0n;
  return (fence) => {
    const hasRisen = last < fence;
    last = fence;
    return hasRisen;
  };
}
