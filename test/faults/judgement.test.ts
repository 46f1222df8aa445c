import { describe, expect, it } from '@jest/globals';
import {
  HistoryRecorder,
  type HistoryCall,
  type HistoryResult,
} from '../../client/testing/history.ts';
import { Judgement } from './judgement.ts';

/** Registers in memory that can be made to lie, and a record of what was asked of them. */
class Registers {
  readonly values = new Map<bigint, bigint>();
  #recorder = new HistoryRecorder();

  get(id: bigint): Promise<bigint> {
    return Promise.resolve(this.values.get(id) ?? 0n);
  }

  exchange(id: bigint, newValue: bigint, outcome: HistoryResult['outcome'] = 'ok'): void {
    const oldValue = this.values.get(id) ?? 0n;
    const call: HistoryCall = { kind: 'exchange', newValue };
    this.#note(id, call, outcome === 'ok' ? { outcome, oldValue, exchanged: true } : { outcome });
    this.values.set(id, newValue);
  }

  read(id: bigint, oldValue = this.values.get(id) ?? 0n): void {
    this.#note(id, { kind: 'get' }, { outcome: 'ok', oldValue, exchanged: true });
  }

  /** What was asked since the last time. */
  takeHistory() {
    const history = this.#recorder.history();
    this.#recorder = new HistoryRecorder();
    return history;
  }

  #note(id: bigint, call: HistoryCall, result: HistoryResult): void {
    this.#recorder.return(this.#recorder.invoke(1, id, call), result);
  }
}

describe('the judgement of loads on real servers', () => {
  it('finds nothing wrong where every write stays, and one of unknown outcome comes late', async () => {
    const registers = new Registers();
    const judgement = new Judgement(registers);
    registers.exchange(1n, 1n);
    registers.exchange(1n, 2n, 'ambiguous');
    registers.values.set(1n, 1n);
    expect(await judgement.judge(registers.takeHistory())).toBeUndefined();
    registers.exchange(2n, 3n);
    registers.values.set(1n, 2n);
    expect(await judgement.judge(registers.takeHistory())).toBeUndefined();
  });

  it('catches an acknowledged write that is gone after the load', async () => {
    const registers = new Registers();
    registers.exchange(1n, 1n);
    registers.exchange(1n, 2n);
    registers.values.set(1n, 1n);
    const broken = await new Judgement(registers).judge(registers.takeHistory());
    expect(broken?.reasons).toEqual([expect.stringContaining('register 1: notLinearizable')]);
  });

  it('catches an acknowledged write that is gone after a later load', async () => {
    const registers = new Registers();
    const judgement = new Judgement(registers);
    registers.exchange(1n, 1n);
    expect(await judgement.judge(registers.takeHistory())).toBeUndefined();
    registers.exchange(2n, 2n);
    registers.values.delete(1n);
    const broken = await judgement.judge(registers.takeHistory());
    expect(broken?.reasons).toEqual([expect.stringContaining('register 1')]);
  });

  it('catches a return to a value of unknown outcome that an acknowledged write replaced', async () => {
    const registers = new Registers();
    const judgement = new Judgement(registers);
    registers.exchange(1n, 1n, 'ambiguous');
    registers.exchange(1n, 2n);
    expect(await judgement.judge(registers.takeHistory())).toBeUndefined();
    registers.values.set(1n, 1n);
    const broken = await judgement.judge(registers.takeHistory());
    expect(broken?.reasons).toEqual([expect.stringContaining('register 1: inventedValue')]);
  });

  it('catches a write of unknown outcome that comes late twice', async () => {
    const registers = new Registers();
    const judgement = new Judgement(registers);
    registers.exchange(1n, 1n, 'ambiguous');
    registers.exchange(1n, 2n, 'ambiguous');
    for (const value of [1n, 2n]) {
      registers.values.set(1n, value);
      expect(await judgement.judge(registers.takeHistory())).toBeUndefined();
    }
    registers.values.set(1n, 1n);
    const broken = await judgement.judge(registers.takeHistory());
    expect(broken?.reasons).toEqual([expect.stringContaining('register 1: inventedValue')]);
  });

  it('catches a stale read', async () => {
    const registers = new Registers();
    registers.exchange(1n, 1n);
    registers.exchange(1n, 2n);
    registers.read(1n, 1n);
    const broken = await new Judgement(registers).judge(registers.takeHistory());
    expect(broken?.reasons).toEqual([expect.stringContaining('get(1) -> 1')]);
  });
});
