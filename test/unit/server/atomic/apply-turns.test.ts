import { describe, expect, it } from '@jest/globals';
import { stat } from 'node:fs/promises';
import type { RowOperation } from '../../../../common/counters/operation.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type { CounterPage } from '../../../../common/counters/service.ts';
import { MonotonicMs } from '../../../../common/model/ids.ts';
import { DEFAULT_KEYSPACE } from '../../../../common/model/keyspace.ts';
import { Draft } from '../../../../server/atomic/service/draft.ts';
import { AtomicStateMachine } from '../../../../server/atomic/state-machine.ts';
import { encodeTick, encodeWrites } from '../../../../server/atomic/state/command.ts';
import { systemClock, type Clock } from '../../../../server/raft/index.ts';
import { EntryIterator } from '../../../../server/raft/node/entry-iterator.ts';
import { OneEntry } from '../../../support/counters/atomic-node.ts';
import { inDefault } from '../../../support/counters/default-keyspace.ts';
import { ServiceRig } from '../../../support/counters/service-rig.ts';
import { StateLog, increment } from '../../../support/counters/state-log.ts';

const TURN_MS = 20;
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Returns a clock on which each step of applying takes `step.ms`. */
function steppingClock(step: { readonly ms: number }): Clock {
  let now = 0;
  return { ...systemClock, now: () => MonotonicMs((now += step.ms)) };
}

function yieldingMachine(step: { readonly ms: number }): AtomicStateMachine {
  return new AtomicStateMachine({ clock: steppingClock(step), applyTurnMs: TURN_MS });
}

const adds = (length: number): RowOperation[] => Array.from({ length }, () => increment('k'));

describe('a backlog', () => {
  const ticks = Array.from({ length: 500 }, (_, at) => encodeTick(at, { from: 0, to: 0 }));

  it('is applied in turns of a bounded number of steps', async () => {
    const machine = yieldingMachine({ ms: 1 });
    const entries = ticks.map((data, at) => ({ id: { index: at + 1, term: 1 }, data }));
    const applying = machine.onApply(new EntryIterator(entries as never, () => undefined));
    for (let before = 0; before < ticks.length;) {
      expect(machine.appliedIndex - before).toBeLessThanOrEqual(TURN_MS);
      before = machine.appliedIndex;
      await nextTurn();
    }
    await applying;
  });

  it('lets timers run after the turn in which it has arrived as input', async () => {
    const machine = yieldingMachine({ ms: 1 });
    const entries = ticks.map((data, at) => ({ id: { index: at + 1, term: 1 }, data }));
    await stat('.');
    const applying = machine.onApply(new EntryIterator(entries as never, () => undefined));
    const appliedDuringInput = machine.appliedIndex;
    // This runs before the event loop's next timers.
    await nextTurn();
    expect(machine.appliedIndex).toBe(appliedDuringInput);
    await applying;
  });

  it('also yields if each of its entries is committed separately', async () => {
    const machine = yieldingMachine({ ms: 1 });
    let applying: Promise<void> | undefined;
    for (const [at, data] of ticks.entries()) {
      applying ??= machine.onApply(new OneEntry(at + 1, { data }));
    }
    expect(machine.appliedIndex).toBeLessThanOrEqual(TURN_MS);
    await applying;
  });
});

describe('an entry that takes several turns', () => {
  it('has the same effect as in one turn, whatever the leader drafts meanwhile', async () => {
    const step = { ms: 0 };
    const logs = [new StateLog(), new StateLog(yieldingMachine(step))];
    for (const log of logs) {
      log.configure({ keyspaceLimits: new Map([[DEFAULT_KEYSPACE, 100_000]]) });
    }
    const rows = encodeRows(Array.from({ length: 5_000 }, (_, at) => increment(`key-${at}`)));
    const data = encodeWrites(1, inDefault([{ rows }, { rows }]));
    const [atOnce, { machine, state, index }] = logs as [StateLog, StateLog];
    atOnce.apply(data);
    step.ms = TURN_MS;
    const applying = machine.onApply(new OneEntry(index + 1, { data }));
    let turns = 0;
    for (; machine.interruption !== undefined; await nextTurn(), turns++) {
      const keyspace = state.keyspaces.view(DEFAULT_KEYSPACE);
      const { quota } = keyspace;
      new Draft(state, DEFAULT_KEYSPACE, { timeMs: 1, wallTimeMs: 0 }).execute(encodeRows(adds(1)));
      expect(keyspace.quota).toBe(quota);
    }
    await applying;
    expect(turns).toBeGreaterThan(50);
    expect(state.hash()).toBe(atOnce.state.hash());
  });

  it('is seen whole or not at all by reads and lists', async () => {
    const step = { ms: 0 };
    const rig = await ServiceRig.configured({ stateMachine: yieldingMachine(step) });
    step.ms = TURN_MS;
    const writing = Promise.all([rig.write(adds(9_000)), rig.write(adds(9_000))]);
    while ((rig.machine.state.keyspaces.view(DEFAULT_KEYSPACE).counters.get('k') ?? 0n) === 0n) {
      await nextTurn();
    }
    const listing = rig.call<CounterPage>((call) => {
      rig.core.list(DEFAULT_KEYSPACE, { ...call, prefix: '', position: 0, pageSize: 10 });
    });
    // The reads need not wait for the second entry, or a steady stream would starve them.
    expect(await rig.get('k')).toMatchObject([{ value: 9_000n }]);
    const { counters } = (await listing) as CounterPage;
    expect([9_000n, 18_000n]).toContain(counters[0]?.value);
    await writing;
  });
});
