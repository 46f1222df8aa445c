export const PARTITIONS = [
  'symmetric partitions',
  'one-way partitions',
  'partial partitions (ring)',
  'flapping partitions',
  'partitions from clients',
] as const;

/** Fault names as they appear in the report. */
export type Fault =
  | (typeof PARTITIONS)[number]
  | 'kills'
  | 'pauses'
  | 'pauses of 60 s'
  | 'restarts by SIGTERM'
  | 'lossy networks'
  | 'periods of TCP resets'
  | 'slow links'
  | 'full disks'
  | 'failing disks'
  | 'stalling disks'
  | 'slow disks'
  | 'power cuts'
  | 'clock jumps'
  | 'request storms'
  | 'connection floods'
  | 'clients that do not read'
  | 'leadership transfers'
  | 'membership changes'
  | 'removed members that lost their disk';

export type Counts = Readonly<Partial<Record<Fault, number>>>;

/** Counts how often each fault was injected. */
export class Tally {
  readonly #counts: Partial<Record<Fault, number>> = {};

  add(fault: Fault, count = 1): void {
    this.#counts[fault] = (this.#counts[fault] ?? 0) + count;
  }

  counts(): Counts {
    return { ...this.#counts };
  }
}
