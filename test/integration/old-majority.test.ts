import { credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  afterPlan,
  AtomicError,
  connect,
  ReplicaClient,
  type AtomicClient,
} from '../../client/index.ts';
import { AtomicServiceClient } from '../../proto/gen/atomic/v1/atomic.ts';
import { AtomicServiceClient as BraftServiceClient } from '../../proto/gen/example/atomic.ts';
import { called } from '../support/atomic-grpc.ts';
import { ClusterProcess, type ServerProcess } from '../support/cluster-process.ts';

const OLD_SECRET = 'what all members know at first';
const NEW_SECRET = 'what the survivor alone knows';
const PLAN = 'c0ffee0123456789';
const CALL_MS = 30_000;
const GONE_MS = 1_500;

const folder = mkdtempSync(join(tmpdir(), 'atomicraft-secrets-'));
/** Servers with different secrets do not talk to each other, and clients reach them all. */
const secretOf = (number: number): string => join(folder, String(number));
const cluster = new ClusterProcess({
  size: 3,
  firstPort: 28_400,
  flagsOf: (number) => [`--auth_secret_file=${secretOf(number)}`],
});
const clients: AtomicClient[] = [];
let oldLineage = '';

beforeAll(async () => {
  for (const number of [0, 1, 2]) writeFileSync(secretOf(number), OLD_SECRET);
  await cluster.start();
});

afterAll(async () => {
  for (const client of clients) await client.close();
  await cluster.stop();
  rmSync(folder, { recursive: true });
});

const survivor = (): ServerProcess => cluster.server(0);
const others = (): readonly ServerProcess[] => [cluster.server(1), cluster.server(2)];
const OTHERS = '127.0.0.1:28401,127.0.0.1:28402';

function clientOf(servers: string, lineage?: string): AtomicClient {
  const client = connect({
    servers,
    timeoutMs: CALL_MS,
    ...(lineage !== undefined && { lineage }),
  });
  clients.push(client);
  return client;
}

/** Repeats a call that may be too short to reach anybody, until it is told why nobody serves it. */
async function refused(call: () => Promise<unknown>): Promise<void> {
  await cluster.until('the old majority is refused', async () => {
    const error: unknown = await call().catch((reason: unknown) => reason);
    expect(error).toMatchObject({ code: 'timeout', outcome: 'notProposed' });
    return error instanceof Error && error.message.includes('is not from this history');
  });
}

const replicaOf = (number: number, authSecret: string): ReplicaClient =>
  new ReplicaClient({
    address: `127.0.0.1:${String(28_400 + number)}`,
    group: 'Atomic',
    authSecret: () => authSecret,
  });

/** Makes the survivor a group of its own, as an operator does by an approved plan. */
async function recover(): Promise<void> {
  using replica = replicaOf(0, NEW_SECRET);
  const { term, lastLog, incarnation, lineage, peerId } = await replica.replica({
    verify: true,
    timeoutMs: CALL_MS,
  });
  oldLineage = lineage;
  const plan = {
    peerId,
    planHash: PLAN,
    lineage: afterPlan(lineage, PLAN),
    newPeers: [peerId],
    term: term + 100,
    expectedIncarnation: incarnation,
    expectedLineage: lineage,
    expectedLastLog: lastLog,
    lastLog,
  };
  await replica.prepareReset(plan, CALL_MS);
  for (const step of ['commit', 'reopen'] as const) {
    await replica.resetStep(step, { peerId, planHash: PLAN }, CALL_MS);
  }
}

