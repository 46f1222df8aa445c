import { expect, it } from '@jest/globals';
import { DONE } from '../../common/counters/results.ts';
import { RecentStates, type Span } from './checkers/recent-states.ts';
import { KeysModel } from './model/keys-model.ts';
import { ProcedureHistory } from './procedures/history.ts';

/** Checks a procedure that has read the value 2, which the key has only at the log index 2. */
function completeRead(span: Span): string {
  const states = new RecentStates();
  const keys = new KeysModel();
  for (const index of [1, 2, 3]) {
    keys.execute({ operations: [{ type: 'add', key: 'k', delta: 1n }], transaction: false });
    states.add(index, keys);
  }
  const procedure = { id: '1', database: 0, program: { type: 'read', keys: ['k'] } } as const;
  const output = { procedure, timeMs: 0, status: 'done', observations: [[`${DONE}/2`]] } as const;
  return new ProcedureHistory(states).completed(output, span, 0);
}

it('accepts a procedure that has read a state during its call', () => {
  expect(completeRead({ calledAfter: 1, returnedAt: 3 })).toBe('unlogged');
});

it.each([1, 3])('rejects it if the commit index was %i throughout the call', (index) => {
  expect(() => completeRead({ calledAfter: index, returnedAt: index })).toThrow('read safety');
});
