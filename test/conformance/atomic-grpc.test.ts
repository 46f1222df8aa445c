import { Client, Metadata, credentials, status } from '@grpc/grpc-js';
import { describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  ExchangeRequest,
  CompareExchangeRequest,
  GetRequest,
  Consistency,
  MaintenanceServiceClient,
  MaintenanceServiceService,
  OutcomeDetail_Outcome,
  type BackupResponse,
  type BatchResult,
  OperationBatch,
  SessionRequest,
  type SessionResponse,
} from '../../proto/gen/atomic/v1/atomic.ts';
import { ClockSkews } from '../../server/atomic/clock-skews.ts';
import { MaintenanceClient } from '../../server/ports/grpc/counters/maintenance-client.ts';
import { sessionRequestFrom } from '../../server/ports/grpc/counters/definition.ts';
import { DEFAULT_SETTINGS } from '../../server/atomic/service/desired-settings.ts';
import { AtomicStateMachine } from '../../server/atomic/state-machine.ts';
import { LogIndex, RaftError, systemClock } from '../../server/raft/index.ts';
import { AtomicGrpc, called, failureOf } from '../support/counters/atomic-grpc.ts';
import { encodeRows } from '../../common/counters/row-writer.ts';
import { OTHER, peer } from '../support/counters/atomic-node.ts';
import { int64Values, writes, type Write } from '../support/counters/atomic-writes.ts';
import { LEADER_STATUS } from '../support/raft/leader-status.ts';
import { SnapshotFolder } from '../support/counters/snapshot-folder.ts';
import { unaryCall } from '../../common/grpc/unary-call.ts';
import { until } from '../../scripts/until.ts';
import { MemberChannels } from '../../server/raft/transport/member-channels.ts';

const LOST = new RaftError('EPERM', 'lost leadership', { outcome: 'unknown' });
const ANY = Consistency.CONSISTENCY_UNSPECIFIED;

function batchOf(number: number, operations: readonly Write[]): OperationBatch {
  return OperationBatch.create({ number, operations: writes(operations).rows.bytes });
}

function readsOf(number: number, ids: readonly bigint[]): OperationBatch {
  const { bytes } = encodeRows(ids.map((key) => ({ type: 'get', key })));
  return OperationBatch.create({ number, operations: bytes });
}

