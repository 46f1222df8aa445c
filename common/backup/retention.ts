// What a Job and the operator share about the retention of backups.
import * as z from 'zod';

export const HOURLY_MAX = 72;
export const DAILY_MAX = 180;
/** More than the hourly and daily backups, and few enough for a termination message. */
const LISTED_MAX = 256;

/** Which of a cluster's backups remain. A backup remains if any of the rules selects it. */
export type Retention = {
  /** The newest backups; at least 1. */
  readonly count: number;
  /** The last backup of each of this many hours, among those that have one. */
  readonly hourly?: number | undefined;
  /** The same for days in UTC. */
  readonly daily?: number | undefined;
};

/** The oldest backups that remain in a folder. Retention leaves no gaps among the later ones. */
export const keptSchema = z.object({
  ids: z.array(z.string().max(255)).max(LISTED_MAX).meta({
    description: 'The part of each name after the time.',
    'x-kubernetes-list-type': 'atomic',
  }),
  until: z.string().max(255).meta({ description: 'Name of the last backup in the list.' }),
});

export type Kept = z.output<typeof keptSchema>;

/** Summarizes the names, `TIME-ID`, of the backups that remain. */
export function keptOf(names: readonly string[]): Kept {
  const listed = names.toSorted().slice(0, LISTED_MAX);
  return { ids: listed.map(idOf), until: listed.at(-1) ?? '' };
}

/** Returns whether the backup with this name did not exist when the summary was made. */
export function isMissingFrom({ ids, until }: Kept, name: string): boolean {
  return name <= until && !ids.includes(idOf(name));
}

function idOf(name: string): string {
  return name.slice(name.indexOf('-') + 1);
}
