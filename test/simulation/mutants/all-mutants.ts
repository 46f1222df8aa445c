import { BUDGETS } from './budgets.ts';
import { CLIENTS } from './clients.ts';
import { COMMITS } from './commits.ts';
import { COUNTERS } from './counters.ts';
import { DISKS } from './disks.ts';
import { ELECTIONS } from './elections.ts';
import { EVENTS } from './events.ts';
import { FOLLOWER_LOGS } from './follower-logs.ts';
import { HEALTH } from './health.ts';
import { ISOLATION } from './isolation.ts';
import { LINEAGES } from './lineages.ts';
import { LEADERSHIP } from './leadership.ts';
import { LOCKS } from './locks.ts';
import { MEMBERSHIPS } from './memberships.ts';
import type { Mutant } from './mutant.ts';
import { PROCEDURES } from './procedures.ts';
import { REJECTIONS } from './rejections.ts';
import { READS } from './reads.ts';
import { SNAPSHOTS } from './snapshots.ts';
import { TEXTS } from './texts.ts';
import { UNLOCKS } from './unlocks.ts';

/** The injected bugs that the simulation must detect. */
export const MUTANTS: readonly Mutant[] = [
  ...ELECTIONS,
  ...FOLLOWER_LOGS,
  ...COMMITS,
  ...MEMBERSHIPS,
  ...SNAPSHOTS,
  ...READS,
  ...LEADERSHIP,
  ...DISKS,
  ...CLIENTS,
  ...COUNTERS,
  ...BUDGETS,
  ...TEXTS,
  ...EVENTS,
  ...ISOLATION,
  ...REJECTIONS,
  ...PROCEDURES,
  ...LOCKS,
  ...UNLOCKS,
  ...LINEAGES,
  ...HEALTH,
];

/** @throws Error if no mutant has this name. */
export function mutantOf(name: string): Mutant {
  const mutant = MUTANTS.find((one) => one.name === name);
  if (mutant === undefined) throw new Error(`no mutant is named "${name}"`);
  return mutant;
}
