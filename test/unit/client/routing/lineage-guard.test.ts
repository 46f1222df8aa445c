import { Metadata } from '@grpc/grpc-js';
import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import type { ReportedOrigin } from '../../../../common/grpc/call-metadata.ts';
import { LineageGuard, type LineageMismatch } from '../../../../client/routing/lineage-guard.ts';

const NOTHING = { lineage: '', clusterId: '' };

function metadataOf(reported: Partial<ReportedOrigin>): Metadata {
  const metadata = new Metadata();
  if (reported.lineage) metadata.set('atomic-lineage', reported.lineage);
  if (reported.clusterId) metadata.set('atomic-cluster-id', reported.clusterId);
  if (reported.incarnation) metadata.set('atomic-incarnation', reported.incarnation);
  if (reported.superseded) metadata.set('atomic-superseded', reported.superseded);
  return metadata;
}

/** Simulates a call that gets an immediate response, and returns the guard's result. */
const respond = (
  guard: LineageGuard,
  reported: Partial<ReportedOrigin>,
  from = 'server',
): LineageMismatch | undefined => guard.beginCall(from)(metadataOf(reported));

/** A lineage as its root and resets. Some roots and hashes are prefixes of others. */
const path = fc
  .tuple(
    fc.constantFrom('a1', 'a10', 'b2'),
    fc.array(fc.constantFrom('.c0', '.c0de', '~c0'), { maxLength: 3 }),
  )
  .map(([root, resets]) => [root, ...resets]);
const origin = fc.record({ path, clusterId: fc.constantFrom('', 'one', 'two') });

/** Returns whether `earlier` is a prefix of `later`. */
const contains = (later: readonly string[], earlier: readonly string[]): boolean =>
  earlier.every((reset, at) => later[at] === reset);

describe('a client that calls many servers', () => {
  it('accepts a lineage only if it equals or descends from the newest one seen', async () => {
    const rule = fc.property(fc.array(origin, { maxLength: 12 }), (servers) => {
      const guard = new LineageGuard(NOTHING);
      let newest: readonly string[] = [];
      let cluster = '';
      for (const { path: reported, clusterId } of servers) {
        const sameCluster = clusterId === '' || cluster === '' || clusterId === cluster;
        const mismatch = respond(guard, { lineage: reported.join(''), clusterId });
        expect(mismatch === undefined).toBe(sameCluster && contains(reported, newest));
        if (mismatch === undefined) {
          newest = reported;
          cluster ||= clusterId;
        } else {
          const isSuperseded = sameCluster && contains(newest, reported);
          expect(mismatch.type).toBe(isSuperseded ? 'superseded' : 'foreign');
        }
        expect(guard.seen).toEqual({ lineage: newest.join(''), clusterId: cluster });
      }
    });
    await fc.assert(rule, { numRuns: 500 });
  });

  it('reports each lineage change once', () => {
    const guard = new LineageGuard(NOTHING);
    const changes: string[] = [];
    guard.onChange((message) => changes.push(message));
    for (const lineage of ['a1', 'a1', 'a1.c0', 'a1', 'a1.c0', 'a1.c0~d1.e2']) {
      respond(guard, { lineage });
    }
    expect(changes).toEqual([
      'the group has changed from lineage a1 to a1.c0',
      'the group has changed from lineage a1.c0 to a1.c0~d1.e2',
    ]);
  });
});

/** Removes and returns an arbitrary waiting element, if there is one. */
const taken = <T>(waiting: T[], at: number): T[] => waiting.splice(at % (waiting.length || 1), 1);

/** Model of two survivors that are recovered repeatedly, and one member of the old majority. */
class Recoveries {
  /** Lineage of each disk. No recovery reaches the last disk. */
  readonly disks = ['a1', 'a1', 'a1'];
  /** Lineages that were started and not rolled back. */
  readonly alive = new Set<string>();
  #kept = 'a1';
  #plans = 0;
  #rest: (() => void)[] = [];

