import type { AtomicClient } from '../../client/atomic-client.ts';
import {
  HistoryRecorder,
  type History,
  type HistoryOperation,
} from '../../client/testing/history.ts';
import { checkHistory } from '../../client/testing/verdict.ts';

/** How long a read of a healthy group may take before it counts as dead. */
const PATIENCE_MS = 60_000;
/** The client that reads back, in histories. */
const READER = -2;

export type BrokenPromise = { readonly reasons: readonly string[]; readonly history: History };

/**
 * Judges loads one after the other, each on registers of its own, where it writes no value twice.
 * After each one all registers are read, those of earlier loads too: nothing that was acknowledged
 * may ever be lost.
 */
export class Judgement {
  readonly #reader: Pick<AtomicClient, 'get'>;
  readonly #values = new Map<bigint, bigint>();
  /** Writes of earlier loads that may still take effect. */
  #pending: readonly HistoryOperation[] = [];

  constructor(reader: Pick<AtomicClient, 'get'>) {
    this.#reader = reader;
  }

  /**
   * Resolves with what is wrong, if anything is.
   *
   * @throws AtomicError when the group does not answer.
   */
  async judge({ initialValues, operations }: History): Promise<BrokenPromise | undefined> {
    const before = new Map([...this.#values, ...initialValues]);
    const reads = await this.#readAll([...before.keys(), ...operations.map(({ key }) => key)]);
    const history = {
      initialValues: before,
      operations: [...this.#pending, ...operations, ...reads],
    };
    const { ok, violations, undecided } = checkHistory(history);
    if (!ok) {
      const wrong = violations.map(
        ({ key, rule, reason }) => `register ${key}: ${rule}: ${reason}`,
      );
      const open = undecided.map((key) => `register ${key}: could not be judged`);
      return { reasons: [...wrong, ...open], history };
    }
    this.#pending = pendingWrites(history.operations);
    for (const { key, result } of reads) {
      if (result.outcome === 'ok') this.#values.set(key, result.oldValue);
    }
    return undefined;
  }

  async #readAll(keys: Iterable<bigint>): Promise<readonly HistoryOperation[]> {
    const recorder = new HistoryRecorder();
    const read = async (key: bigint): Promise<void> => {
      const open = recorder.invoke(READER, key, { kind: 'get' });
      const oldValue = await this.#reader.get(key, { timeoutMs: PATIENCE_MS });
      recorder.return(open, { outcome: 'ok', oldValue, exchanged: true });
    };
    await Promise.all([...new Set(keys)].map(read));
    return recorder.history().operations;
  }
}

/** Writes of unknown outcome whose value no answer has shown: one that was seen cannot come again. */
function pendingWrites(operations: readonly HistoryOperation[]): readonly HistoryOperation[] {
  const seen = new Set(
    operations.flatMap(({ key, result }) =>
      result.outcome === 'ok' ? [`${key}: ${result.oldValue}`] : [],
    ),
  );
  return operations.filter(
    ({ key, call, result }) =>
      result.outcome === 'ambiguous' &&
      call.kind !== 'get' &&
      !seen.has(`${key}: ${call.newValue}`),
  );
}
