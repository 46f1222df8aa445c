import { Metadata } from '@grpc/grpc-js';
import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import type { Told } from '../../../../client/connection/call-metadata.ts';
import { LineageGuard, type Objection } from '../../../../client/routing/lineage-guard.ts';

const NOTHING = { lineage: '', clusterId: '' };

function metadataOf(told: Partial<Told>): Metadata {
  const metadata = new Metadata();
  if (told.lineage) metadata.set('atomic-lineage', told.lineage);
  if (told.clusterId) metadata.set('atomic-cluster-id', told.clusterId);
  if (told.incarnation) metadata.set('atomic-incarnation', told.incarnation);
  if (told.superseded) metadata.set('atomic-superseded', told.superseded);
  return metadata;
}

/** Asks a server that answers at once. */
const heard = (guard: LineageGuard, told: Partial<Told>, from = 'server'): Objection | undefined =>
  guard.ask(from)(metadataOf(told));

/** A history as the resets that led to it. Some roots and hashes begin like others. */
const path = fc
  .tuple(
    fc.constantFrom('a1', 'a10', 'b2'),
    fc.array(fc.constantFrom('.c0', '.c0de', '~c0'), { maxLength: 3 }),
  )
  .map(([root, resets]) => [root, ...resets]);
const origin = fc.record({ path, clusterId: fc.constantFrom('', 'one', 'two') });

/** Whether `later` begins with all of `earlier`. */
const contains = (later: readonly string[], earlier: readonly string[]): boolean =>
  earlier.every((reset, at) => later[at] === reset);

describe('a client that asks many servers', () => {
  it('takes answers of one history after another, each out of all before, and no others', () => {
    const rule = fc.property(fc.array(origin, { maxLength: 12 }), (servers) => {
      const guard = new LineageGuard(NOTHING);
      let newest: readonly string[] = [];
      let cluster = '';
      for (const { path: told, clusterId } of servers) {
        const sameCluster = clusterId === '' || cluster === '' || clusterId === cluster;
        const objection = heard(guard, { lineage: told.join(''), clusterId });
        expect(objection === undefined).toBe(sameCluster && contains(told, newest));
        if (objection === undefined) {
          newest = told;
          cluster ||= clusterId;
        } else {
          const outlived = sameCluster && contains(newest, told);
          expect(objection.type).toBe(outlived ? 'outlived' : 'stranger');
        }
        expect(guard.seen).toEqual({ lineage: newest.join(''), clusterId: cluster });
      }
    });
    fc.assert(rule, { numRuns: 500 });
  });

  it('hears of each change of history once', () => {
    const guard = new LineageGuard(NOTHING);
    const changes: string[] = [];
    guard.onChange((message) => changes.push(message));
    for (const lineage of ['a1', 'a1', 'a1.c0', 'a1', 'a1.c0', 'a1.c0~d1.e2']) {
      heard(guard, { lineage });
    }
    expect(changes).toEqual([
      'the group has gone from lineage a1 to a1.c0',
      'the group has gone from lineage a1.c0 to a1.c0~d1.e2',
    ]);
  });
});

/** One of those that wait, in any order. */
const taken = <T>(waiting: T[], at: number): T[] => waiting.splice(at % (waiting.length || 1), 1);

/** Two survivors that are recovered again and again, beside a member of the old majority. */
class Recoveries {
  /** What each disk holds; the last is never reached by any recovery. */
  readonly disks = ['a1', 'a1', 'a1'];
  /** Histories that were begun and not given up. */
  readonly alive = new Set<string>();
  #kept = 'a1';
  #plans = 0;
  #rest: (() => void)[] = [];

