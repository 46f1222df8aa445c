import { OriginMetadata } from '../../server/ports/grpc/counters/origin.ts';
import { Metadata, status, type ClientUnaryCall, type StatusObject } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { once } from 'node:events';
import {
  ExchangeRequest,
  OutcomeDetail_Outcome,
  type BatchResult,
  OperationBatch,
  type SessionResponse,
} from '../../proto/gen/atomic/v1/atomic.ts';
import { AtomicGrpc, called, failureOf } from '../support/counters/atomic-grpc.ts';
import { writes } from '../support/counters/atomic-writes.ts';
import { until } from '../../scripts/until.ts';

const CLUSTER = 'Zürich 1';
const DISK = 'disk-1';
const [OLD, NEW, OTHER] = ['a1', 'a1.c0de', 'b2'];
const ignored = (): void => undefined;

let rig: AtomicGrpc;

beforeEach(async () => {
  rig = await AtomicGrpc.start();
  rig.node.currentOrigin = { lineage: OLD, clusterId: CLUSTER, incarnation: DISK };
});

afterEach(() => rig[Symbol.asyncDispose]());

function originValues(metadata: Metadata): readonly unknown[] {
  return ['lineage', 'cluster-id', 'incarnation', 'superseded'].flatMap((key) =>
    metadata.get(`atomic-${key}`),
  );
}

async function receivedOrigin(call: Pick<ClientUnaryCall, 'once'>): Promise<readonly unknown[]> {
  const [metadata] = (await once(call as ClientUnaryCall, 'metadata')) as [Metadata];
  return originValues(metadata);
}

/** Returns the origin in the trailers of a call that must fail without sending headers. */
async function originOfError(call: Pick<ClientUnaryCall, 'once'>): Promise<readonly unknown[]> {
  const { metadata } = await new Promise<StatusObject>((resolve, reject) => {
    call.once('metadata', () => reject(new Error('the error is not trailers-only')));
    call.once('status', resolve);
  });
  return originValues(metadata);
}

function metadataWith(seen: Readonly<Record<string, string>>): Metadata {
  const metadata = new Metadata();
  for (const [key, value] of Object.entries(seen)) metadata.set(key, value);
  return metadata;
}

function exchangeOf(number: number): OperationBatch {
  return OperationBatch.create({ number, operations: writes([['exchange', 1n, 5n]]).rows.bytes });
}

describe('the origin metadata of counter responses', () => {
  const ALL = [OLD, 'Z%C3%BCrich%201', DISK];
  const write = { id: 1n, value: 5n };

  it.each([
    ['atomic.v1', () => rig.atomic.exchange(ExchangeRequest.create(write), ignored)],
    ['braft’s service', () => rig.braft.exchange(write, ignored)],
    ['RegisterSession', () => rig.atomic.registerSession({}, ignored)],
    ['a stream, before the first request', () => rig.atomic.session().on('error', ignored)],
  ])('holds lineage, cluster id and incarnation: %s', async (_, call) => {
    expect(await receivedOrigin(call())).toEqual(ALL);
  });

  it('is sent in the trailers of an error, and follows changes', async () => {
    rig.node.stepDown(undefined);
    expect(
      await originOfError(rig.atomic.exchange(ExchangeRequest.create(write), ignored)),
    ).toEqual(ALL);
    rig.node.currentOrigin = { lineage: NEW, clusterId: '', incarnation: '', superseded: DISK };
    expect(
      await originOfError(rig.atomic.exchange(ExchangeRequest.create(write), ignored)),
    ).toEqual([NEW, DISK]);
  });

  it('is cached while the origin is unchanged', () => {
    const origin = new OriginMetadata(() => rig.node.origin());
    expect(origin.current()).toBe(origin.current());
  });
});

