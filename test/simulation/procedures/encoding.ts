import { Buffer } from 'node:buffer';
import { unpackParts } from '../../../common/counters/procedures.ts';
import { fail } from '../../../server/raft/index.ts';
import type { Output, Procedure } from './procedure.ts';

export function encode(value: Procedure | Output): Uint8Array {
  return Buffer.from(JSON.stringify(value));
}

export function decodeProcedure(bytes: Uint8Array): Procedure {
  return JSON.parse(Buffer.from(bytes).toString()) as Procedure;
}

/** Returns undefined for a deferred procedure. */
export function decodeOutput(bytes: Uint8Array): Output | undefined {
  return bytes.length === 0 ? undefined : (JSON.parse(Buffer.from(bytes).toString()) as Output);
}

/** Returns the outputs of a batch in the log, without those of deferred procedures. */
export function decodeOutputs(packed: Uint8Array): Output[] {
  const parts = unpackParts(packed) ?? fail('the outputs in the log are truncated');
  return parts.flatMap((part) => decodeOutput(part) ?? []);
}