  /** Runs the next step of the current recovery, or starts a new recovery. */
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

describe('rollback of a recovery', () => {
  const disk = fc.nat(2);
  const event = fc.oneof(
    fc.record({ type: fc.constant('step'), keep: fc.boolean() }),
    fc.record({ type: fc.constant('ask'), disk }),
    fc.record({ type: fc.constant('respond'), at: fc.nat(5) }),
    fc.record({ type: fc.constant('arrive'), at: fc.nat(5) }),
  );

  it('lets a client that missed the rollback follow a disk to the next recovery', () => {
    const guard = new LineageGuard(NOTHING);
    respond(guard, { lineage: 'a1.c0', incarnation: 'survivor' });
    expect(respond(guard, { lineage: 'a1.c1', incarnation: 'other' })?.type).toBe('foreign');
    expect(respond(guard, { lineage: 'b2.c1', incarnation: 'survivor' })?.type).toBe('foreign');
    expect(respond(guard, { lineage: 'a1.c1', incarnation: 'survivor' })).toBeUndefined();
    expect(guard.seen.lineage).toBe('a1.c1');
  });

  it('lets clients return to the old lineage, but never leave an active one', async () => {
    let wentBack = 0;
    const rule = fc.property(fc.array(event, { minLength: 40, maxLength: 80 }), (events) => {
      const world = new Recoveries();
      const guard = new LineageGuard(NOTHING);
      const requests: { disk: number; check: ReturnType<LineageGuard['beginCall']> }[] = [];
      const responses: { reported: Metadata; check: ReturnType<LineageGuard['beginCall']> }[] = [];
      for (const one of events) {
        if ('keep' in one) world.step(one.keep);
        else if ('disk' in one) requests.push({ disk: one.disk, check: guard.beginCall('server') });
        else if (one.type === 'respond') {
          for (const { disk: of, check } of taken(requests, one.at)) {
            const lineage = world.disks[of] ?? '';
            responses.push({
              reported: metadataOf({ lineage, incarnation: `d${String(of)}` }),
              check,
            });
          }
        } else {
          const { lineage: before } = guard.seen;
          for (const { reported, check } of taken(responses, one.at)) check(reported);
          if (guard.seen.lineage.length >= before.length) continue;
          wentBack++;
          expect(world.alive).not.toContain(before);
        }
      }
    });
    await fc.assert(rule, { numRuns: 2_000 });
    expect(wentBack).toBeGreaterThan(0);
  });

  it('is trusted from a disk that held the new lineage, but not from a superseded one', () => {
    const guard = new LineageGuard(NOTHING);
    respond(guard, { lineage: 'a1.c0', incarnation: 'survivor' });
    respond(guard, { lineage: 'a1.c0', superseded: 'superseded' });
    expect(respond(guard, { lineage: 'a1', incarnation: 'superseded' })?.type).toBe('superseded');
    expect(respond(guard, { lineage: 'a1', incarnation: 'survivor' })).toBeUndefined();
    expect(respond(guard, { lineage: 'a1', incarnation: 'superseded' })).toBeUndefined();
    expect(respond(guard, { lineage: 'a1.d0', incarnation: 'survivor' })).toBeUndefined();
  });

  it('rejects a disk that is still superseded, until the plan is applied again', () => {
    const guard = new LineageGuard(NOTHING);
    respond(guard, { lineage: 'a1.c0', incarnation: 'survivor' });
    respond(guard, { lineage: 'a1', incarnation: 'survivor' });
    expect(respond(guard, { lineage: 'a1.c0', superseded: 'late' })?.type).toBe('superseded');
    expect(respond(guard, { lineage: 'a1', incarnation: 'survivor' })).toBeUndefined();
    expect(respond(guard, { lineage: 'a1.c0', incarnation: 'survivor' })).toBeUndefined();
    expect(respond(guard, { lineage: 'a1.c0', superseded: 'late' })).toBeUndefined();
    expect(respond(guard, { lineage: 'a1', incarnation: 'other' })?.type).toBe('superseded');
  });

  it('is trusted from a superseded disk if no member of the new lineage has responded', () => {
    const guard = new LineageGuard(NOTHING);
    respond(guard, { lineage: 'a1', incarnation: 'late' });
    respond(guard, { lineage: 'a1.c0', superseded: 'late' });
    expect(respond(guard, { lineage: 'a1', incarnation: 'other' })?.type).toBe('superseded');
    expect(respond(guard, { lineage: 'a1', incarnation: 'late' })).toBeUndefined();
    expect(respond(guard, { lineage: 'a1', incarnation: 'other' })).toBeUndefined();
  });
});

describe('a server that does not report its lineage', () => {
  it.each([
    ['is accepted while no reset is known', NOTHING, 'a1', undefined],
    [
      'is rejected after a reset, because it may be in the old majority',
      NOTHING,
      'a1.c0',
      'unreported',
    ],
    ['is rejected when a lineage is required', { lineage: 'a1', clusterId: '' }, '', 'unreported'],
    [
      'is rejected when a cluster ID is required',
      { lineage: '', clusterId: 'one' },
      '',
      'unreported',
    ],
  ])('%s', (_, required, lineage, type) => {
    const guard = new LineageGuard(required);
    if (lineage !== '') respond(guard, { lineage });
    expect(respond(guard, NOTHING)?.type).toBe(type);
  });
});

describe('the mismatch message', () => {
  const guard = new LineageGuard({ lineage: 'a1.c0', clusterId: 'one' });

  it('names the lineage that superseded an older one', () => {
    expect(respond(guard, { lineage: 'a1', clusterId: 'one' }, 'old:8100')?.message).toBe(
      'old:8100 has a superseded lineage: it holds lineage a1 of cluster one, but the group has continued as a1.c0',
    );
  });

  it('names the expected and the actual origin of an unrelated server', () => {
    expect(respond(guard, { lineage: 'b2', clusterId: 'two' }, 'other:8100')?.message).toBe(
      'other:8100 belongs to another lineage: expected lineage a1.c0 of cluster one or a descendant, found lineage b2 of cluster two; ' +
        'check the address, or create a new client if the group was restored or recreated',
    );
  });
});

describe('a client that has only reached servers without a leader', () => {
  const respondWithoutLeader = (
    guard: LineageGuard,
    reported: Partial<ReportedOrigin>,
  ): LineageMismatch | undefined =>
    guard.beginCall('server')(metadataOf(reported), { hasLeader: false });

  it('treats each server as if it had reached only the servers with the same root', async () => {
    const report = fc.record({ path, disk: fc.constantFrom('', 'x', 'y'), isHeld: fc.boolean() });
    const rule = fc.property(fc.array(report, { maxLength: 16 }), (reports) => {
      const guard = new LineageGuard(NOTHING);
      const guardsByRoot = new Map<string, LineageGuard>();
      for (const [at, { path: reported, disk, isHeld }] of reports.entries()) {
        const [root = ''] = reported;
        const reference = guardsByRoot.get(root) ?? new LineageGuard(NOTHING);
        guardsByRoot.set(root, reference);
        const role = isHeld ? 'incarnation' : 'superseded';
        const server = { lineage: reported.join(''), [role]: disk && root + disk };
        const check = at === reports.length - 1 ? respond : respondWithoutLeader;
        expect(check(guard, server)).toEqual(respond(reference, server));
      }
    });
    await fc.assert(rule, { numRuns: 2_000 });
  });

  it('still rejects an old majority after another attempt at a recovery was rolled back', () => {
    const guard = new LineageGuard(NOTHING);
    respondWithoutLeader(guard, { lineage: 'a1.c0de', incarnation: 'x' });
    for (const lineage of ['a1.beef', 'a1']) {
      respondWithoutLeader(guard, { lineage, incarnation: 'y' });
    }
    expect(respond(guard, { lineage: 'a1', incarnation: 'z' })?.type).toBe('superseded');
  });

  it('does not forget a recovery because of a server that it rejects', () => {
    const guard = new LineageGuard({ lineage: '', clusterId: 'one' });
    respondWithoutLeader(guard, { lineage: 'a1.c0de', clusterId: 'one' });
    expect(respond(guard, { lineage: 'b2' })?.type).toBe('unreported');
    expect(respond(guard, { lineage: 'a1', clusterId: 'one' })?.type).toBe('superseded');
  });

  it('does not forget a recovery when a server reports no lineage', () => {
    const guard = new LineageGuard(NOTHING);
    for (const lineage of ['a1.c0de', 'b2']) respondWithoutLeader(guard, { lineage });
    expect(respond(guard, {})?.type).toBe('unreported');
  });

  it('considers a limited number of lineages', () => {
    const guard = new LineageGuard(NOTHING);
    for (let root = 10; root < 26; root++) respondWithoutLeader(guard, { lineage: `c${root}` });
    expect(respondWithoutLeader(guard, { lineage: 'd4' })?.type).toBe('foreign');
    expect(respond(guard, { lineage: 'c10' })).toBeUndefined();
  });
});
