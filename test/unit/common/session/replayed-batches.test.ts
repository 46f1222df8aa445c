// A proxy delivers a client's batch twice, and the client sees only the rejection of one copy.
import { expect, it } from '@jest/globals';
import { DEADLINE_PASSED, exhausted, type Failure } from '../../../../common/counters/failure.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type { LinkService, WriteCall } from '../../../../common/counters/service.ts';
import { DEFAULT_KEYSPACE } from '../../../../common/model/keyspace.ts';
import { Sender } from '../../../../common/session/sender.ts';
import { SEQUENCES_UNDECIDED } from '../../../../server/atomic/service/failures.ts';
import { UndecidedRules } from '../../../../server/atomic/service/sequences/undecided-rules.ts';
import { defaultOf } from '../../../support/counters/default-keyspace.ts';
import { ServiceRig } from '../../../support/counters/service-rig.ts';
import { increment } from '../../../support/counters/state-log.ts';

const RULES = new UndecidedRules(['orders']);
const ignore = (): void => undefined;

/** A client's sender and a real service. The test receives the first write in place of the service. */
async function start() {
  const { core, clock, machine } = await ServiceRig.configured();
  const service = core.serviceOf(DEFAULT_KEYSPACE);
  const leader = { isUndecided: false };
  const first = Promise.withResolvers<WriteCall>();
  let writes = 0;
  const link: Pick<LinkService, 'write' | 'registerSession'> = {
    registerSession: (call) => service.registerSession(call),
    write: (call) => {
      if (writes++ === 0) first.resolve(call);
      else if (leader.isUndecided && RULES.areUsedBy(call.batch.rows.bytes))
        call.failed(SEQUENCES_UNDECIDED);
      else service.write(call);
    },
  };
  const sender = new Sender({
    clock,
    role: 'client',
    window: 4,
    random: () => 1,
    lanes: {
      operationsMax: 1_000,
      bytesMax: Infinity,
      inFlightMax: Infinity,
      marginMs: 0,
      createPacer: (release) => ({ schedule: () => clock.after(1, release) }),
    },
    route: {
      linkFor: () => link as LinkService,
      redirect: () => false,
      timeout: () => DEADLINE_PASSED,
      tick: ignore,
    },
  });
  const ended: string[] = [];
  const pass = () => clock.advance(500, 5);
  const add = (key: string) =>
    sender.enqueue({
      path: 'write',
      rows: encodeRows([increment(key)]),
      deadline: clock.now() + 10_000,
      succeeded: () => ended.push(key),
      failed: ({ outcome }: Failure) => ended.push(`${key} ${outcome}`),
    });
  const sent = async () => {
    await pass();
    const call = await first.promise;
    const replay = async () => {
      service.write({ ...call, isOnlyCopy: false, succeeded: ignore, failed: ignore });
      await pass();
    };
    return { reject: call.failed, replay };
  };
  const valuesOf = (keys: string[]) =>
    keys.map((key) => defaultOf(machine.state).counters.get(key));
  return { sender, leader, ended, add, sent, pass, valuesOf };
}

const BATCHES = [[['views', 'orders']], [['orders']]];

it.each(BATCHES)('applies %j once if the copy commits before the rejection', async (keys) => {
  const { sender, ended, add, sent, pass, valuesOf } = await start();
  for (const key of keys) add(key);
  const { reject, replay } = await sent();
  await replay();
  reject(SEQUENCES_UNDECIDED);
  await pass();
  expect(valuesOf(keys)).toEqual(keys.map(() => 1n));
  expect([ended, sender.isIdle]).toEqual([keys, true]);
});

it.each(BATCHES)('applies %j once if the copy arrives after the rejection', async (keys) => {
  const { sender, leader, ended, add, sent, pass, valuesOf } = await start();
  for (const key of keys) add(key);
  const { reject, replay } = await sent();
  leader.isUndecided = true;
  reject(SEQUENCES_UNDECIDED);
  await pass();
  expect(ended).toEqual(keys.slice(0, -1));
  await replay();
  leader.isUndecided = false;
  await pass();
  expect(valuesOf(keys)).toEqual(keys.map(() => 1n));
  expect([ended, sender.isIdle]).toEqual([keys, true]);
});

it('lets more than a window of writes pass a call that waits for a sequence', async () => {
  const { leader, ended, add, sent, pass } = await start();
  add('orders');
  leader.isUndecided = true;
  (await sent()).reject(SEQUENCES_UNDECIDED);
  for (const key of 'abcdef') {
    add(key);
    await pass();
  }
  expect(ended.join('')).toBe('abcdef');
});

it.each([
  [true, 'patient unknown'],
  [false, 'patient'],
])('applies a call once whose neighbor is cancelled (replayed: %s)', async (isReplayed, end) => {
  const { sender, ended, add, sent, pass, valuesOf } = await start();
  const hasty = add('hasty');
  add('patient');
  const { reject, replay } = await sent();
  if (isReplayed) await replay();
  reject(exhausted('EBUSY', 'the leader is busy'));
  if (hasty !== undefined) sender.cancel(hasty, DEADLINE_PASSED);
  await pass();
  expect(valuesOf(['patient'])).toEqual([1n]);
  expect(ended.at(-1)).toBe(end);
});
