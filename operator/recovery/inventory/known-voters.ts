import type { DiskReport, Inventory, Voters } from './inventory.ts';
import type { Readable } from './readable.ts';

export type KnownVoters = Voters & {
  /** The configuration is known to be committed, so every later commit reached a quorum of it. */
  readonly isCommitted: boolean;
};

/**
 * Returns the newest configuration on any disk, unless the cluster status recorded a newer one. A
 * partitioned old leader may have written a configuration that the others never received. If it is
 * not known to be committed, the recorded voters also count, like the old half of a joint
 * configuration.
 */
export function knownVoters(inventory: Inventory, read: readonly Readable[]): KnownVoters {
  const recorded = inventory.members.filter(({ votes }) => votes).map(({ ordinal }) => ordinal);
  const reports = read.map(({ report }) => report);
  const newest = reports.reduce<DiskReport | undefined>(
    (best, one) => (one.configurationIndex > (best?.configurationIndex ?? -1) ? one : best),
    undefined,
  );
  if (
    newest === undefined ||
    newest.voters.length === 0 ||
    newest.configurationIndex < inventory.configurationIndex
  ) {
    return { voters: recorded, outgoing: [], isCommitted: false };
  }
  const { voters, outgoing, configurationIndex } = newest;
  const isRecorded =
    configurationIndex === inventory.configurationIndex &&
    outgoing.length === 0 &&
    isSame(voters, recorded);
  if (isRecorded || newest.commitIndex >= configurationIndex) {
    return { voters, outgoing, isCommitted: true };
  }
  const before = isSame(voters, recorded) ? [] : recorded;
  return { voters, outgoing: outgoing.length > 0 ? outgoing : before, isCommitted: false };
}

function isSame(some: readonly number[], others: readonly number[]): boolean {
  return some.length === others.length && some.every((one) => others.includes(one));
}
