// A proxy delivers a client's batch twice, and the client sees only the rejection of one copy.
import { describe, expect, it } from '@jest/globals';
import { DEADLINE_PASSED, exhausted, type Failure } from '../../../../common/counters/failure.ts';
import { encodeRows } from '../../../../common/counters/row-writer.ts';
import type { LinkService, WriteCall } from '../../../../common/counters/service.ts';
import { DEFAULT_KEYSPACE } from '../../../../common/model/keyspace.ts';
import { Sender } from '../../../../common/session/sender.ts';
import { CONTINUITY_UNKNOWN } from '../../../../server/atomic/service/failures.ts';
import { defaultOf } from '../../../support/counters/default-keyspace.ts';
import { ServiceRig } from '../../../support/counters/service-rig.ts';
import { increment } from '../../../support/counters/state-log.ts';

const ignore = (): void => undefined;

/** A client's sender and a real service. The test receives the first write in place of the service. */
async function start() {
  const { core, clock, machine } = await ServiceRig.configured();
  const service = core.serviceOf(DEFAULT_KEYSPACE);
  const leader: { rejection?: Failure | undefined } = {};
  const first = Promise.withResolvers<WriteCall>();
  let writes = 0;
  const link: Pick<LinkService, 'write' | 'registerSession'> = {
    registerSession: (call) => service.registerSession(call),
    write: (call) => {
      if (writes++ === 0) first.resolve(call);
      else if (leader.rejection !== undefined) call.failed(leader.rejection);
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

const KEYS = ['views', 'orders'];

describe('after a rejection by a new leader', () => {
  const rejection = CONTINUITY_UNKNOWN;

  it.each(['before', 'after', 'never'])('applies a batch once (replayed: %s)', async (when) => {
    const { sender, leader, ended, add, sent, pass, valuesOf } = await start();
    for (const key of KEYS) add(key);
    const { reject, replay } = await sent();
    if (when === 'before') await replay();
    leader.rejection = rejection;
    reject(rejection);
    await pass();
    expect(ended).toEqual([]);
    if (when === 'after') await replay();
    leader.rejection = undefined;
    await pass();
    expect(valuesOf(KEYS)).toEqual([1n, 1n]);
    expect([ended, sender.isIdle, sender.bytes]).toEqual([KEYS, true, 0]);
  });

  it('resends more than a window of writes in order', async () => {
    const { leader, ended, add, sent, pass } = await start();
    add('a');
    leader.rejection = rejection;
    (await sent()).reject(rejection);
    for (const key of 'bcdefg') {
      add(key);
      await pass();
    }
    leader.rejection = undefined;
    await pass();
    expect(ended.join('')).toBe('abcdefg');
  });

  it('fails a call that is still rejected at its deadline', async () => {
    const { sender, leader, ended, add, sent, pass } = await start();
    add('orders');
    leader.rejection = rejection;
    (await sent()).reject(rejection);
    while (!sender.isIdle) await pass();
    expect(ended).toEqual([`orders ${rejection.outcome}`]);
  });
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
