import type { DescMethod } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { ATOMIC_SERVICE } from '../../server/ports/grpc/counters/definition.ts';
import { RAFT_SERVICE } from '../../server/raft/transport/raft-service.ts';
import type { Attack } from './attacker.ts';
import { awkwardCalls } from './awkward-calls.ts';
import { awkwardCommands, awkwardHttpRequests } from './awkward-requests.ts';
import { pathOf } from './described-methods.ts';
import { METHODS } from './methods.ts';
import { RESP_INPUTS } from './resp-samples.ts';
import { otherRequests, framesTo, SESSION_REQUESTS, unaryRequests } from './sample-messages.ts';
import type { Ports, Recordings } from './target-server.ts';
import { mutated, randomMessage } from './random-bytes.ts';
import type { ValidFields } from './valid-fields.ts';

/** The HTTP/2 connection preface and an empty SETTINGS frame. */
const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0', 'latin1');
const HTTP_REQUESTS = [
  'GET /raft_stat HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n',
  'GET /?a=b%20c HTTP/1.1\r\nHost: a\r\nAccept: text/html\r\n\r\n',
  'POST /metrics HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n',
].map((text) => Buffer.from(text));
const HEALTH = ['/grpc.health.v1.Health/Check', '/grpc.health.v1.Health/Watch'];
const METADATA = [
  'atomic-group',
  'atomic-member',
  'atomic-lineage',
  'grpc-encoding',
  'grpc-timeout',
];
const METADATA_VALUES = ['Atomic', 'gzip', 'deflate', '1n', '0S', '99999999H'];
/** Admin methods that do not change the group. Only these may be sent with the real group name. */
const HARMLESS =
  /\/(GetLeader|ListPeers|GetStatus|GetReplica|Snapshot|GetStateHash|GetDesiredSettings|GetContinuity|Backup)$/;

/** Generates well-formed requests with awkward values, for every method, command and port. */
export function awkwardAttacks(
  { grpc, http, health, resp }: Ports,
  methods: readonly DescMethod[],
  valid: ValidFields,
): fc.Arbitrary<Attack> {
  const calls = methods.flatMap((method) => {
    const path = pathOf(method);
    // `fuzzAdministration` calls the other methods with the real group name.
    const changesGroup = path.includes('CliService') && !HARMLESS.test(path);
    const own = changesGroup ? { ...valid, group_id: ['Other'] } : valid;
    const ports = HEALTH.includes(path) ? [grpc, health] : [grpc];
    const weight = changesGroup ? 1 : 4;
    return ports.map((port) => ({ weight, arbitrary: awkwardCalls(port, method, own) }));
  });
  return fc.oneof(
    { weight: 7, arbitrary: fc.oneof(...calls) },
    { weight: 2, arbitrary: on(resp, awkwardCommands(), 'requests') },
    on(http, awkwardHttpRequests(), 'requests'),
  );
}

/** Generates malformed input for every port of a server. */
export function attacks(ports: Ports, recordings: Recordings): fc.Arbitrary<Attack> {
  const { peer, grpc, http, health, resp } = ports;
  const talk = mutated([...recordings.client, PREFACE]);
  const handshakes = mutated([recordings.clientHello]);
  const unary = unaryRequests();
  return fc.oneof(
    on(grpc, fc.oneof(talk, frames, handshakes)),
    on(health, fc.oneof(talk, frames)),
    on(http, mutated(HTTP_REQUESTS)),
    { weight: 3, arbitrary: on(resp, RESP_INPUTS) },
    on(resp, fc.oneof(handshakes, mutated(HTTP_REQUESTS))),
    on(grpc, replays(recordings.peers)),
    { weight: 12, arbitrary: calls(grpc) },
    call(grpc, ATOMIC_SERVICE.session.path, mutated(SESSION_REQUESTS)),
    call(grpc, ATOMIC_SERVICE.add.path, mutated([unary.add])),
    call(grpc, ATOMIC_SERVICE.transaction.path, mutated([unary.transaction])),
    // The two methods have the same request fields.
    call(grpc, ATOMIC_SERVICE.batch.path, mutated([unary.transaction])),
    call(grpc, ATOMIC_SERVICE.list.path, mutated([unary.list])),
    call(grpc, ATOMIC_SERVICE.session.path, mutated(otherRequests())),
    call(grpc, RAFT_SERVICE.streamFrames.path, mutated(framesTo(peer))),
    fc.constantFrom(...HEALTH).chain((path) => call(health, path, randomMessage(['']))),
  );
}

