import fc from 'fast-check';
import { ATOMIC_SERVICE } from '../../server/atomic/service/session-request.ts';
import { RAFT_SERVICE } from '../../server/raft/transport/raft-service.ts';
import { METHODS } from './methods.ts';
import { framesTo, sessionRequests } from './strangers.ts';
import type { Ports, Recordings } from './victim.ts';
import { mutated, wildMessage } from './wild-bytes.ts';

/** Bytes on a connection of their own, or the body of one call among others. */
export type Attack =
  | { readonly type: 'connection'; readonly port: number; readonly bytes: Uint8Array }
  | {
      readonly type: 'call';
      readonly port: number;
      readonly path: string;
      readonly metadata: Readonly<Record<string, string>>;
      readonly body: Uint8Array;
    };

/** What begins an HTTP/2 connection: the magic words and empty settings. */
const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0', 'latin1');
const HTTP_REQUESTS = [
  'GET /raft_stat HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n',
  'GET /?a=b%20c HTTP/1.1\r\nHost: a\r\nAccept: text/html\r\n\r\n',
  'POST /metrics HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n0\r\n\r\n',
].map((text) => Buffer.from(text));
const HEALTH = ['/grpc.health.v1.Health/Check', '/grpc.health.v1.Health/Watch'];
const METADATA = ['atomic-group', 'atomic-lineage', 'grpc-encoding', 'grpc-timeout'];
const METADATA_VALUES = ['Atomic', 'gzip', 'deflate', '1n', '0S', '99999999H'];
/** Administration that names the group and is understood must leave it as it is. */
const HARMLESS = /\/(GetLeader|ListPeers|GetStatus|GetReplica|Snapshot|GetStateHash|Backup)$/;

/** Everything that may come over the network, for each port of a server. */
export function attacks(ports: Ports, recordings: Recordings): fc.Arbitrary<Attack> {
  const { peer, grpc, http, health } = ports;
  const talk = mutated([...recordings.client, PREFACE]);
  const handshakes = mutated([recordings.clientHello]);
  return fc.oneof(
    on(grpc, fc.oneof(talk, frames, handshakes)),
    on(health, fc.oneof(talk, frames)),
    on(http, mutated(HTTP_REQUESTS)),
    on(grpc, replays(recordings.peers)),
    { weight: 12, arbitrary: calls(grpc) },
    call(grpc, ATOMIC_SERVICE.session.path, mutated(sessionRequests())),
    call(grpc, RAFT_SERVICE.streamFrames.path, mutated(framesTo(peer))),
    fc.constantFrom(...HEALTH).chain((path) => call(health, path, wildMessage(['']))),
  );
}

/** Most callers get as far as a handler only if the rest is right. */
function seldom<T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> {
  return fc.oneof({ weight: 15, arbitrary: fc.constant(undefined) }, arbitrary);
}

function on(port: number, arbitrary: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Attack> {
  return arbitrary.map((bytes) => ({ type: 'connection', port, bytes }));
}

/** What true peers said, word for word up to some point: a network may say it again, too. */
function replays(peers: readonly Buffer[]): fc.Arbitrary<Uint8Array> {
  return fc
    .tuple(fc.constantFrom(...peers), fc.nat())
    .map(([bytes, at]) => bytes.subarray(0, 1 + (at % bytes.length)));
}

/** Frames of every type and of none, with true lengths and false ones. */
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
  const paths = [...METHODS.map(({ path }) => path), '/nobody/Knows'];
  return fc
    .constantFrom(...paths)
    .chain((path) => call(port, path, wildMessage([HARMLESS.test(path) ? 'Atomic' : 'Other'])));
}

/** Messages in gRPC's frames: a flag, a length, and what may be as long. */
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
      // Most methods take exactly one.
      messages: fc.oneof(
        { weight: 7, arbitrary: fc.tuple(message) },
        fc.array(message, { maxLength: 3 }),
      ),
    })
    .map(({ metadata = {}, messages }) => {
      return { type: 'call', port, path, metadata, body: Buffer.concat(messages) };
    });
}