  /** The next step of the recovery that is under way, or the first of another one. */
  step(keep: boolean): void {
    if (this.#rest.length === 0) this.#rest = this.#recovery(keep);
    this.#rest.shift()?.();
  }

  #recovery(keep: boolean): (() => void)[] {
    const [before, after] = [this.#kept, `${this.#kept}.${String(this.#plans++)}`];
    const commits = [0, 1].map((disk) => () => {
      this.alive.add(after);
      this.disks[disk] = after;
    });
    const undoes = [0, 1].map((disk) => () => {
      this.disks[disk] = before;
    });
    const close = (): void => void this.alive.delete(after);
    const reopen = (): void => void (this.#kept = after);
    return keep ? [...commits, reopen] : [...commits, close, ...undoes];
  }
}

describe('a recovery that is taken back', () => {
  const disk = fc.nat(2);
  const event = fc.oneof(
    fc.record({ type: fc.constant('step'), keep: fc.boolean() }),
    fc.record({ type: fc.constant('ask'), disk }),
    fc.record({ type: fc.constant('answer'), at: fc.nat(5) }),
    fc.record({ type: fc.constant('arrive'), at: fc.nat(5) }),
  );

  it('lets clients go back, and no client ever leaves a history that goes on', () => {
    let wentBack = 0;
    const rule = fc.property(fc.array(event, { minLength: 40, maxLength: 80 }), (events) => {
      const world = new Recoveries();
      const guard = new LineageGuard(NOTHING);
      const asked: { disk: number; weigh: ReturnType<LineageGuard['ask']> }[] = [];
      const answered: { told: Metadata; weigh: ReturnType<LineageGuard['ask']> }[] = [];
      for (const one of events) {
        if ('keep' in one) world.step(one.keep);
        else if ('disk' in one) asked.push({ disk: one.disk, weigh: guard.ask('server') });
        else if (one.type === 'answer') {
          for (const { disk: of, weigh } of taken(asked, one.at)) {
            const lineage = world.disks[of] ?? '';
            answered.push({ told: metadataOf({ lineage, incarnation: `d${String(of)}` }), weigh });
          }
        } else {
          const { lineage: before } = guard.seen;
          for (const { told, weigh } of taken(answered, one.at)) weigh(told);
          if (guard.seen.lineage.length >= before.length) continue;
          wentBack++;
          expect(world.alive).not.toContain(before);
        }
      }
    });
    fc.assert(rule, { numRuns: 2_000 });
    expect(wentBack).toBeGreaterThan(0);
  });

  it('is believed of a disk that held the new history, not of one that only knew of it', () => {
    const guard = new LineageGuard(NOTHING);
    heard(guard, { lineage: 'a1.c0', incarnation: 'survivor' });
    heard(guard, { lineage: 'a1.c0', superseded: 'superseded' });
    expect(heard(guard, { lineage: 'a1', incarnation: 'superseded' })?.type).toBe('outlived');
    expect(heard(guard, { lineage: 'a1', incarnation: 'survivor' })).toBeUndefined();
    expect(heard(guard, { lineage: 'a1', incarnation: 'superseded' })).toBeUndefined();
    expect(heard(guard, { lineage: 'a1.d0', incarnation: 'survivor' })).toBeUndefined();
  });

  it('stays so for a client that meets a disk which still stands back, until the plan is made again', () => {
    const guard = new LineageGuard(NOTHING);
    heard(guard, { lineage: 'a1.c0', incarnation: 'survivor' });
    heard(guard, { lineage: 'a1', incarnation: 'survivor' });
    expect(heard(guard, { lineage: 'a1.c0', superseded: 'late' })?.type).toBe('outlived');
    expect(heard(guard, { lineage: 'a1', incarnation: 'survivor' })).toBeUndefined();
    expect(heard(guard, { lineage: 'a1.c0', incarnation: 'survivor' })).toBeUndefined();
    expect(heard(guard, { lineage: 'a1.c0', superseded: 'late' })).toBeUndefined();
    expect(heard(guard, { lineage: 'a1', incarnation: 'other' })?.type).toBe('outlived');
  });

  it('is believed of a disk that stood back where nobody was met that held the new history', () => {
    const guard = new LineageGuard(NOTHING);
    heard(guard, { lineage: 'a1', incarnation: 'late' });
    heard(guard, { lineage: 'a1.c0', superseded: 'late' });
    expect(heard(guard, { lineage: 'a1', incarnation: 'other' })?.type).toBe('outlived');
    expect(heard(guard, { lineage: 'a1', incarnation: 'late' })).toBeUndefined();
    expect(heard(guard, { lineage: 'a1', incarnation: 'other' })).toBeUndefined();
  });
});

describe('a server that does not tell its history', () => {
  it.each([
    ['is taken at its word while no reset is known', NOTHING, 'a1', undefined],
    ['may be an old majority once one is', NOTHING, 'a1.c0', 'silent'],
    ['is refused where a lineage is asked for', { lineage: 'a1', clusterId: '' }, '', 'silent'],
    ['is refused where a cluster is asked for', { lineage: '', clusterId: 'one' }, '', 'silent'],
  ])('%s', (_, demanded, lineage, type) => {
    const guard = new LineageGuard(demanded);
    if (lineage !== '') heard(guard, { lineage });
    expect(heard(guard, NOTHING)?.type).toBe(type);
  });
});

describe('an objection', () => {
  const guard = new LineageGuard({ lineage: 'a1.c0', clusterId: 'one' });

  it('says what has gone on from an older history', () => {
    expect(heard(guard, { lineage: 'a1', clusterId: 'one' }, 'old:8100')?.message).toBe(
      'old:8100 is not from this history: it holds lineage a1 of cluster one, and the group has gone on as a1.c0',
    );
  });

  it('says what was expected and what was found of another one', () => {
    expect(heard(guard, { lineage: 'b2', clusterId: 'two' }, 'other:8100')?.message).toBe(
      'other:8100 is of another history: expected lineage a1.c0 of cluster one or what came out of it, found lineage b2 of cluster two',
    );
  });
});