/** Generates a value rarely, because a request reaches its handler only if most of it is valid. */
function seldom<T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> {
  return fc.oneof({ weight: 15, arbitrary: fc.constant(undefined) }, arbitrary);
}

function on(
  port: number,
  arbitrary: fc.Arbitrary<Uint8Array>,
  type: 'connection' | 'requests' = 'connection',
): fc.Arbitrary<Attack> {
  return arbitrary.map((bytes) => ({ type, port, bytes }));
}

/** Generates prefixes of recorded peer traffic, as if the network had replayed it. */
function replays(peers: readonly Buffer[]): fc.Arbitrary<Uint8Array> {
  return fc
    .tuple(fc.constantFrom(...peers), fc.nat())
    .map(([bytes, at]) => bytes.subarray(0, 1 + (at % bytes.length)));
}

/** Generates HTTP/2 frames with known and unknown types, and correct and incorrect lengths. */
const frames: fc.Arbitrary<Uint8Array> = fc
  .array(
    fc.record({
      length: seldom(fc.nat(0xff_ffff)),
      kind: fc.nat(12),
      flags: fc.nat(255),
      stream: fc.oneof(fc.nat(9), fc.nat(0xffff_ffff)),
      payload: fc.uint8Array({ maxLength: 64 }),
    }),
    { maxLength: 8 },
  )
  .map((list) => {
    const encoded = list.map(({ length, kind, flags, stream, payload }) => {
      const header = Buffer.alloc(9);
      header.writeUIntBE(length ?? payload.length, 0, 3);
      header.writeUInt8(kind, 3);
      header.writeUInt8(flags, 4);
      header.writeUInt32BE(stream, 5);
      return Buffer.concat([header, payload]);
    });
    return Buffer.concat([PREFACE, ...encoded]);
  });

function calls(port: number): fc.Arbitrary<Attack> {
  const paths = [...METHODS.map(({ path }) => path), '/unknown/Method'];
  return fc
    .constantFrom(...paths)
    .chain((path) => call(port, path, randomMessage([HARMLESS.test(path) ? 'Atomic' : 'Other'])));
}

/** Generates a call whose gRPC messages sometimes have a wrong flag or length. */
function call(port: number, path: string, bytes: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Attack> {
  const message = fc
    .record({
      flag: seldom(fc.nat(255)),
      length: seldom(fc.nat(0xffff_ffff)),
      bytes: fc.oneof({ weight: 7, arbitrary: bytes }, fc.uint8Array()),
    })
    .map(({ flag, length, bytes }) => {
      const header = Buffer.alloc(5);
      header.writeUInt8(flag ?? 0, 0);
      header.writeUInt32BE(length ?? bytes.length, 1);
      return Buffer.concat([header, bytes]);
    });
  const value = fc.oneof(fc.constantFrom(...METADATA_VALUES), fc.string({ maxLength: 20 }));
  const metadata = fc.dictionary(fc.constantFrom(...METADATA), value);
  return fc
    .record({
      metadata: seldom(metadata),
      // Most methods take exactly one message.
      messages: fc.oneof(
        { weight: 7, arbitrary: fc.tuple(message) },
        fc.array(message, { maxLength: 3 }),
      ),
    })
    .map(({ metadata = {}, messages }) => {
      return { type: 'call', port, path, metadata, body: Buffer.concat(messages) };
    });
}
