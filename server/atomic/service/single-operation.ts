import type { Command } from '../state/command.ts';
import type { CounterMap } from '../state/counter-map.ts';

/** Result of one operation in braft's format. For a get, the old and new values are equal. */
export type SingleResult = {
  readonly success: boolean;
  readonly oldValue: bigint;
  readonly newValue: bigint;
};

/** Executes one operation of braft's log (braft: Atomic::on_apply). */
export function applySingle(
  counters: CounterMap,
  command: Extract<Command, { type: 'get' | 'exchange' | 'compareExchange' }>,
): SingleResult {
  const oldValue = counters.get(command.id) ?? 0n;
  switch (command.type) {
    case 'get':
      return { success: true, oldValue, newValue: oldValue };
    case 'exchange':
      counters.set(command.id, command.value);
      return { success: true, oldValue, newValue: command.value };
    case 'compareExchange':
      if (command.expectedValue !== oldValue)
        return { success: false, oldValue, newValue: oldValue };
      counters.set(command.id, command.newValue);
      return { success: true, oldValue, newValue: command.newValue };
  }
}
