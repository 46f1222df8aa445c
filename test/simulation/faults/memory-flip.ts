import type { AtomicState } from '../../../server/atomic/state/atomic-state.ts';
import { NO_RECORD } from '../../../server/atomic/state/table/key-chunk.ts';
import { keyText, valueAt } from '../../../server/atomic/state/table/record.ts';
import { CANARY } from '../checkers/canary.ts';
import type { SimulatedServer } from '../servers/simulated-server.ts';
import type { Details } from './fault-targets.ts';
import { defaultOf } from '../../support/counters/default-keyspace.ts';

/** Flips a bit of the canary in a member's memory, and often makes the member save a snapshot. */
export function injectMemoryFlip(target: SimulatedServer, { targets, random }: Details): boolean {
  const running = target.node();
  if (running === undefined || target.hasCorruptMemory()) return false;
  const { state } = running.machine;
  if (!flipCanary(state, random.integer(0, 63))) return false;
  target.corruptStates.add(state);
  target.suffered.add('memoryFlip');
  targets.trace.event(target.peer, () => 'memory is corrupted');
  if (random.chance(0.5)) running.node.snapshot().catch(() => undefined);
  return true;
}

function flipCanary(state: AtomicState, bit: number): boolean {
  for (const chunk of defaultOf(state).counters.table.chunks()) {
    const { words } = chunk;
    for (let slot = 0; slot < chunk.slotCount; slot++) {
      const record = chunk.recordAt(slot);
      if (record === NO_RECORD || keyText(words, record) !== `${CANARY.key}`) continue;
      const at = valueAt(words, record) + (bit >> 5);
      words[at] = (words[at] ?? 0) ^ (1 << (bit & 31));
      return true;
    }
  }
  return false;
}
