import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import {
  Client,
  credentials,
  type ClientDuplexStream,
  type sendUnaryData,
  type ServerUnaryCall,
} from '@grpc/grpc-js';
import { MonotonicMs } from '../../../../../../common/model/ids.ts';
import { systemClock } from '../../../../../../server/raft/clock/clock.ts';
import { GrpcPort } from '../../../../../../server/ports/grpc/listener/grpc-port.ts';
import { collectGarbage } from '../../../../../support/collect-garbage.ts';
import { leasePort } from '../../../../../support/network/port-lease.ts';

const PATH = '/repeated/serve';
const same = (bytes: Buffer): Buffer => bytes;

let now = 0;
let port: GrpcPort;
let client: Client;
let stream: ClientDuplexStream<Buffer, Buffer>;
let requests: WeakRef<ArrayBufferLike>[];
let onResponse: (() => void) | undefined;

beforeEach(async () => {
  requests = [];
  onResponse = undefined;
  port = new GrpcPort({ clock: { ...systemClock, now: () => MonotonicMs(now) } });
  const method = {
    path: PATH,
    requestStream: true,
    responseStream: true,
    requestSerialize: same,
    requestDeserialize: same,
    responseDeserialize: same,
    responseSerialize: (bytes: Buffer) => {
      if (onResponse !== undefined) process.nextTick(onResponse);
      return bytes;
    },
  };
  const serve = ({ request }: ServerUnaryCall<Buffer, Buffer>, done: sendUnaryData<Buffer>) => {
    requests.push(new WeakRef(request.buffer));
    done(null, Buffer.alloc(1));
  };
  const rule = { role: 'client', requestBytesMax: 131_072, isRepeated: true } as const;
  port.addService({ serve: method }, { serve }, () => rule);
  const number = leasePort();
  await port.listen('127.0.0.1', number);
  client = new Client(`127.0.0.1:${number}`, credentials.createInsecure());
  stream = client.makeBidiStreamRequest(PATH, same, same);
});

afterEach(async () => {
  stream.on('error', () => undefined).cancel();
  client.close();
  await port.close(0);
});

/** Returns false if the stream ends without a response. */
async function isAnswered(): Promise<boolean> {
  stream.write(Buffer.alloc(100_000));
  const events = [once(stream, 'data').then(() => true), once(stream, 'end').then(() => false)];
  return await Promise.race(events);
}

it('keeps no answered request, whose memory no longer counts', async () => {
  for (let sent = 0; sent < 5; sent++) expect(await isAnswered()).toBe(true);
  await setImmediate();
  collectGarbage();
  expect(requests.filter((request) => request.deref() !== undefined).length).toBe(0);
});

it('goes on after a response that was in time, even if the process then pauses', async () => {
  onResponse = () => (now += 200);
  expect(await isAnswered()).toBe(true);
  expect(await isAnswered()).toBe(true);
  expect(await isAnswered()).toBe(false);
});
