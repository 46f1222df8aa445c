import { COMPARE_EXCHANGE, EXCHANGE } from '../../../proto/model/operation-kind.ts';
import { unreachable } from '../../raft/index.ts';
import { DONE, MISMATCH, Results } from './results.ts';
import { writeKindAt, type Section } from './command.ts';
import { CounterMap } from './counter-map.ts';
import { INT64_BYTES, readWord } from './int64.ts';
import { PREFETCH_COUNTERS, prefetchOperations } from './prefetch.ts';
import { Sessions, blockAt, type Session } from './sessions.ts';
import { StateHash } from './state-hash.ts';

const COMBINED_HASH_SEED = 4;

/** A range of consecutive operations in a section, and the position of their results. */
type Run = { readonly first: number; readonly count: number; readonly resultsAt: number };

/**
 * The replicated state: the counters and the exactly-once session table. The effect of a write
 * depends only on this state and the entry, so all members reach the same state.
 */
export class AtomicState {
  readonly counters: CounterMap;
  readonly sessions = new Sessions();

  /** @param capacity - number of counters to preallocate memory for. */
  constructor(capacity = 0) {
    this.counters = new CounterMap(capacity);
  }

  /** Returns a 64-bit hash of the whole state. */
  hash(): bigint {
    const combined = new StateHash(COMBINED_HASH_SEED);
    const [sessions, results] = this.sessions.hashes();
    const { low, high } = this.counters.hash;
    const { sessionsMax, resultsMax } = this.sessions.limits;
    combined.add(low, high, this.counters.size, 0);
    combined.add(sessions.low, sessions.high, this.sessions.size, 1);
    combined.add(results.low, results.high, this.sessions.results, 2);
    combined.add(sessionsMax, resultsMax, 0, 3);
    return combined.value();
  }

  /**
   * Executes the sections of the batch at log `index` in order. `results` is undefined if no client
   * waits for them.
   */
  applyBatch(sections: readonly Section[], index: number, results: Results | undefined): void {
    let resultsAt = 0;
    let number = 0;
    for (const section of sections) {
      const { count, writeId } = section;
      const run = { first: 0, count, resultsAt: results === undefined ? 0 : resultsAt };
      if (writeId === undefined) this.#execute(section, run, results);
      // Every member stores a session's results, even if no client waits for them here.
      else if (
        !this.#executeOnce(section, run, { index, results: results ?? new Results(count) })
      ) {
        results?.expire(number);
      }
      resultsAt += count;
      number++;
    }
  }

  /**
   * Executes the writes that the session has not seen. Returns false, executing nothing, if it has
   * expired.
   */
  #executeOnce(
    section: Section,
    whole: Run,
    { index, results }: { readonly index: number; readonly results: Results },
  ): boolean {
    const { writeId } = section;
    const session = writeId === undefined ? undefined : this.sessions.use(writeId, index);
    if (writeId === undefined || session === undefined) return false;
    let first = 0;
    while (first < whole.count) {
      const sequence = writeId.sequence + first;
      const resultsAt = whole.resultsAt + first;
      const { block, nextStart } = blockAt(session, sequence);
      const end = block === undefined ? nextStart : block.firstSequence + block.statuses.length;
      const count = Math.min(whole.count - first, end - sequence);
      if (block !== undefined) {
        results.copyFrom(block, sequence - block.firstSequence, { at: resultsAt, count });
      } else {
        this.#execute(section, { first, count, resultsAt }, results);
        this.#record(session, sequence, results.columns(resultsAt, count));
      }
      first += count;
    }
    return true;
  }

  #record(session: Session, firstSequence: number, kept: ReturnType<Results['columns']>): void {
    const statuses = kept.statuses.slice();
    this.sessions.record(session, { firstSequence, statuses, values: kept.values.slice() });
  }

  #execute(section: Section, run: Run, results: Results | undefined): void {
    const { data, idsAt, expectedAt, newAt } = section;
    const { counters } = this;
    const end = run.first + run.count;
    for (let at = run.first, resultAt = run.resultsAt; at < end; at++, resultAt++) {
      if (at % PREFETCH_COUNTERS === 0) prefetchOperations(section, at, counters);
      const offset = at * INT64_BYTES;
      counters.find(readWord(data, idsAt + offset), readWord(data, idsAt + offset + 4));
      const oldLow = counters.valueLow;
      const oldHigh = counters.valueHigh;
      const kind = writeKindAt(section, at);
      let matches: boolean;
      switch (kind) {
        case EXCHANGE:
          matches = true;
          break;
        case COMPARE_EXCHANGE:
          matches =
            readWord(data, expectedAt + offset) === oldLow &&
            readWord(data, expectedAt + offset + 4) === oldHigh;
          break;
        default:
          unreachable(kind);
      }
      results?.set(resultAt, matches ? DONE : MISMATCH, oldLow, oldHigh);
      // A failed compare-exchange does not create the counter.
      if (!matches) continue;
      counters.store(readWord(data, newAt + offset), readWord(data, newAt + offset + 4));
    }
  }
}
