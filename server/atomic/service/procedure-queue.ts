import type { AdmittedLoad } from './admission.ts';
import type { BatcherDependencies } from './batching.ts';
import { ScriptTime } from './script-time.ts';

/** The leader counts as shared for this long after calls of different keyspaces. */
const CONTENDED_MS = 1_000;
/** The pause before procedures that wait for expired reservations are tried again. */
const BLOCKED_PAUSE_MS = 20;

const NONE: readonly never[] = [];

type Queued = { readonly keyspace: string; readonly load: AdmittedLoad };

/** The batches of procedures that wait for a round. `ScriptTime` decides whose turn it is. */
export class ProcedureQueue<Batch extends Queued> {
  readonly #deps: Pick<BatcherDependencies, 'clock' | 'admission'>;
  readonly #onReady: () => void;
  readonly #time = new ScriptTime();
  /** The batches of each keyspace that has some, oldest first. */
  readonly #lines = new Map<string, Batch[]>();
  readonly #blockedUntil = new Map<string, number>();
  #keyspaceChanges = 0;
  #contendedUntil = -Infinity;
  #cancelWake: (() => void) | undefined;

  /** @param onReady - called when a pause has ended. */
  constructor(deps: Pick<BatcherDependencies, 'clock' | 'admission'>, onReady: () => void) {
    this.#deps = deps;
    this.#onReady = onReady;
  }

  /** The batches of the keyspace whose turn it is. It is empty while all keyspaces pause. */
  get ready(): readonly Batch[] {
    if (this.#lines.size === 0) return NONE;
    const now = this.#deps.clock.now();
    let next: readonly Batch[] = NONE;
    let leastMs = Infinity;
    for (const [keyspace, line] of this.#lines) {
      const usedMs = this.#time.usedMs(keyspace);
      if (usedMs >= leastMs || this.#readyAt(keyspace) > now) continue;
      next = line;
      leastMs = usedMs;
    }
    return next;
  }

  add(batch: Batch): void {
    const line = this.#lines.get(batch.keyspace);
    if (line === undefined) this.putBack([batch]);
    else line.push(batch);
  }

  /** Queues batches of one keyspace ahead of its others. */
  putBack(batches: readonly Batch[]): void {
    const keyspace = batches[0]?.keyspace;
    if (keyspace === undefined) return;
    this.#lines.set(keyspace, [...batches, ...(this.#lines.get(keyspace) ?? [])]);
    this.#scheduleWake();
  }

  /** Removes and returns the first of `ready`, until they have `bytes`. */
  take(bytes: number): readonly Batch[] {
    const { ready } = this;
    let count = 0;
    let left = bytes;
    for (const { keyspace, load } of ready) {
      // Among keyspaces with equal time, this one is then the last.
      this.#lines.delete(keyspace);
      count++;
      left -= load.bytes;
      if (left <= 0) break;
    }
    this.putBack(ready.slice(count));
    return ready.slice(0, count);
  }

  /** Records a round that ends now. A blocked one has had to wait for expired reservations. */
  recordRound(keyspace: string, startedAt: number, wasBlocked: boolean): void {
    const endedAt = this.#deps.clock.now();
    const { keyspaceChanges } = this.#deps.admission;
    if (keyspaceChanges !== this.#keyspaceChanges) this.#contendedUntil = endedAt + CONTENDED_MS;
    this.#keyspaceChanges = keyspaceChanges;
    const isContended = endedAt < this.#contendedUntil;
    this.#time.record(keyspace, { startedAt, endedAt, isContended });
    for (const [name, until] of this.#blockedUntil) {
      if (until <= endedAt) this.#blockedUntil.delete(name);
    }
    if (wasBlocked) this.#blockedUntil.set(keyspace, endedAt + BLOCKED_PAUSE_MS);
    this.#scheduleWake();
  }

  #readyAt(keyspace: string): number {
    return Math.max(this.#time.readyAt(keyspace), this.#blockedUntil.get(keyspace) ?? -Infinity);
  }

  /** Sets the timer to the first end of a waiting keyspace's pause. */
  #scheduleWake(): void {
    const { clock } = this.#deps;
    const now = clock.now();
    const ends = [...this.#lines.keys()].map((keyspace) => this.#readyAt(keyspace));
    const wakeAt = Math.min(...ends.filter((end) => end > now));
    this.#cancelWake?.();
    this.#cancelWake = wakeAt === Infinity ? undefined : clock.after(wakeAt - now, this.#wake);
  }

  readonly #wake = (): void => {
    this.#scheduleWake();
    this.#onReady();
  };
}
