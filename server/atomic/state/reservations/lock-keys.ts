// The keys that locks use: one for each held lock, and the counter of fencing numbers.
import { supports } from '../../../../common/counters/format.ts';
import { FENCE_KEY } from '../../../../common/model/keyspace.ts';
import {
  DONE,
  MEMORY_FULL,
  NOT_A_COUNTER,
  NOT_APPLIED,
  OVERFLOW,
} from '../../../../common/counters/results.ts';
import { largest } from '../../../../common/counters/sequences.ts';
import { INT64_MAX } from '../../../../common/counters/words.ts';
import type { Environment } from '../environment.ts';
import { sequenceOf } from '../sequences/sequence.ts';
import {
  compareKeys,
  INT64_WORDS,
  KEY_AT,
  keyWords,
  NEVER,
  setHeader,
  setKey,
} from '../table/record.ts';
import type { CounterCursor } from '../values/cursor.ts';

const FENCE_RECORD = new Int32Array(KEY_AT + keyWords(FENCE_KEY.length));
setHeader(FENCE_RECORD, FENCE_KEY.length, INT64_WORDS);
setKey(FENCE_RECORD, new TextEncoder().encode(FENCE_KEY), 0, FENCE_KEY.length);

export function isFenceKey({ record }: { readonly record: Int32Array }, format: number): boolean {
  return compareKeys(record, 0, FENCE_RECORD, 0) === 0 && supports(format, 'locks');
}

/** Returns DONE if the current key is free or a lock. A key that will end by itself counts as taken. */
export function checkLockKey({ exists, isLock, expiresAt, holds }: CounterCursor): number {
  if (!exists || isLock) return DONE;
  return expiresAt !== NEVER || holds > 0 ? NOT_APPLIED : NOT_A_COUNTER;
}

/** Increments the counter of fencing numbers, which becomes the current key. Returns the status. */
export function drawFence(current: CounterCursor, { sequences }: Environment): number {
  current.record.set(FENCE_RECORD);
  current.findRecordKey();
  // An application may have stored anything here before the servers had locks.
  const last = largest(current.value, 0n);
  current.kind = 'counter';
  current.holds = 0;
  const sequence = sequenceOf(sequences, current.record);
  const status = last === INT64_MAX ? OVERFLOW : (sequence?.checkAdd(last, 1n) ?? DONE);
  if (status !== DONE) return status;
  current.value = (sequence?.startOf(last) ?? last) + 1n;
  if (!current.store(current.low, current.high, NEVER)) return MEMORY_FULL;
  sequence?.reach(current.value);
  return DONE;
}
