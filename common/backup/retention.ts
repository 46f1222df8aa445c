// What a Job and the operator share about the retention of backups.
import * as z from 'zod';

export const HOURLY_MAX = 72;
export const DAILY_MAX = 180;
/** The number of backups on demand that remain under every retention. */
export const ON_DEMAND_KEPT = 8;
/** The backups that can have gaps between them. They are few enough for a termination message. */
const LISTED_MAX = HOURLY_MAX + DAILY_MAX + ON_DEMAND_KEPT;
/** IDs are random hex digits, so fewer than 1 in 250 deleted backups resemble one that is listed. */
const PACKED_ID_LENGTH = 4;

/** Which of a cluster's backups remain. A backup remains if any of the rules selects it. */
export type Retention = {
  /** The newest backups, and the newest that were not taken on demand; at least 1. */
  readonly count: number;
  /** The last backup of each of this many hours, among those that have one. */
  readonly hourly?: number | undefined;
  /** The same for days in UTC. */
  readonly daily?: number | undefined;
  /** Names of backups that were taken on demand. Those of 0.8.0 do not say so in their manifests. */
  readonly onDemandNames?: readonly string[] | undefined;
};

/** The oldest backups that remain in a folder. Retention leaves no gaps among the later ones. */
export const keptSchema = z.object({
  ids: z.array(z.string().max(255)).max(LISTED_MAX).meta({
    description: 'The part of each name after the time, or its first characters.',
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

/** A `Kept` in a third of the space: `ids` joins the first characters of the IDs. */
export const packedKeptSchema = z.object({
  ids: z.string().max(LISTED_MAX * PACKED_ID_LENGTH),
  until: keptSchema.shape.until,
});

type PackedKept = z.output<typeof packedKeptSchema>;

export function packKept({ ids, until }: Kept): PackedKept {
  const starts = ids.map((id) => id.slice(0, PACKED_ID_LENGTH).padEnd(PACKED_ID_LENGTH));
  return { ids: starts.join(''), until };
}

export function unpackKept({ ids, until }: PackedKept): Kept {
  const starts = ids.match(new RegExp(`.{${PACKED_ID_LENGTH}}`, 'g')) ?? [];
  return { ids: starts.map((start) => start.trimEnd()), until };
}

/** Returns whether the backup with this name did not exist when the summary was made. */
export function isMissingFrom({ ids, until }: Kept, name: string): boolean {
  return name <= until && !ids.some((id) => idOf(name).startsWith(id));
}

function idOf(name: string): string {
  return name.slice(name.indexOf('-') + 1);
}
