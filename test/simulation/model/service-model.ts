import { OLDEST_FORMAT } from '../../../common/counters/format.ts';
import type { RowOperation } from '../../../common/counters/operation.ts';
import { MEMORY_FULL, type Result } from '../../../common/counters/results.ts';
import { decodeRows } from '../../../common/counters/row-reader.ts';
import {
  decodeCommand,
  type Command,
  type EvaluatedWrites,
} from '../../../server/atomic/state/command.ts';
import type { Sweep } from '../../../server/atomic/state/keyspaces.ts';
import type { Settings } from '../../../server/atomic/state/settings.ts';
import type { LoggedBatch } from '../../../server/atomic/state/fingerprint.ts';
import { check } from '../checkers/violation.ts';
import { identityOf, type Write } from '../clients/write-identity.ts';
import { decodeOutputs } from '../procedures/encoding.ts';
import type { Output } from '../procedures/procedure.ts';
import { REJECTED, type KeysModel, type ModelWrite } from './keys-model.ts';
import { KeyspaceModel } from './keyspace-model.ts';
import { requestBytes } from './logical-size.ts';
import {
  allowanceOf,
  clientSessionBytesMax,
  settlementBytesMax,
  type Allowance,
} from './memory-model.ts';

/** A write that passed all duplicate checks and ran at the log index `index`. */
export type Execution = {
  readonly keyspace: string;
  readonly index: number;
  readonly timeMs: number;
  readonly write: Write;
  readonly results: readonly Result[];
  /** The group time from which a retry of this write may run again. */
  readonly repeatableAtMs: number;
};

/** A batch of procedures whose logged `operations` have changed the keys from `before` to `after`. */
export type EvaluatedBatch = {
  readonly keyspace: string;
  readonly outputs: readonly Output[];
  readonly operations: readonly RowOperation[];
  readonly before: KeysModel;
  readonly after: KeysModel;
};

/** The leading batches of an entry of procedures that were executed, and whether those are all. */
export type AppliedRound = {
  readonly executed: readonly EvaluatedBatch[];
  readonly isComplete: boolean;
};

export type Applied = {
  readonly stampMs: number | undefined;
  readonly isTick: boolean;
  readonly executions: readonly Execution[];
  readonly round?: AppliedRound;
};

const POSITIONS = 2 ** 32;
const FREEING: readonly string[] = ['delete', 'settle', 'settlement'];

/** A reference model of the replicated state. It shares only the decoders with the server. */
export class ServiceModel {
  /** Simulated groups have few keyspaces, so an empty one is as good as an absent one. */
  readonly keyspaces = new Map<string, KeyspaceModel>();
  #timeMs = 0;
  #settings: Settings | undefined;
  #format = OLDEST_FORMAT;

  get timeMs(): number {
    return this.#timeMs;
  }

  /** Applies the data of an entry. Must be called in log order. */
  apply(index: number, data: Uint8Array): Applied {
    const command = decodeCommand(data);
    const stampMs = 'stampMs' in command ? command.stampMs : undefined;
    if (stampMs !== undefined) {
      this.#timeMs = Math.max(this.#timeMs, stampMs);
      for (const { keys } of this.keyspaces.values()) keys.stamp(stampMs);
    }
    if (command.type === 'evaluated') {
      return { stampMs, isTick: false, executions: [], round: this.#runRound(command.batches) };
    }
    return { stampMs, isTick: command.type === 'tick', executions: this.#run(index, command) };
  }

  #run(index: number, command: Exclude<Command, { type: 'evaluated' }>): readonly Execution[] {
    switch (command.type) {
      case 'writes':
        return command.batches.flatMap((batch) => this.#runBatch(index, batch) ?? []);
      case 'tick':
        for (const sweep of command.sweeps) this.#sweep(sweep);
        break;
      case 'configure':
        this.#configure(command);
        break;
      case 'registerSession':
        this.#open(command.keyspace).sessions.register(command);
        this.#limitSessions(this.#open(command.keyspace));
        break;
      case 'closeSession':
        this.#open(command.keyspace).sessions.close(command.sessionId);
        break;
      case 'deleteKeyspace':
        this.#open(command.keyspace).delete();
        break;
      // The simulator has no rules, so the opening of a lineage changes no key.
      case 'sequences':
        if (command.change.type === 'open') this.#upgrade(command.change.format ?? OLDEST_FORMAT);
        break;
      case 'checkpoint':
      case 'verdict':
        break;
    }
    return [];
  }

  #upgrade(format: number): void {
    this.#format = Math.max(this.#format, format);
    for (const { keys } of this.keyspaces.values()) keys.format = this.#format;
  }

  #configure({ settings }: Extract<Command, { type: 'configure' }>): void {
    this.#settings = settings;
    for (const keyspace of this.keyspaces.values()) this.#limitSessions(keyspace);
  }

