import { MEMORY_FULL, type Result } from '../../../proto/counters/results.ts';
import { decodeRows } from '../../../proto/counters/row-reader.ts';
import { decodeCommand, type Command } from '../../../server/atomic/state/command.ts';
import type { Settings } from '../../../server/atomic/state/settings.ts';
import type { WriteBatch } from '../../../proto/counters/write-batch.ts';
import { check } from '../checkers/violation.ts';
import { identityOf, type Write } from '../clients/write-identity.ts';
import { KeysModel } from './keys-model.ts';
import { requestBytes } from './logical-size.ts';
import { SessionsModel } from './sessions-model.ts';

/** A write that passed all duplicate checks and ran at the log index `index`. */
export type Execution = {
  readonly index: number;
  readonly timeMs: number;
  readonly write: Write;
  readonly results: readonly Result[];
  /** The group time from which a retry of this write may run again. */
  readonly repeatableAtMs: number;
};

export type Applied = {
  readonly stampMs: number | undefined;
  readonly isTick: boolean;
  readonly executions: readonly Execution[];
};

const POSITIONS = 2 ** 32;

/** A reference model of the replicated state. It shares only the decoders with the server. */
export class ServiceModel {
  readonly keys = new KeysModel();
  readonly #sessions = new SessionsModel();
  /** Includes expired request IDs, which use capacity until they are swept. */
  readonly #requests = new Map<string, { readonly expiresAt: number; readonly bytes: number }>();
  #requestBytes = 0;
  #settings: Settings | undefined;

  /** Applies the data of an entry. Must be called in log order. */
  apply(index: number, data: Uint8Array): Applied {
    const command = decodeCommand(data);
    const stampMs = 'stampMs' in command ? command.stampMs : undefined;
    if (stampMs !== undefined) this.keys.stamp(stampMs);
    return { stampMs, isTick: command.type === 'tick', executions: this.#run(index, command) };
  }

  #run(index: number, command: Command): readonly Execution[] {
    switch (command.type) {
      case 'writes':
        return command.batches.flatMap((batch) => this.#runBatch(index, batch) ?? []);
      case 'evaluated':
        throw new Error('the simulator sends no procedures');
      case 'tick':
        this.#sweep(command.sweep.to - command.sweep.from);
        break;
      case 'configure':
        this.#settings = command.settings;
        this.keys.budgetBytes = command.settings.memoryBudgetBytes;
        break;
      case 'registerSession':
        this.#sessions.register(command);
        break;
      case 'closeSession':
        this.#sessions.close(command.sessionId);
        break;
      case 'checkpoint':
      case 'verdict':
        break;
    }
    return [];
  }

  #runBatch(index: number, batch: WriteBatch): Execution | undefined {
    const { rows, writeId, requestId } = batch;
    const write = { operations: decodeRows(rows), transaction: batch.transaction === true };
    if (!this.#sessions.admits(writeId, identityOf(write))) return undefined;
    if (requestId !== undefined && !this.#admitsRequest(requestId, rows.count)) return undefined;
    const { results, hasChanged } = this.keys.execute(write);
    return {
      index,
      write,
      timeMs: this.keys.timeMs,
      results,
      repeatableAtMs:
        requestId === undefined ? Infinity : this.#record(requestId, results, hasChanged),
    };
  }

  #admitsRequest(requestId: string, operations: number): boolean {
    if ((this.#requests.get(requestId)?.expiresAt ?? 0) > this.keys.timeMs) return false;
    this.#forget(requestId);
    const fits = (): boolean =>
      this.#requestBytes + requestBytes(requestId, operations) <=
      (this.#settings?.requestBytesMax ?? 0);
    if (!fits()) this.#sweepRequests();
    return fits();
  }

  /** Returns the time until which the request is remembered. */
  #record(requestId: string, results: readonly Result[], hasChanged: boolean): number {
    const { timeMs } = this.keys;
    if (!hasChanged && results.some(({ status }) => status === MEMORY_FULL)) return timeMs;
    const expiresAt = timeMs + (this.#settings?.requestWindowMs ?? 0);
    const bytes = requestBytes(requestId, results.length);
    this.#requests.set(requestId, { expiresAt, bytes });
    this.#requestBytes += bytes;
    return expiresAt;
  }

  /** The model has no key hash. It needs none, because a leader sweeps a small table as a whole. */
  #sweep(positions: number): void {
    if (positions === 0) return;
    check(
      positions === POSITIONS,
      'reference model',
      () => 'a tick sweeps a part of a small table',
    );
    this.keys.sweep();
    this.#sweepRequests();
  }

  #sweepRequests(): void {
    for (const [requestId, { expiresAt }] of this.#requests) {
      if (expiresAt <= this.keys.timeMs) this.#forget(requestId);
    }
  }

  #forget(requestId: string): void {
    this.#requestBytes -= this.#requests.get(requestId)?.bytes ?? 0;
    this.#requests.delete(requestId);
  }
}
