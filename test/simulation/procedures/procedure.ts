// The simulator's stand-in for scripts. The leader runs a procedure on its draft, and the checkers
// run it again on the reference model.
import type { RowOperation } from '../../../common/counters/operation.ts';
import type { Result } from '../../../common/counters/results.ts';
import { REPLACE_TTL } from '../../../common/counters/rows.ts';
import type { Write } from '../clients/write-identity.ts';
import { inDatabase } from '../model/place.ts';
import { textHash } from '../random.ts';
import { lockOperations, type LockRequest } from '../../../common/counters/locks.ts';
import { unlockRows } from '../locks/workload.ts';

/** The version of a key, and the ID of the `watch` that has returned it. */
type Watched = { readonly key: string; readonly version: string; readonly watchId: string };

export type Program =
  | { readonly type: 'read'; readonly keys: readonly string[] }
  | { readonly type: 'watch'; readonly key: string }
  /** Stores the successor of one key's value in another key, or in the same. */
  | {
      readonly type: 'increment';
      readonly from: string;
      readonly to: string;
      readonly ttlMs?: number | undefined;
    }
  | {
      readonly type: 'acquire';
      readonly key: string;
      readonly token: string;
      readonly ttlMs: number;
    }
  | { readonly type: 'lock'; readonly request: LockRequest }
  | { readonly type: 'unlock'; readonly token: string }
  | { readonly type: 'release'; readonly key: string; readonly token: string };

export type Procedure = {
  /** A `uniqueValue` in decimal form. */
  readonly id: string;
  readonly database: number;
  readonly program: Program;
  /** As in EXEC, the program runs only if this key still has its version. */
  readonly watched?: Watched | undefined;
  /** `slow` uses up the round's time, `failing` is undone at its end, and `large` pads its output. */
  readonly trait?: 'slow' | 'failing' | 'large' | undefined;
};

/** The result of a row: its status, value and text in one word, and the key's remaining TTL. */
export type Observation = readonly [content: string, ttlMs?: number];

/** It includes its procedure, so that the log alone shows what was evaluated. */
export type Output = {
  readonly procedure: Procedure;
  /** The group time of the draft. */
  readonly timeMs: number;
  /** Only `done` has an effect and observations. `changed` refers to the watched key. */
  readonly status: 'done' | 'changed' | 'aborted';
  readonly observations: readonly Observation[];
  /** The result of a `watch`. */
  readonly version?: string | undefined;
  /** The part of a large output that the log may omit. */
  readonly padding?: string | undefined;
};

/** The result of a row, with the text that a get has found. */
export type Content = Result & { readonly text: string | undefined };

/** Executes the rows of one operation, and returns the result of the first. */
type Execute = (...rows: RowOperation[]) => Content;

/** Keeps the values small, because some keys hold times. */
const MODULUS = 1_000n;

/** Runs the program, and returns the results of all its rows. */
export function runProcedure({ program, database }: Procedure, execute: Execute): Observation[] {
  const observations: Observation[] = [];
  runProgram(program, (...rows) => {
    const result = execute(...rows.map((row) => inDatabase(database, row)));
    const { status, exists, value, text, ttlMs } = result;
    const content = `${status}/${exists ? value : 'absent'}${text === undefined ? '' : `/${textHash(text)}`}`;
    observations.push(ttlMs === undefined ? [content] : [content, ttlMs]);
    return result;
  });
  return observations;
}

function runProgram(program: Program, execute: Execute): void {
  const get = (key: string): Content => execute({ type: 'get', key });
  switch (program.type) {
    case 'read':
      for (const key of program.keys) get(key);
      return;
    case 'watch':
      get(program.key);
      return;
    case 'increment': {
      const { from, to, ttlMs } = program;
      const value = (get(from).value + 1n) % MODULUS;
      execute({ type: 'exchange', key: to, value, ttlMs, modifiers: REPLACE_TTL });
      get(to);
      return;
    }
    case 'acquire': {
      const { key, token, ttlMs } = program;
      if (!get(key).exists) execute({ type: 'exchange', key, value: 0n, text: token, ttlMs });
      return;
    }
    case 'lock':
      get(program.request.name);
      execute(...lockOperations(program.request));
      get(program.request.name);
      return;
    case 'unlock':
      execute(...unlockRows(program.token));
      return;
    case 'release': {
      const { key, token } = program;
      if (get(key).text === token) execute({ type: 'delete', key });
    }
  }
}

/** Returns a unique write that stands for the procedure in the checks that apply to all writes. */
export function markerOf({ id }: Procedure): Write {
  return { operations: [{ type: 'get', key: BigInt(id) }], transaction: false };
}

export function isAbridged({ procedure, padding }: Output): boolean {
  return procedure.trait === 'large' && padding === undefined;
}
