import assert from 'node:assert/strict';
import { basename } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { LogIndex, Term } from '../../common/model/ids.ts';
import { afterPlan } from '../../common/model/lineage-path.ts';
import { RaftError } from '../../common/model/error.ts';
import { entryAt, peer } from '../support/raft/core-cluster.ts';
import {
  CounterMember,
  openMemberStorage,
  type ServedState,
} from '../support/counters/counter-member.ts';
import type { SimulatedDisk } from '../support/disk/simulated-disk.ts';
import { usedDisk } from '../support/disk/used-disk.ts';

const PLAN_HASH = 'c0ffee03';
/** Maximum number of flips per file. In smaller files every bit is flipped. */
const FLIPS_MAX = 1_500;

/** Every kind of file in a data directory. */
const KINDS = {
  'closed segments': /\/log_\d{20}_\d{20}$/,
  'open segments': /\/log_inprogress_\d{20}$/,
  'spare segments': /\/spare_segment\.tmp$/,
  reserves: /\.reserve$/,
  durable: /\/durable$/,
  log_meta: /\/log_meta$/,
  raft_meta: /\/raft_meta$/,
  __raft_snapshot_meta: /\/__raft_snapshot_meta$/,
  'counters.bin': /\/counters\.bin$/,
  'identity.json': /\/identity\.json$/,
  'complete.json': /\/complete\.json$/,
};

/** The acceptable results of starting with a flipped bit. */
type Verdict = 'right' | 'rejected';
export type FlipCounts = { readonly kind: string } & Readonly<Partial<Record<Verdict, number>>>;

/**
 * Flips single bits throughout the data directories of members (one in `oneIn` of about 13,000) and
 * starts a member after each flip.
 *
 * @throws Error with the file and bit if a member starts with a wrong state.
 */
export async function flipBits(oneIn: number): Promise<readonly FlipCounts[]> {
  const [killed, undoing] = [await killedMember(), await undoingMember()];
  const isCopy = (path: string): boolean => path.includes('/safety/');
  const places = [
    ...killed.disk.paths().map((path) => ({ scene: killed, path })),
    ...undoing.disk
      .paths()
      .filter(isCopy)
      .map((path) => ({ scene: undoing, path })),
  ];
  const counts = new Map<string, Partial<Record<Verdict, number>>>();
  for (const { scene: fixture, path } of places) {
    const [kind] = Object.entries(KINDS).find(([, name]) => name.test(path)) ?? [];
    if (kind === undefined) throw new Error(`${path} is an unknown kind of file; add it to KINDS`);
    const ofKind = counts.get(kind) ?? {};
    counts.set(kind, ofKind);
    const bits = fixture.disk.contents(path).length * 8;
    const stride = bits <= FLIPS_MAX ? 1 : Math.ceil(bits / FLIPS_MAX) | 1;
    for (let bit = 0; bit < bits; bit += stride * oneIn) {
      const verdict = await verdictOn(fixture, path, bit);
      ofKind[verdict] = (ofKind[verdict] ?? 0) + 1;
    }
  }
  return Array.from(counts, ([kind, ofKind]) => ({ kind, ...ofKind }));
}

/** A disk and the state that a member must serve when started from it. */
type Fixture = { readonly disk: SimulatedDisk; readonly right: ServedState };

/**
 * Returns the disk of a member that was restarted, wrote, idled for a few seconds and was killed.
 */
async function killedMember(): Promise<Fixture> {
  const disk = await usedDisk();
  const member = await CounterMember.start(disk, '/data');
  for (let value = 1n; value <= 6n; value++) await member.exchange(value, -value);
  await member.rest();
  const killed = disk.killedCopy();
  await member.close();
  return { disk: killed, right: await servedFrom(killed) };
}

/**
 * Returns the disk of a member whose next start rolls back a planned reset and all later writes.
 */
async function undoingMember(): Promise<Fixture> {
  const disk = await usedDisk();
  await (await CounterMember.start(disk, '/data')).close();
  const { hash, lastIndex } = await servedFrom(disk);
  const storage = await openMemberStorage(disk, '/data');
  const { identity, log } = storage;
  const { lineage: from = afterPlan('root', '0') } = identity.current();
  const lineage = afterPlan(from, PLAN_HASH);
  const goal = { voters: [peer('a')], term: Term(9) };
  const lastLog = { term: Term(2), index: LogIndex(lastIndex) };
  await identity.update({ prepared: { ...goal, planHash: PLAN_HASH, lineage, lastLog } });
  await storage.safetyCopy(PLAN_HASH);
  const planned = { planHash: PLAN_HASH, from, lastLog, phase: 'undoing' as const };
  await log.write({ entries: [entryAt(lastIndex + 1, 9)] });
  await identity.update({ lineage, reset: { ...goal, planned }, prepared: undefined });
  await storage.close();
  const right = await servedFrom(disk);
  assert.deepEqual([right.hash, right.lastIndex], [hash, lastIndex]);
  return { disk, right };
}

async function servedFrom(disk: SimulatedDisk): Promise<ServedState> {
  const member = await CounterMember.start(disk.durableCopy(), '/data');
  const served = member.served();
  await member.close();
  return served;
}

/** @throws Error unless the state is correct or startup fails with an error that names the file. */
async function verdictOn({ disk, right }: Fixture, path: string, bit: number): Promise<Verdict> {
  const where = `bit ${String(bit)} of ${path}`;
  const corrupted = disk.durableCopy();
  corrupted.flipBit(path, bit);
  let served: ServedState;
  try {
    served = await servedFrom(corrupted);
  } catch (error) {
    if (
      error instanceof RaftError &&
      error.code === 'EIO' &&
      error.message.includes(basename(path))
    ) {
      return 'rejected';
    }
    throw new Error(`startup failed without an EIO that names the file after flipping ${where}`, {
      cause: error,
    });
  }
  if (isDeepStrictEqual(served, right)) return 'right';
  throw new Error(`wrong state after flipping ${where}`);
}