describe('atomic.v1.AtomicService', () => {
  it('gets, exchanges and compare-exchanges', async () => {
    await using rig = await AtomicGrpc.start();
    const { atomic } = rig;
    const id = -(2n ** 63n);
    const value = 2n ** 63n - 1n;
    const exchanged = called((done) =>
      atomic.exchange(ExchangeRequest.create({ id, value }), done),
    );
    expect(await exchanged).toEqual({ oldValue: 0n, applied: true, existed: false });
    const wrong = { id, expectedValue: 0n, newValue: 1n };
    expect(
      await called((done) => atomic.compareExchange(CompareExchangeRequest.create(wrong), done)),
    ).toEqual({
      exchanged: false,
      existed: true,
      oldValue: value,
    });
    const right = { id, expectedValue: value, newValue: 0n };
    expect(
      await called((done) => atomic.compareExchange(CompareExchangeRequest.create(right), done)),
    ).toEqual({
      exchanged: true,
      oldValue: value,
      existed: true,
    });
    const read = await called((done) =>
      atomic.get(GetRequest.create({ id, consistency: ANY }), done),
    );
    expect(read).toEqual({ value: 0n, exists: true });
  });

  it('rejects a request that lacks a field', async () => {
    await using rig = await AtomicGrpc.start();
    const { atomic } = rig;
    const calls = [
      called((done) => atomic.get(GetRequest.create({ consistency: ANY }), done)),
      called((done) => atomic.exchange(ExchangeRequest.create({ id: 1n }), done)),
      called((done) =>
        atomic.compareExchange(CompareExchangeRequest.create({ id: 1n, newValue: 1n }), done),
      ),
    ];
    for (const call of calls) {
      expect((await failureOf(call)).code).toBe(status.INVALID_ARGUMENT);
    }
    expect(rig.node.proposed).toEqual([]);
  });

  it('names the leader and reports that nothing was proposed', async () => {
    await using rig = await AtomicGrpc.start();
    rig.node.stepDown(OTHER);
    const { code, detail } = await failureOf(
      called((done) => rig.atomic.exchange(ExchangeRequest.create({ id: 1n, value: 1n }), done)),
    );
    expect(code).toBe(status.FAILED_PRECONDITION);
    expect(detail).toMatchObject({
      outcome: OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED,
      leader: '127.0.0.1:22001:0:0',
      reason: 'EPERM',
    });
  });

  it('reports an unknown outcome', async () => {
    await using rig = await AtomicGrpc.start();
    rig.node.applyError = LOST;
    const { code, detail } = await failureOf(
      called((done) => rig.atomic.exchange(ExchangeRequest.create({ id: 1n, value: 1n }), done)),
    );
    expect(code).toBe(status.UNKNOWN);
    expect(detail?.outcome).toBe(OutcomeDetail_Outcome.OUTCOME_UNKNOWN);
  });

  it('serves the group named in the metadata and rejects an unknown group', async () => {
    await using rig = await AtomicGrpc.start();
    const naming = (group: string): Metadata => {
      const metadata = new Metadata();
      metadata.set('atomic-group', group);
      return metadata;
    };
    const write = { id: 1n, value: 5n };
    await called((done) =>
      rig.atomic.exchange(ExchangeRequest.create(write), naming('Atomic'), done),
    );
    const rejected = [
      called((done) => rig.atomic.exchange(ExchangeRequest.create(write), naming('Other'), done)),
      called((done) => rig.atomic.registerSession({}, naming('Other'), done)),
      once(rig.atomic.session(naming('Other')), 'data'),
    ];
    for (const call of rejected) {
      const { code, detail } = await failureOf(call);
      expect(code).toBe(status.NOT_FOUND);
      expect(detail?.outcome).toBe(OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED);
    }
    await expect(
      called((done) => rig.braft.exchange(write, naming('Other'), done)),
    ).rejects.toThrow('there is no group Other on this server; it has Atomic');
    expect(rig.node.proposed).toHaveLength(1);
  });

  it('writes exactly once in a registered session', async () => {
    await using rig = await AtomicGrpc.start();
    const { sessionId } = await called<{ sessionId: number }>((done) =>
      rig.atomic.registerSession({}, done),
    );
    const writeId = { sessionId, sequence: 1, lowestPending: 1 };
    for (let attempt = 0; attempt < 2; attempt++) {
      const request = { id: 1n, value: 5n, writeId };
      expect(
        await called((done) => rig.atomic.exchange(ExchangeRequest.create(request), done)),
      ).toEqual({ oldValue: 0n, applied: true, existed: false });
    }
  });
});