describe('an old majority that goes on beside a group that was recovered without it', () => {
  /** It is told of two old members alone, and has seen the whole group and what became of it. */
  let veteran: AtomicClient;

  it('is left by a client as soon as that sees the new group', async () => {
    using first = replicaOf(0, OLD_SECRET);
    await cluster.until('the survivor leads', async () => {
      const { state, leaderId, peerId } = await first.status({
        linearizable: false,
        timeoutMs: CALL_MS,
      });
      if (state === 'LEADER') return true;
      if (leaderId === '') return false;
      using leader = replicaOf(Number(leaderId.split(':')[1]) - 28_400, OLD_SECRET);
      await leader.transferLeader(peerId, CALL_MS).catch(() => undefined);
      return false;
    });
    veteran = clientOf(OTHERS);
    await veteran.exchange(1n, 1n);

    await cluster.kill(survivor());
    expect(await clientOf(OTHERS).exchange(1n, 2n)).toBe(1n);
    writeFileSync(secretOf(0), NEW_SECRET);
    cluster.restart(survivor());
    await cluster.until('the survivor is up', async () => {
      return (await cluster.http(survivor(), '/healthz'))?.ok === true;
    });
    await recover();
    await cluster.serving(survivor());
    // Who has not seen the new group is still served by the old one.
    expect(await veteran.get(1n)).toBe(2n);
    expect(veteran.lineage).toBe(oldLineage);

    for (const server of others()) await cluster.kill(server);
    expect(await veteran.get(1n)).toBe(1n);
    expect(veteran.lineage).toBe(afterPlan(oldLineage, PLAN));
  });

  it('serves a client that knows nothing, which is what no client can tell by itself', async () => {
    for (const server of others()) cluster.restart(server);
    await Promise.all(others().map((server) => cluster.serving(server)));
    expect(await clientOf(OTHERS).exchange(1n, 3n)).toBe(2n);
  });

  it('gets nothing to do from a client that has seen the new group, even when that is away', async () => {
    expect(await veteran.exchange(1n, 10n)).toBe(1n);
    await cluster.kill(survivor());
    await refused(() => veteran.get(1n, { timeoutMs: GONE_MS }));
    await refused(() => veteran.exchange(1n, 11n, { timeoutMs: GONE_MS }));
    expect(await clientOf(OTHERS).get(1n)).toBe(3n);
    cluster.restart(survivor());
    await cluster.serving(survivor());
    expect(await veteran.get(1n)).toBe(10n);
  });

  it('is refused from the first answer on by a client that is told the lineage', async () => {
    const lineage = afterPlan(oldLineage, PLAN);
    const told = clientOf(OTHERS, lineage);
    await refused(() => told.exchange(1n, 12n, { timeoutMs: GONE_MS }));
    const flags = [`--conf=${OTHERS}`, '--timeout_ms=5000', `--lineage=${lineage}`];
    const byFlag = await cluster.atomic('exchange', '1', '12', ...flags);
    expect(byFlag).toMatchObject({ code: 3, stdout: '' });
    expect(byFlag.stderr).toContain('is not from this history');
    expect(await clientOf(OTHERS).get(1n)).toBe(3n);
    const everywhere = `${OTHERS},127.0.0.1:28400`;
    expect(await clientOf(everywhere, lineage).get(1n)).toBe(10n);
  });

  it('serves nobody any more once it meets the new group, and tells of it', async () => {
    for (const [at, server] of others().entries()) {
      await cluster.kill(server);
      writeFileSync(secretOf(at + 1), NEW_SECRET);
      cluster.restart(server);
    }
    for (const { port } of others()) {
      using replica = replicaOf(port - 28_400, NEW_SECRET);
      await cluster.until('it is superseded', async () => {
        const answer = await replica
          .replica({ verify: false, timeoutMs: CALL_MS })
          .catch(() => undefined);
        return answer?.supersededBy === afterPlan(oldLineage, PLAN);
      });
      const address = `127.0.0.1:${String(port)}`;
      const atomic = new AtomicServiceClient(address, credentials.createInsecure());
      const braft = new BraftServiceClient(address, credentials.createInsecure());
      const write = { id: 1n, value: 5n };
      const calls = [
        called((done) => atomic.get({ id: 1n, consistency: 0 }, done)),
        called((done) => atomic.get({ id: 1n, consistency: 2 }, done)),
        called((done) => atomic.exchange(write, done)),
        called((done) => atomic.compareExchange({ id: 1n, expectedValue: 3n, newValue: 4n }, done)),
        called((done) => atomic.registerSession({}, done)),
      ];
      await Promise.all(calls.map((call) => expect(call).rejects.toThrow(/superseded|no leader/)));
      expect(await called((done) => braft.get({ id: 1n }, done))).toMatchObject({ success: false });
      atomic.close();
      braft.close();
    }
    // One question to an old member is enough to know better.
    const client = clientOf(OTHERS);
    await cluster.until('a client learns of the new history', async () => {
      await expect(client.get(1n, { timeoutMs: GONE_MS })).rejects.toThrow(AtomicError);
      return client.lineage === afterPlan(oldLineage, PLAN);
    });
  });
});