  #open(name: string): KeyspaceModel {
    const keyspace = this.keyspaces.get(name) ?? new KeyspaceModel(name);
    if (!this.keyspaces.has(name)) keyspace.keys.stamp(this.#timeMs);
    keyspace.keys.format = this.#format;
    this.keyspaces.set(name, keyspace);
    return keyspace;
  }

  #runBatch(index: number, batch: LoggedBatch): Execution | undefined {
    const { rows, writeId, requestId } = batch;
    const keyspace = this.#open(batch.keyspace);
    const write = { operations: decodeRows(rows), transaction: batch.transaction === true };
    if (!keyspace.sessions.admits(writeId, identityOf(write))) return undefined;
    const executed = this.#execute(keyspace, write, requestId);
    keyspace.sessions.record(writeId, rows.count);
    this.#limitSessions(keyspace);
    return executed && { ...executed, keyspace: keyspace.name, index, write, timeMs: this.#timeMs };
  }

  /** Stops at the first batch that is not executed, because the later ones may have read its writes. */
  #runRound(batches: readonly EvaluatedWrites[]): AppliedRound {
    const executed: EvaluatedBatch[] = [];
    for (const batch of batches) {
      const evaluated = this.#runEvaluated(batch);
      if (evaluated === undefined) return { executed, isComplete: false };
      executed.push(evaluated);
    }
    return { executed, isComplete: true };
  }

  #runEvaluated({
    keyspace: name,
    writeId,
    rows,
    outputs,
  }: EvaluatedWrites): EvaluatedBatch | undefined {
    const keyspace = this.#open(name);
    const { keys, sessions } = keyspace;
    // The copies of a batch can have different writes, so they all get one identity.
    if (!sessions.admits(writeId, 'procedures')) return undefined;
    const before = keys.copy();
    const operations = decodeRows(rows);
    // Only the memory budget can undo this. An unlock that finds no grant is logged too, and does not.
    const write = { operations, transaction: false, isOneUnit: true };
    const executed = this.#execute(keyspace, write, undefined);
    if (executed?.results.some(({ status }) => status === MEMORY_FULL) === true) {
      sessions.cancel(writeId);
      return undefined;
    }
    return {
      keyspace: name,
      outputs: decodeOutputs(outputs),
      operations,
      before,
      after: keys.copy(),
    };
  }

  #execute(
    keyspace: KeyspaceModel,
    write: ModelWrite,
    requestId: string | undefined,
  ): Pick<Execution, 'results' | 'repeatableAtMs'> | undefined {
    const settings = this.#settings;
    if (settings === undefined) throw new Error('a write precedes the settings');
    const allowance = allowanceOf(keyspace, [...this.keyspaces.values()], settings);
    if (requestId !== undefined && !admits(keyspace, { requestId, write }, allowance)) {
      return undefined;
    }
    keyspace.keys.budgetBytes = allowance.keys;
    keyspace.keys.memoryBytes = allowance.memory;
    keyspace.keys.requestWindowMs = settings.requestWindowMs;
    const { results, hasChanged } = keyspace.keys.execute(write);
    keyspace.keys.limitSettlements(settlementBytesMax(keyspace.name, settings));
    if (requestId === undefined) return { results, repeatableAtMs: Infinity };
    const isRejected = results.some(({ status }) => REJECTED.has(status));
    if (isRejected && !hasChanged) return { results, repeatableAtMs: this.#timeMs };
    const expiresAt = this.#timeMs + settings.requestWindowMs;
    keyspace.remember(requestId, expiresAt, requestBytes(requestId, results.length));
    return { results, repeatableAtMs: expiresAt };
  }

  #limitSessions({ name, sessions }: KeyspaceModel): void {
    if (this.#settings === undefined) return;
    sessions.evictClientsBeyond(clientSessionBytesMax(name, this.#settings));
  }

  /** The model has no key hash. It needs none, because a leader sweeps a small table as a whole. */
  #sweep({ keyspace: name, from, to }: Sweep): void {
    const positions = to - from;
    if (positions === 0) return;
    check(
      positions === POSITIONS,
      'reference model',
      () => 'a tick sweeps a part of a small table',
    );
    for (const keyspace of this.keyspaces.values()) {
      if (name !== undefined && name !== keyspace.name) continue;
      keyspace.keys.sweep();
      keyspace.sweepRequests();
    }
  }
}

/** Returns whether a request ID is new and fits. */
function admits(
  keyspace: KeyspaceModel,
  { requestId, write }: { readonly requestId: string; readonly write: Write },
  allowance: Allowance,
): boolean {
  if (keyspace.remembers(requestId)) return false;
  keyspace.forget(requestId);
  const bytes = requestBytes(requestId, write.operations.length);
  if (keyspace.requestBytes + bytes > allowance.requests) keyspace.sweepRequests();
  const writes = write.operations.filter(({ type }) => type !== 'get' && type !== 'count');
  const isFreeing = writes.length > 0 && writes.every(({ type }) => FREEING.includes(type));
  return (
    keyspace.requestBytes + bytes <= (isFreeing ? allowance.freeingRequests : allowance.requests)
  );
}
