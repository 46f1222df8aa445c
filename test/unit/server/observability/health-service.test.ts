import { Client, credentials, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { service } from 'grpc-health-check';
import { addHealthService, type Health } from '../../../../server/observability/health-service.ts';
import { GrpcPort } from '../../../../server/ports/grpc/listener/grpc-port.ts';
import { systemClock } from '../../../../server/raft/index.ts';

let port: GrpcPort;
let health: Health<'a' | 'b'>;
let client: Client;

beforeEach(async () => {
  port = new GrpcPort({ clock: systemClock });
  health = addHealthService(port, { a: 'SERVING', b: 'NOT_SERVING' });
  const address = `127.0.0.1:${String(await port.listen('127.0.0.1', 0))}`;
  client = new Client(address, credentials.createInsecure());
});

afterEach(async () => {
  client.close();
  await port.close(0);
});

/** Returns a method with the codecs of the reference implementation. */
function methodOf(name: string) {
  const method = service[name];
  if (method === undefined) throw new Error(`the health service has no method ${name}`);
  return [method.path, method.requestSerialize, method.responseDeserialize] as const;
}

function call(name: string, request: object): Promise<unknown> {
  return new Promise((resolve) => {
    client.makeUnaryRequest(...methodOf(name), request, (error, response) => {
      resolve(error?.code ?? response);
    });
  });
}

/** Returns a function that resolves with the next response. */
function watch(name: string): () => Promise<unknown> {
  const stream = client.makeServerStreamRequest(...methodOf('Watch'), { service: name });
  const responses = stream.on('error', () => undefined).iterator();
  return async () => (await responses.next()).value as unknown;
}

it('reports the status of one service or of all', async () => {
  expect(await call('Check', { service: 'b' })).toEqual({ status: 'NOT_SERVING' });
  expect(await call('Check', { service: 'c' })).toBe(status.NOT_FOUND);
  expect(await call('List', {})).toEqual({
    statuses: { a: { status: 'SERVING' }, b: { status: 'NOT_SERVING' } },
  });
});

it('sends a watcher the current status and then only changes', async () => {
  const next = watch('a');
  expect(await next()).toEqual({ status: 'SERVING' });
  health.setStatus('a', 'SERVING');
  health.setStatus('b', 'SERVING');
  health.setStatus('a', 'NOT_SERVING');
  expect(await next()).toEqual({ status: 'NOT_SERVING' });
});

it('reports an unknown service to its watcher without recording its name', async () => {
  expect(await watch('c')()).toEqual({ status: 'SERVICE_UNKNOWN' });
  expect(await call('List', {})).not.toHaveProperty('statuses.c');
});