describe('Session', () => {
  it('combines many batches into one entry and few response messages', async () => {
    await using rig = await AtomicGrpc.start();
    const stream = rig.atomic.session();
    const results = new Map<number, BatchResult>();
    let messages = 0;
    const allArrived = new Promise<void>((resolve) => {
      stream.on('data', (response: SessionResponse) => {
        messages++;
        for (const result of response.results) results.set(result.number, result);
        if (results.size === 4) resolve();
      });
    });
    stream.write({
      batches: [
        batchOf(1, [
          ['exchange', 1n, 5n],
          ['cas', 1n, 4n, 6n],
        ]),
        batchOf(2, [['cas', 1n, 5n, -1n]]),
        batchOf(3, []),
        OperationBatch.create({ number: 4, operations: Uint8Array.of(1, 2) }),
      ],
    });
    await allArrived;
    expect([...(results.get(1)?.statuses ?? [])]).toEqual([1, 2]);
    expect(int64Values(results.get(1)?.values ?? new Uint8Array())).toEqual([0n, 5n]);
    expect(int64Values(results.get(2)?.values ?? new Uint8Array())).toEqual([5n]);
    expect(results.get(3)?.failure?.status).toBe(status.INVALID_ARGUMENT);
    expect(results.get(4)?.failure?.status).toBe(status.INVALID_ARGUMENT);
    expect(rig.node.proposed).toHaveLength(1);
    expect(messages).toBeLessThanOrEqual(2);
    const ended = new Promise((resolve) => stream.on('status', resolve));
    stream.end();
    await ended;
  });

  it('rejects every batch of an oversized message and accepts the next message', async () => {
    await using rig = await AtomicGrpc.start();
    const stream = rig.atomic.session();
    const results: BatchResult[] = [];
    const ended = new Promise((resolve) => {
      stream.on('data', (response: SessionResponse) => results.push(...response.results));
      stream.on('end', resolve);
    });
    const large = Array.from({ length: 70_300 }, (_, at): Write => ['exchange', BigInt(at), 1n]);
    stream.write({ batches: [1, 2, 3].map((number) => batchOf(number, large)) });
    stream.write({ batches: [batchOf(4, [['exchange', 1n, 5n]])] });
    stream.end();
    await ended;
    const failures = results.filter(({ failure }) => failure !== undefined);
    expect(failures.map(({ number }) => number)).toEqual([1, 2, 3]);
    for (const { failure } of failures) {
      expect(failure).toMatchObject({ status: status.INVALID_ARGUMENT, reason: 'EINVAL' });
      expect(failure?.message).toContain('raise message_bytes_max');
    }
    expect(rig.node.proposed).toHaveLength(1);
  });

  it('ends with an unknown outcome on a message with too many batches while a write is in flight', async () => {
    await using rig = await AtomicGrpc.start();
    rig.node.held = true;
    const stream = rig.atomic.session();
    const failure = failureOf(new Promise((_, reject) => stream.on('error', reject)));
    stream.resume();
    stream.write({ batches: [batchOf(1, [['exchange', 1n, 5n]])] });
    await until(() => rig.node.proposed.length > 0);
    stream.write({ batches: Array.from({ length: 16_385 }, (_, number) => batchOf(number, [])) });
    const { code, detail } = await failure;
    expect(code).toBe(status.UNKNOWN);
    expect(detail?.outcome).toBe(OutcomeDetail_Outcome.OUTCOME_UNKNOWN);
    rig.node.release();
  });

  it('stops decoding a message one batch past the limit', () => {
    const bytes = Buffer.alloc(2 * 100_000);
    for (let at = 0; at < bytes.length; at += 2) bytes[at] = 10;
    expect(sessionRequestFrom(bytes).batches).toHaveLength(2_049);
    expect(sessionRequestFrom(bytes.subarray(0, 40)).batches).toHaveLength(20);
  });

  it.each([0x78, 0x12])('stops decoding a message that repeats the tag %i without end', (tag) => {
    expect(() => sessionRequestFrom(Buffer.alloc(1 << 20, Buffer.of(tag, 0)))).toThrow('too many');
  });

  it('decodes the most batches with all their fields', () => {
    const batch = OperationBatch.create({
      number: 1,
      consistency: 1,
      timeoutMs: 1,
      kind: 1,
      sessionId: 1,
      requestId: 'a',
      operations: new Uint8Array(100),
      transaction: true,
      onlyCopy: true,
      firstWriteId: { sessionId: 1, sequence: 1, lowestPending: 1 },
      list: { prefix: 'a', pageSize: 1, pageToken: 'a' },
    });
    const batches = Array.from({ length: 2_048 }, () => batch);
    expect(sessionRequestFrom(SessionRequest.encode({ batches }).finish()).batches).toEqual(
      batches,
    );
  });

  it('returns all results before the stream ends', async () => {
    await using rig = await AtomicGrpc.start();
    const stream = rig.atomic.session();
    const results: BatchResult[] = [];
    const ended = new Promise((resolve) => {
      stream.on('data', (response: SessionResponse) => results.push(...response.results));
      stream.on('end', resolve);
    });
    stream.write({ batches: [batchOf(1, [['exchange', 3n, 9n]]), readsOf(2, [3n, 4n])] });
    stream.end();
    await ended;
    expect(results.map(({ number }) => number).sort()).toEqual([1, 2]);
  });

  it('returns pending results when the server stops, then reports that nothing else was proposed', async () => {
    await using rig = await AtomicGrpc.start();
    rig.node.held = true;
    const stream = rig.atomic.session();
    const results: BatchResult[] = [];
    stream.on('data', (response: SessionResponse) => results.push(...response.results));
    const ended = failureOf(new Promise((_, reject) => stream.on('error', reject)));
    stream.write({ batches: [batchOf(1, [['exchange', 1n, 5n]])] });
    await until(() => rig.node.proposed.length > 0);
    rig.core.close();
    rig.node.release();
    const { code, detail } = await ended;
    expect(results.map(({ number }) => number)).toEqual([1]);
    expect(code).toBe(status.UNAVAILABLE);
    expect(detail?.outcome).toBe(OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED);
  });

  it('applies a write after its client has disconnected', async () => {
    await using rig = await AtomicGrpc.start();
    rig.node.held = true;
    const stream = rig.atomic.session();
    const gone = new Promise((resolve) => stream.on('error', resolve));
    stream.write({ batches: [batchOf(1, [['exchange', 1n, 5n]])] });
    await until(() => rig.node.proposed.length > 0);
    stream.cancel();
    await gone;
    rig.node.release();
    const { value } = await called<{ value?: bigint | undefined }>((done) =>
      rig.atomic.get(GetRequest.create({ id: 1n, consistency: ANY }), done),
    );
    expect(value).toBe(5n);
    expect(rig.core.operationsInFlight).toBe(0);
  });
});