describe('a client that has seen', () => {
  const write = { id: 1n, value: 5n };

  it.each([
    ['a later lineage', { 'atomic-lineage': NEW }],
    ['an unrelated lineage', { 'atomic-lineage': OTHER }],
    ['another cluster', { 'atomic-lineage': OLD, 'atomic-cluster-id': 'Bern' }],
  ])('%s is rejected before anything is proposed', async (_, seen) => {
    const stream = rig.atomic.session(metadataWith(seen));
    const calls = [
      called((done) =>
        rig.atomic.exchange(ExchangeRequest.create(write), metadataWith(seen), done),
      ),
      called((done) => rig.atomic.registerSession({}, metadataWith(seen), done)),
      once(stream, 'data'),
    ];
    stream.write({ batches: [exchangeOf(1)] });
    for (const { code, detail } of await Promise.all(calls.map(failureOf))) {
      expect(code).toBe(status.FAILED_PRECONDITION);
      expect(detail).toMatchObject({
        outcome: OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED,
        reason: 'ESTALE',
      });
      expect(detail?.message).toContain(
        `this server belongs to lineage ${OLD} of cluster ${CLUSTER}`,
      );
    }
    expect(rig.node.proposed).toEqual([]);
  });

  it.each([
    ['the current lineage', { 'atomic-lineage': NEW, 'atomic-cluster-id': 'Z%C3%BCrich%201' }],
    ['the previous lineage', { 'atomic-lineage': OLD }],
  ])('%s is served', async (_, seen) => {
    rig.node.currentOrigin = { lineage: NEW, clusterId: CLUSTER, incarnation: DISK };
    const exchanged = called((done) =>
      rig.atomic.exchange(ExchangeRequest.create(write), metadataWith(seen), done),
    );
    expect(await exchanged).toEqual({ oldValue: 0n, applied: true, existed: false });
  });

  it('the previous lineage cannot use sessions, whose ids may now belong to other clients', async () => {
    rig.node.currentOrigin = { lineage: NEW, clusterId: CLUSTER, incarnation: DISK };
    const seen = metadataWith({ 'atomic-lineage': OLD });
    const writeId = { sessionId: 1, sequence: 1, lowestPending: 1 };
    const stream = rig.atomic.session(seen);
    const calls = [
      called((done) =>
        rig.atomic.exchange(ExchangeRequest.create({ ...write, writeId }), seen, done),
      ),
      called((done) => rig.atomic.closeSession({ sessionId: 1 }, seen, done)),
      once(stream, 'data'),
    ];
    const failures = Promise.all(calls.map(failureOf));
    expect(await originOfError(stream)).toContain(NEW);
    for (const { code, detail } of await failures) {
      expect(code).toBe(status.UNAVAILABLE);
      expect(detail?.outcome).toBe(OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED);
      expect(detail?.message).toContain('old sessions are invalid');
    }
    expect(rig.node.proposed).toEqual([]);
  });
});

describe('a stream that is open when the lineage changes', () => {
  it('completes accepted batches, rejects new ones and ends with an error', async () => {
    rig.node.held = true;
    const stream = rig.atomic.session();
    const results = new Map<number, BatchResult>();
    stream.on('data', (response: SessionResponse) => {
      for (const result of response.results) results.set(result.number, result);
    });
    const ended = failureOf(new Promise((_, reject) => stream.on('error', reject)));
    stream.write({ batches: [exchangeOf(1)] });
    await until(() => rig.node.proposed.length > 0);
    rig.node.currentOrigin = { lineage: NEW, clusterId: CLUSTER, incarnation: DISK };
    stream.write({ batches: [exchangeOf(2)] });
    await until(() => results.has(2));
    rig.node.release();
    const { code, detail } = await ended;
    expect(code).toBe(status.UNAVAILABLE);
    expect(detail?.outcome).toBe(OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED);
    expect(results.get(1)?.failure).toBeUndefined();
    expect(results.get(2)?.failure).toMatchObject({
      outcome: OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED,
      reason: 'ESTALE',
    });
    expect(rig.node.proposed).toHaveLength(1);
  });
});
