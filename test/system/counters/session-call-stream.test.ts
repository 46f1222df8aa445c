// What SessionCallStream adds to SessionCalls, on a real server.
import { credentials, status, type ClientDuplexStream } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import { parsePosition } from '../../../common/model/commit-position.ts';
import * as api from '../../../proto/gen/atomic/v1/atomic.ts';
import { addressOf, MemberCaller } from '../../support/mixed-versions/member-caller.ts';
import { ClusterProcess } from '../../support/processes/cluster-process.ts';

type Stream = ClientDuplexStream<api.SessionCallStreamRequest, api.SessionCallStreamResponse>;

const COUNTERS = api.AtomicServiceService;
const cluster = new ClusterProcess({ size: 1 });
let client: api.AtomicServiceClient;
let caller: MemberCaller;
let sessionId = 0;
let sequence = 0;

beforeAll(async () => {
  await cluster.start();
  const server = await cluster.leader();
  client = new api.AtomicServiceClient(addressOf(server), credentials.createInsecure());
  caller = new MemberCaller(server);
  ({ sessionId } = await caller.call(COUNTERS.registerSession, {}));
});

afterAll(async () => {
  client.close();
  caller[Symbol.dispose]();
  await cluster.stop();
});

function addOf(name: string, position = ''): api.SessionCallStreamRequest {
  const batch = { operations: [{ request: { $case: 'add' as const, add: { name } } }] };
  const calls = [{ sequence: ++sequence, request: { $case: 'batch' as const, batch } }];
  return api.SessionCallStreamRequest.create({
    calls,
    sessionId,
    lowestPending: sequence,
    position,
  });
}

function responsesOf(stream: Stream): Promise<api.SessionCallStreamResponse[]> {
  return Array.fromAsync<api.SessionCallStreamResponse>(stream);
}

async function count(name: string): Promise<number> {
  return Number((await caller.call(COUNTERS.get, api.GetRequest.create({ name }))).value);
}

it('serves messages in turn, and each response has its own position', async () => {
  let responses: api.SessionCallStreamResponse[] = [];
  // On a slow machine, the first response can already be the last one.
  await cluster.until('a stream has served two messages', async () => {
    const stream = client.sessionCallStream();
    stream.write(addOf('in turn'));
    stream.end(addOf('in turn'));
    responses = await responsesOf(stream);
    return responses.length === 2;
  });
  const [first, second] = responses.map(({ metadata }) => metadata['atomic-position'] ?? '');
  expect(parsePosition(second ?? '')?.index).toBe((parsePosition(first ?? '')?.index ?? NaN) + 1);
  expect(responses[1]?.metadata['atomic-lineage']).toBeTruthy();
});

it('ends after 100 ms, and runs no message that it has not answered', async () => {
  const stream = client.sessionCallStream();
  stream.write(addOf('late'));
  const ended = once(stream, 'status');
  let responses = 0;
  stream.on('data', () => responses++);
  await once(stream, 'data');
  await pause(150);
  for (let sent = 0; sent < 3; sent++) stream.write(addOf('late'));
  expect(await ended).toMatchObject([{ code: status.OK }]);
  expect(responses).toBeLessThanOrEqual(2);
  expect(await count('late')).toBe(responses);
});

it('checks the position of each message, and runs nothing after a failure', async () => {
  const stream = client.sessionCallStream();
  stream.write(addOf('failed', 'no position'));
  stream.write(addOf('failed'));
  await expect(responsesOf(stream)).rejects.toMatchObject({
    code: status.INVALID_ARGUMENT,
    details: expect.stringContaining('not a commit position'),
  });
  expect(await count('failed')).toBe(0);
});

it('ends if its caller sends nothing more', async () => {
  const stream = client.sessionCallStream();
  stream.end();
  expect(await responsesOf(stream)).toEqual([]);
});