describe('example.AtomicService', () => {
  /** Makes a call with raw bytes, as a client generated from braft's own proto file would. */
  async function raw(address: string, method: string, request: string): Promise<string> {
    const client = new Client(address, credentials.createInsecure());
    const asIs = (bytes: Buffer): Buffer => bytes;
    const path = `/example.AtomicService/${method}`;
    const bytes = Buffer.from(request, 'hex');
    try {
      const reply = await called<Buffer | undefined>((done) =>
        client.makeUnaryRequest(path, asIs, asIs, bytes, done),
      );
      return reply?.toString('hex') ?? '';
    } finally {
      client.close();
    }
  }

  it('responds with the same bytes as braft', async () => {
    await using rig = await AtomicGrpc.start();
    const call = (method: string, request: string) => raw(rig.address, method, request);
    expect(await call('get', '0805')).toBe('0801100518002000');
    expect(await call('compare_exchange', '080510011809')).toBe('0800100518002000');
    expect(await call('compare_exchange', '080510001809')).toBe('0801100518092000');
    expect(await call('exchange', '08051003')).toBe('0801100518032009');
  });

  it('redirects with the leader, or without when none is known', async () => {
    await using rig = await AtomicGrpc.start();
    const request = { id: 1n, expectedValue: 0n, newValue: 1n };
    rig.node.stepDown(OTHER);
    expect(await called((done) => rig.braft.compareExchange(request, done))).toMatchObject({
      success: false,
      redirect: '127.0.0.1:22001:0:0',
      oldValue: undefined,
    });
    expect(await called((done) => rig.braft.get({ id: 1n }, done))).toMatchObject({
      success: false,
      redirect: '127.0.0.1:22001:0:0',
    });
    rig.node.stepDown(undefined);
    expect(await raw(rig.address, 'exchange', '08051003')).toBe('0800');
  });

  it('rejects a request that lacks a field, and does not redirect a write with an unknown outcome', async () => {
    await using rig = await AtomicGrpc.start();
    const { braft } = rig;
    for (const call of [
      called((done) => braft.get({}, done)),
      called((done) => braft.exchange({ id: 1n }, done)),
      called((done) => braft.compareExchange({ id: 1n, expectedValue: 0n }, done)),
    ]) {
      expect((await failureOf(call)).code).toBe(status.INVALID_ARGUMENT);
    }
    rig.node.applyError = LOST;
    const lost = called((done) => braft.exchange({ id: 1n, value: 1n }, done));
    expect((await failureOf(lost)).code).toBe(status.UNKNOWN);
  });
});

