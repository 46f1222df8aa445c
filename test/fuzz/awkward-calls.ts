import { gzipSync } from 'node:zlib';
import { ScalarType, type DescField, type DescMessage, type DescMethod } from '@bufbuild/protobuf';
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import * as fc from 'fast-check';
import { framed } from '../../server/ports/grpc/listener/request-reader.ts';
import type { Call } from './attacker.ts';
import { awkwardBytes, awkwardInteger, awkwardText } from './awkward-values.ts';
import { pathOf } from './described-methods.ts';
import { mutated } from './random-bytes.ts';
import type { Scalar, ValidFields } from './valid-fields.ts';

/** How to fill a message: `awkwardPercent` of its fields get an awkward value. */
type Filling = { readonly valid: ValidFields; readonly awkwardPercent: number };

const NOTHING = new Uint8Array(0);
const REPETITIONS = [0, 2, 100, 101, 128, 129, 5_000];
/** Keeps most long lists below the size limits of the methods. */
const REPEATED_BYTES_MAX = 100_000;

/** Generates well-formed calls of a method, with awkward values in a few fields or in most. */
export function awkwardCalls(port: number, method: DescMethod, valid: ValidFields) {
  const message = fc.oneof(
    ...[15, 30, 70].map((awkwardPercent) => messageOf(method.input, { valid, awkwardPercent })),
  );
  const isStream = method.methodKind === 'bidi_streaming';
  // An awkward wait for a lock can be valid and last for years.
  const deadline = method.name === 'Lock' && { 'grpc-timeout': '100m' };
  return fc
    .record({
      messages: fc.array(message, { minLength: 1, maxLength: isStream ? 3 : 1 }),
      metadata: sometimes(25, metadataOf(valid), fc.constant({})),
      isCompressed: sometimes(15, fc.constant(true), fc.constant(false)),
    })
    .map(({ messages, metadata, isCompressed }): Call => {
      const frames = messages.map((bytes) => {
        return isCompressed ? framed(gzipSync(bytes)).fill(1, 0, 1) : framed(bytes);
      });
      return {
        type: 'call',
        port,
        path: pathOf(method),
        metadata: { ...metadata, ...deadline, ...(isCompressed && { 'grpc-encoding': 'gzip' }) },
        body: Buffer.concat(frames),
      };
    });
}

/** Generates calls of a method that have only valid values. */
export function validCalls(port: number, method: DescMethod, valid: ValidFields) {
  return messageOf(method.input, { valid, awkwardPercent: 0 }).map((bytes): Call => {
    return { type: 'call', port, path: pathOf(method), metadata: {}, body: framed(bytes) };
  });
}

function sometimes<T>(percent: number, rare: fc.Arbitrary<T>, usual: fc.Arbitrary<T>) {
  return fc.oneof(
    { weight: percent, arbitrary: rare },
    { weight: 100 - percent, arbitrary: usual },
  );
}

function metadataOf(valid: ValidFields): fc.Arbitrary<Call['metadata']> {
  const keys = Object.keys(valid).filter((key) => key.includes('-'));
  const entries = keys.map((key) => {
    const texts = (valid[key] ?? []).map(String);
    // HTTP/2 forbids control characters and surrounding spaces.
    const awkward = awkwardBytes(texts).map((text) => text.replaceAll(/[^!-~\x80-\xff]/g, '%'));
    const value = fc.oneof(fc.constantFrom(...texts), awkward);
    return fc.tuple(
      fc.constant(key),
      sometimes<string | string[]>(15, fc.tuple(value, value), value),
    );
  });
  return fc
    .array(fc.oneof(...entries), { minLength: 1, maxLength: 3 })
    .map((all) => Object.fromEntries(all));
}

function messageOf({ members }: DescMessage, filling: Filling): fc.Arbitrary<Uint8Array> {
  const parts = members.map((member) => {
    if (member.kind === 'field') return fieldOf(member, filling);
    return fc.oneof(...member.fields.map((field) => fieldOf(field, filling)));
  });
  return fc.tuple(...parts).map(joined);
}

/** Generates all occurrences of a field, with their tags. */
function fieldOf(field: DescField, filling: Filling): fc.Arbitrary<Uint8Array> {
  const { valid, awkwardPercent } = filling;
  const { message, name, parent } = field;
  const isList = field.fieldKind === 'list';
  const encode = (value: Scalar): Uint8Array => encoded(field, value);
  if (message !== undefined) {
    const one = messageOf(message, filling).map(encode);
    if (isList) return sometimes(awkwardPercent, repeated(one), fc.tuple(one, one).map(joined));
    const isNeeded =
      field.oneof !== undefined ||
      Object.keys(valid).some((key) => key.startsWith(`${message.name}.`));
    return sometimes(isNeeded ? awkwardPercent / 5 : 50, fc.constant(NOTHING), one);
  }
  const values = valid[`${parent.name}.${name}`] ?? valid[name] ?? [undefined];
  const awkward = awkwardScalar(field, values).map(encode);
  const all = values.map(encode);
  if (!isList) {
    const isChoice = field.enum !== undefined;
    return sometimes(isChoice ? 100 : awkwardPercent, awkward, fc.constantFrom(...all));
  }
  const extended = awkward.map((last) => joined([...all, last]));
  return sometimes(awkwardPercent, fc.oneof(extended, repeated(awkward)), fc.constant(joined(all)));
}

function repeated(element: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> {
  return fc.tuple(element, fc.constantFrom(...REPETITIONS)).map(([bytes, count]) => {
    const length = Math.min(count, Math.ceil(REPEATED_BYTES_MAX / bytes.length));
    return joined(Array.from({ length }, () => bytes));
  });
}

function awkwardScalar(field: DescField, valid: readonly Scalar[]): fc.Arbitrary<Scalar> {
  if (field.enum !== undefined) {
    const known = field.enum.values.map(({ number }) => BigInt(number));
    return sometimes(20, awkwardInteger, fc.constantFrom(...known));
  }
  if (field.scalar === ScalarType.STRING) {
    return awkwardText(valid.filter((value) => typeof value === 'string'));
  }
  if (field.scalar !== ScalarType.BYTES) return awkwardInteger;
  const samples = valid.filter((value) => value instanceof Uint8Array);
  return fc.oneof(awkwardText(), mutated([NOTHING, ...samples]));
}

/** An integer that does not fit the field's type wraps around. */
function encoded({ number, scalar }: DescField, value: Scalar): Uint8Array {
  if (value === undefined) return NOTHING;
  const writer = new BinaryWriter();
  if (typeof value !== 'bigint') {
    writer.tag(number, WireType.LengthDelimited).bytes(Buffer.from(value));
  } else if (scalar === ScalarType.DOUBLE) {
    writer.tag(number, WireType.Bit64).double(Number(value));
  } else if (scalar === ScalarType.FIXED32) {
    writer.tag(number, WireType.Bit32).fixed32(Number(BigInt.asUintN(32, value)));
  } else {
    writer.tag(number, WireType.Varint).uint64(BigInt.asUintN(64, value));
  }
  return writer.finish();
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat(parts);
}
