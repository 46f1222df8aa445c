import { expect, it } from '@jest/globals';
import { DEADLINE_PASSED, type Failure } from '../../../../common/counters/failure.ts';
import { RowReader } from '../../../../common/counters/row-reader.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type { LinkService, WriteCall } from '../../../../common/counters/service.ts';
import { Sender } from '../../../../common/session/sender.ts';
import {
  RESULT_WITHHELD,
  SEQUENCES_UNDECIDED,
} from '../../../../server/atomic/service/failures.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const NONE = new Uint8Array(0);
const RESULTS = { statuses: NONE, values: NONE, ttls: NONE };

/** A sender with one batch in flight, whose leader rejects the key `orders` while it has a `rejection`. */
class Rig {
  readonly clock = new ManualClock();
  readonly rejected: WriteCall['batch'][] = [];
  readonly ended: string[] = [];
  readonly sender: Sender;
  rejection: Failure | undefined = SEQUENCES_UNDECIDED;

  constructor() {
    const link: Pick<LinkService, 'write' | 'registerSession'> = {
      write: this.#serve,
      registerSession: (call) => {
        call.succeeded(1);
      },
    };
    this.sender = new Sender({
      clock: this.clock,
      role: 'member',
      window: 4,
      random: () => 1,
      lanes: {
        operationsMax: 1_000,
        bytesMax: Infinity,
        inFlightMax: 1,
        marginMs: 0,
        createPacer: (release) => ({ schedule: () => this.clock.after(1, release) }),
      },
      route: {
        linkFor: () => link as LinkService,
        redirect: () => false,
        timeout: () => DEADLINE_PASSED,
        tick: () => undefined,
      },
    });
  }

  callOf(name: string) {
    return {
      deadline: this.clock.now() + 10_000,
      succeeded: () => this.ended.push(name),
      failed: ({ outcome }: Failure) => this.ended.push(`${name} ${outcome}`),
    };
  }

  async add(...keys: string[]): Promise<void> {
    for (const key of keys) {
      const batch = { rows: encodeRows([{ type: 'add', key, delta: 1n }]) };
      this.sender.write({ ...this.callOf(key), batch, mayMerge: true });
    }
    await this.clock.advance(200, 5);
  }

  async decide(): Promise<void> {
    this.rejection = undefined;
    await this.clock.advance(200, 5);
    expect(this.sender).toMatchObject({
      isIdle: true,
      bytes: 0,
      operations: { held: 0, postponed: 0 },
    });
  }

  readonly #serve = ({ batch, succeeded, failed }: WriteCall): void => {
    for (const row = new RowReader(batch.rows.bytes); row.next();) {
      if (row.key() !== 'orders' || this.rejection === undefined) continue;
      this.rejected.push(batch);
      failed(this.rejection);
      return;
    }
    succeeded(RESULTS);
  };
}

it('frees the batch, the lane and the window of a call that waits for a sequence', async () => {
  const rig = new Rig();
  await rig.add('a', 'orders', 'b');
  await rig.add('orders');
  await rig.add('c', 'd', 'e', 'f');
  expect(rig.ended.splice(0).join('')).toBe('abcdef');
  await rig.decide();
  expect(rig.ended).toEqual(['orders', 'orders']);
});

it('resends one of many waiting calls at a time', async () => {
  const rig = new Rig();
  await rig.add(...Array.from({ length: 100 }, () => 'orders'));
  expect(rig.rejected.length).toBeLessThan(110);
  await rig.decide();
});

it('keeps a batch that may be applied unchanged, and lets all but barriers pass it', async () => {
  const rig = new Rig();
  rig.rejection = RESULT_WITHHELD;
  const batch = { rows: encodeRows([{ type: 'add', key: 'late', delta: 1n }]) };
  rig.sender.write({ ...rig.callOf('late'), deadline: 100, batch, mayMerge: true });
  await rig.add('a', 'orders');
  rig.rejection = SEQUENCES_UNDECIDED;
  rig.sender.enqueue({ ...rig.callOf('barrier'), path: 'barrier' });
  await rig.add('b');
  for (const copy of rig.rejected) expect(copy).toEqual(rig.rejected[0]);
  await rig.decide();
  expect(rig.ended).toEqual(['late unknown', 'b', 'a', 'orders', 'barrier']);
});

it('lets a barrier pass a batch whose callers all still wait', async () => {
  const rig = new Rig();
  rig.rejection = RESULT_WITHHELD;
  await rig.add('a', 'orders');
  rig.rejection = SEQUENCES_UNDECIDED;
  rig.sender.enqueue({ ...rig.callOf('barrier'), path: 'barrier' });
  await rig.add('b');
  expect(rig.ended.toSorted()).toEqual(['b', 'barrier']);
});

it('fails a waiting call at its deadline', async () => {
  const rig = new Rig();
  await rig.add('orders');
  await rig.clock.advance(10_000, 1_000);
  await rig.decide();
  expect(rig.ended).toEqual(['orders notProposed']);
});
