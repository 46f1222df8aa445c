import { describe, expect, it } from '@jest/globals';
import { SESSION_UNKNOWN } from '../../../../proto/counters/results.ts';
import { Results } from '../../../../server/atomic/state/results.ts';
import { encodeWrites, encodeRegisterSession } from '../../../../server/atomic/state/command.ts';
import { AtomicStateMachine } from '../../../../server/atomic/state-machine.ts';
import { OneEntry, applyData } from '../../../support/atomic-node.ts';
import { int64Values, writes, type Write } from '../../../support/atomic-writes.ts';

type Once = {
  readonly sessionId: number;
  readonly sequence: number;
  readonly lowestPending?: number;
};

/** A state machine that assigns log indexes itself. */
class Log {
  readonly machine = new AtomicStateMachine();
  #index = 0;

  register(limits = { sessionsMax: 10, resultsMax: 100 }): number {
    applyData(this.machine, ++this.#index, encodeRegisterSession(limits));
    return this.#index;
  }

  /** Returns the previous value of each write, or 'expired'. */
  write(id: Once, operations: readonly Write[]): bigint[] | 'expired' {
    const writeId = { lowestPending: 1, ...id };
    const results = new Results(operations.length);
    const data = encodeWrites(0, [{ ...writes(operations), writeId }]);
    void this.machine.onApply(
      new OneEntry(++this.#index, { data, context: { results, applied: false } }),
    );
    return results.statuses[0] === SESSION_UNKNOWN ? 'expired' : int64Values(results.values);
  }

  get(id: bigint): bigint | undefined {
    return this.machine.state.counters.get(id);
  }
}

const set = (value: bigint): Write => ['exchange', 1n, value];

describe('exactly-once writes', () => {
  it('returns the stored result for a retry without executing it', () => {
    const log = new Log();
    const sessionId = log.register();
    expect(log.write({ sessionId, sequence: 1 }, [set(5n)])).toEqual([0n]);
    expect(log.write({ sessionId, sequence: 2 }, [set(6n)])).toEqual([5n]);
    expect(log.write({ sessionId, sequence: 1 }, [set(5n)])).toEqual([0n]);
    expect(log.get(1n)).toBe(6n);
  });

  it('returns the stored mismatch for a retried compare-exchange', () => {
    const log = new Log();
    const sessionId = log.register();
    expect(log.write({ sessionId, sequence: 1 }, [['cas', 1n, 7n, 8n]])).toEqual([0n]);
    log.write({ sessionId, sequence: 2 }, [set(7n)]);
    expect(log.write({ sessionId, sequence: 1 }, [['cas', 1n, 7n, 8n]])).toEqual([0n]);
    expect(log.get(1n)).toBe(7n);
  });

  it('executes only the new writes of a partly retried batch', () => {
    const log = new Log();
    const sessionId = log.register();
    log.write({ sessionId, sequence: 3 }, [set(3n), set(4n)]);
    const all = [set(1n), set(2n), set(3n), set(4n), set(5n)];
    expect(log.write({ sessionId, sequence: 1 }, all)).toEqual([4n, 1n, 0n, 3n, 2n]);
    expect(log.get(1n)).toBe(5n);
    expect(log.write({ sessionId, sequence: 1 }, all)).toEqual([4n, 1n, 0n, 3n, 2n]);
    expect(log.machine.state.sessions.results).toBe(5);
  });

  it('executes out-of-order sequence numbers once each', () => {
    const log = new Log();
    const sessionId = log.register();
    expect(log.write({ sessionId, sequence: 2 }, [set(2n)])).toEqual([0n]);
    expect(log.write({ sessionId, sequence: 1 }, [set(1n)])).toEqual([2n]);
    expect(log.write({ sessionId, sequence: 2 }, [set(2n)])).toEqual([0n]);
    expect(log.get(1n)).toBe(1n);
  });

  it('reports an unknown session as expired without executing', () => {
    const log = new Log();
    expect(log.write({ sessionId: 77, sequence: 1 }, [set(1n)])).toBe('expired');
    expect(log.get(1n)).toBeUndefined();
  });

  it('discards results below the lowest pending sequence number and never executes those writes again', () => {
    const log = new Log();
    const sessionId = log.register();
    log.write({ sessionId, sequence: 1 }, [set(1n)]);
    log.write({ sessionId, sequence: 2, lowestPending: 2 }, [set(2n)]);
    expect(log.machine.state.sessions.results).toBe(1);
    expect(log.write({ sessionId, sequence: 1 }, [set(1n)])).toBe('expired');
    expect(log.get(1n)).toBe(2n);
  });

  it('evicts the least recently used session first', () => {
    const log = new Log();
    const limits = { sessionsMax: 2, resultsMax: 100 };
    const [first, second] = [log.register(limits), log.register(limits)];
    log.write({ sessionId: first, sequence: 1 }, [set(1n)]);
    const third = log.register(limits);
    expect(log.write({ sessionId: second, sequence: 1 }, [set(2n)])).toBe('expired');
    expect(log.write({ sessionId: first, sequence: 2 }, [set(3n)])).toEqual([1n]);
    expect(log.write({ sessionId: third, sequence: 1 }, [set(4n)])).toEqual([3n]);
  });

  it('evicts whole sessions when too many results are stored', () => {
    const log = new Log();
    const limits = { sessionsMax: 5, resultsMax: 3 };
    const [first, second] = [log.register(limits), log.register(limits)];
    log.write({ sessionId: first, sequence: 1 }, [set(1n), set(2n)]);
    log.write({ sessionId: second, sequence: 1 }, [set(3n), set(4n)]);
    expect(log.write({ sessionId: first, sequence: 1 }, [set(1n)])).toBe('expired');
    expect(log.write({ sessionId: second, sequence: 1 }, [set(3n)])).toEqual([2n]);
    expect(log.machine.state.sessions.results).toBe(2);
  });

  it('executes a batch larger than the table once and then evicts its session', () => {
    const log = new Log();
    const sessionId = log.register({ sessionsMax: 5, resultsMax: 1 });
    expect(log.write({ sessionId, sequence: 1 }, [set(1n), set(2n)])).toEqual([0n, 1n]);
    expect(log.write({ sessionId, sequence: 1 }, [set(1n), set(2n)])).toBe('expired');
    expect(log.machine.state.sessions.results).toBe(0);
  });

  it('changes the state hash on registration, on a write and on a retry', () => {
    const log = new Log();
    const seen = [log.machine.state.hash()];
    const sessionId = log.register();
    seen.push(log.machine.state.hash());
    log.write({ sessionId, sequence: 1 }, [['cas', 1n, 7n, 8n]]);
    seen.push(log.machine.state.hash());
    log.write({ sessionId, sequence: 1 }, [['cas', 1n, 7n, 8n]]);
    seen.push(log.machine.state.hash());
    expect(new Set(seen).size).toBe(4);
  });
});