describe('atomic.v1.MaintenanceService', () => {
  it('lists keyspaces with their usage, and deletes one', async () => {
    const keyspaceLimits = new Map([['shop', 4_096]]);
    const unused = () => Promise.reject(new Error('unused'));
    const maintained = {
      node: { status: () => LEADER_STATUS, readIndex: unused, snapshot: unused },
      stateMachine: new AtomicStateMachine(),
      desiredSettings: DEFAULT_SETTINGS,
      evaluator: { hasLua: false, preloadLua: () => undefined },
      prepare: () => Promise.resolve(),
      stage: () => Promise.resolve(),
      openSnapshot: unused,
    };
    await using rig = await AtomicGrpc.start(maintained, {
      keyspaceLimits: () => keyspaceLimits,
    });
    const { state } = rig.machine;
    state.setSettings({ ...DEFAULT_SETTINGS, keyspaceLimits });
    for (const name of ['shop', 'old']) state.keyspaces.open(name)?.counters.set(1n, 1n);
    const client = new MaintenanceServiceClient(rig.address, credentials.createInsecure());
    using cleanup = new DisposableStack();
    cleanup.defer(() => client.close());
    const { listKeyspaces, deleteKeyspace } = MaintenanceServiceService;
    const options = { metadata: new Metadata(), timeoutMs: 30_000 };
    const list = () => unaryCall(client, listKeyspaces, { group: 'Atomic' }, options);
    const remove = (keyspace: string) =>
      unaryCall(client, deleteKeyspace, { group: 'Atomic', keyspace }, options);

    const usage = { keys: 1, reservations: 0, usedBytes: 74 };
    const shop = { ...usage, name: 'shop', limitBytes: 4_096 };
    expect(await list()).toEqual({ keyspaces: [{ ...usage, name: 'old', limitBytes: 0 }, shop] });
    expect(await remove('old')).toEqual({ existed: true });
    expect(await list()).toEqual({ keyspaces: [shop] });
    await expect(remove('Old')).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
  });

  it('returns state hashes and streams the newest snapshot', async () => {
    await using folder = await SnapshotFolder.create();
    const big = Buffer.alloc(600_000, 'x');
    await mkdir(folder.path, { recursive: true });
    await writeFile(join(folder.path, 'a.bin'), big);
    await writeFile(join(folder.path, 'b.bin'), '');
    let saved = 0;
    const hashes = new Map([[7, 2n ** 63n + 5n]]);
    await using rig = await AtomicGrpc.start({
      node: {
        status: () => LEADER_STATUS,
        readIndex: () => Promise.resolve(LogIndex(7)),
        snapshot: () => {
          saved++;
          return Promise.resolve();
        },
      },
      stateMachine: {
        findUnmatchedRaise: () => Promise.resolve(undefined),
        checkpoints: { hashAt: (index: number) => hashes.get(index) } as never,
        appliedIndex: 9,
      },
      desiredSettings: DEFAULT_SETTINGS,
      evaluator: { hasLua: false, preloadLua: () => undefined },
      prepare: () => Promise.resolve(),
      stage: () => Promise.resolve(),
      openSnapshot: () => folder.reader(7),
    });
    using members = new MemberChannels(credentials.createInsecure());
    const client = new MaintenanceClient('Atomic', members, new ClockSkews(systemClock));
    const address = peer(rig.address);
    expect(await client.fetchHash(address, 7)).toBe(2n ** 63n + 5n);
    expect(await client.fetchHash(address, 8)).toBeUndefined();
    const other = new MaintenanceClient('Other', members, new ClockSkews(systemClock));
    await expect(other.fetchHash(address, 7)).rejects.toThrow(/no group "Other"/);

    const maintenance = new MaintenanceServiceClient(rig.address, credentials.createInsecure());
    const chunks: BackupResponse[] = [];
    for await (const chunk of maintenance.backup({ group: 'Atomic', allowStale: false })) {
      chunks.push(chunk as BackupResponse);
    }
    maintenance.close();
    expect(saved).toBe(1);
    expect(chunks[0]).toMatchObject({ lastIncludedIndex: 7, fileSize: 600_000 });
    const ofFile = (file: string) => chunks.filter((chunk) => chunk.file === file);
    expect(Buffer.concat(ofFile('a.bin').map(({ data }) => data)).equals(big)).toBe(true);
    expect(ofFile('b.bin')).toHaveLength(1);
    expect(chunks.map(({ last }) => last).lastIndexOf(true)).toBe(chunks.length - 1);
    expect(chunks.filter(({ last }) => last)).toHaveLength(1);
  });

  it('backs up all writes made before the call, even while an older snapshot is being saved', async () => {
    await using folder = await SnapshotFolder.create();
    await writeFile(join(folder.path, 'a.bin'), 'x');
    let rejections = 2;
    let savedIndex = 7;
    const snapshot = (): Promise<void> => {
      if (rejections-- > 0)
        return Promise.reject(new RaftError('EBUSY', 'Is saving another snapshot'));
      savedIndex = 9;
      return Promise.resolve();
    };
    await using rig = await AtomicGrpc.start({
      node: {
        snapshot,
        status: () => LEADER_STATUS,
        readIndex: () => Promise.resolve(LogIndex(8)),
      },
      stateMachine: new AtomicStateMachine(),
      desiredSettings: DEFAULT_SETTINGS,
      evaluator: { hasLua: false, preloadLua: () => undefined },
      prepare: () => Promise.resolve(),
      stage: () => Promise.resolve(),
      openSnapshot: () => folder.reader(savedIndex),
    });
    const maintenance = new MaintenanceServiceClient(rig.address, credentials.createInsecure());
    const chunks: unknown[] = await maintenance
      .backup({ group: 'Atomic', allowStale: false })
      .toArray();
    maintenance.close();
    expect(chunks).toMatchObject([{ lastIncludedIndex: 9, linearizable: true, last: true }]);
  });
});
