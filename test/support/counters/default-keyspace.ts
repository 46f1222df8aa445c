import type { WriteBatch } from '../../../common/counters/write-batch.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import type { AtomicState } from '../../../server/atomic/state/atomic-state.ts';
import type { LoggedBatch } from '../../../server/atomic/state/fingerprint.ts';
import type { Keyspace } from '../../../server/atomic/state/keyspace.ts';

/** Returns the default keyspace for reading. */
export function defaultOf(state: AtomicState): Keyspace {
  return state.keyspaces.view(DEFAULT_KEYSPACE);
}

/** Returns the default keyspace for writing, which may create it. */
export function openDefault(state: AtomicState): Keyspace {
  const keyspace = state.keyspaces.open(DEFAULT_KEYSPACE);
  if (keyspace === undefined) throw new Error('the state has too many keyspaces');
  return keyspace;
}

/** Returns the batches as an entry holds them for the default keyspace. */
export function inDefault(batches: readonly WriteBatch[]): LoggedBatch[] {
  return batches.map((batch) => ({ keyspace: DEFAULT_KEYSPACE, ...batch }));
}
