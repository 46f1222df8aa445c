// Checks that everything which is written by hand agrees with the definitions of the operations.
import { readFileSync, readdirSync } from 'node:fs';
import { fromBinary } from '@bufbuild/protobuf';
import {
  FieldDescriptorProto_Type as FieldType,
  FileDescriptorProtoSchema,
} from '@bufbuild/protobuf/wkt';
import { describe, expect, it } from '@jest/globals';
import { NEWEST_FORMAT } from '../../../../common/counters/format.ts';
import { AtomicClient } from '../../../../client/atomic-client.ts';
import type { Operation } from '../../../../common/counters/operation.ts';
import {
  LAYOUTS,
  OPERATIONS,
  OPERATION_TYPES,
  layoutOf,
  wordsOf,
  type OperationType,
} from '../../../../common/counters/operations/table.ts';
import { DONE } from '../../../../common/counters/results.ts';
import { operationOf, type UncheckedOperation } from '../../../../common/counters/validation.ts';
import { FILE_DESCRIPTORS } from '../../../../proto/gen/descriptors.ts';
import { DIALECT, responseOf } from '../../../../server/ports/grpc/counters/messages.ts';
import type { Client } from '../../../../server/ports/resp/commands/command.ts';
import { findCommand } from '../../../../server/ports/resp/commands/table.ts';
import { requestOf } from '../../../../server/ports/resp/protocol/request-parser.ts';
import { RowWriter, joinRows } from '../../../../common/counters/row-writer.ts';
import { decodeRows } from '../../../../common/counters/row-reader.ts';
import { commandOf, EXAMPLES, setupOf } from '../../../support/counters/operation-examples.ts';
import { MemorySession } from '../../../support/resp/memory-session.ts';

const PROTO = fromBinary(
  FileDescriptorProtoSchema,
  Buffer.from(FILE_DESCRIPTORS['atomic/v1/atomic.proto'], 'base64'),
);
const METHODS = PROTO.service.find(({ name }) => name === 'AtomicService')?.method ?? [];
const DURATION = '.google.protobuf.Duration';
/** An int64 must be optional, because 0 and "not set" differ. */
const PROTO_TYPES = { int64: 'optional INT64', duration: DURATION, boolean: 'BOOL', text: 'BYTES' };

/** Returns the types of a message's fields by their names in TypeScript. */
function fieldsOf(message: string): Record<string, string> {
  const fields = PROTO.messageType.find(({ name }) => name === message)?.field ?? [];
  return Object.fromEntries(
    fields.map(({ jsonName, type, typeName, proto3Optional }) => [
      jsonName,
      typeName === '' ? `${proto3Optional ? 'optional ' : ''}${FieldType[type]}` : typeName,
    ]),
  );
}

function methodOf(type: string): string {
  return type.charAt(0).toUpperCase() + type.slice(1);
}

/** Some properties of a result appear only with an optional field. */
function withAllFields(type: OperationType): Operation {
  const unchecked: UncheckedOperation = { type, key: 'a' };
  for (const { name, kind } of layoutOf(type).clientFields)
    unchecked[name] = kind === 'boolean' || 1;
  return operationOf(unchecked, DIALECT);
}

describe('the table of operations', () => {
  it('has every definition, under its type', () => {
    const types = Object.keys(OPERATIONS);
    const own = [
      ...OPERATION_TYPES,
      'count',
      'setRate',
      'setHash',
      'memoryUsage',
      'once',
      'draw',
    ].map((type) => wordsOf(type, '-'));
    const files = [...own, 'reservation-rows', 'define', 'layout', 'table'];
    expect(readdirSync('common/counters/operations').sort()).toEqual(
      files.map((name) => `${name}.ts`).sort(),
    );
    expect(LAYOUTS.map(({ type }) => type)).toEqual(types);
  });

  it('has a different code of one byte for each operation', () => {
    const codes = LAYOUTS.map(({ code }) => code).filter((code) => code >= 1 && code <= 255);
    expect(new Set(codes).size).toBe(LAYOUTS.length);
  });
});

describe.each(OPERATION_TYPES)('the operation %s', (type) => {
  const method = methodOf(type);
  const example = EXAMPLES[type];

  it('has a method in atomic.proto', () => {
    expect(METHODS.find(({ name }) => name === method)).toMatchObject({
      inputType: `.atomic.v1.${method}Request`,
      outputType: `.atomic.v1.${method}Response`,
    });
  });

  it('has a request with its key and its fields', () => {
    const { clientFields, isRead } = layoutOf(type);
    const fields = fieldsOf(`${method}Request`);
    // A write need not support write IDs.
    if (!isRead) delete fields['writeId'];
    expect(fields).toEqual({
      id: PROTO_TYPES.int64,
      name: 'STRING',
      ...(isRead ? { consistency: '.atomic.v1.Consistency' } : { requestId: 'STRING' }),
      ...Object.fromEntries(
        clientFields.map(({ name, kind }) => [
          kind === 'duration' ? name.slice(0, -'Ms'.length) : name,
          PROTO_TYPES[kind],
        ]),
      ),
    });
  });

  it('has a response with the properties of its result', () => {
    const types: Record<string, string> = {
      bigint: PROTO_TYPES.int64,
      boolean: 'optional BOOL',
      object: DURATION,
    };
    const result = { status: DONE, value: 1n, exists: true, ttlMs: 1 };
    const response = responseOf(withAllFields(type), result);
    const expected = Object.entries(response)
      .filter(([name]) => !name.endsWith('Ms'))
      .map(([name, value]) => [name, types[typeof value] ?? typeof value]);
    expect(fieldsOf(`${method}Response`)).toEqual(Object.fromEntries(expected));
  });

  it('has a method in the client', () => {
    expect(Object.getOwnPropertyNames(AtomicClient.prototype)).toContain(type);
  });

  it('has a Redis command', () => {
    const request = requestOf(commandOf(example, 'a'));
    const client = {
      rows: new RowWriter(),
      protocol: 2,
      server: { wallTimeMs: () => 0, format: () => NEWEST_FORMAT },
    } as Client;
    findCommand(request.word(0), request).decode(request, client);
    expect(decodeRows(joinRows([client.rows]))).toContainEqual(expect.objectContaining({ type }));
  });

  it('has an example with its method, its access and the reply of its command', () => {
    expect(example.grpc.method.path).toBe(`/atomic.v1.AtomicService/${method}`);
    expect(layoutOf(type).isRead).toBe(example.access === 'read');
    const session = new MemorySession();
    session.call(...setupOf(example, 'a'));
    expect(session.call(...commandOf(example, 'a'))).toMatch(example.redis[1]);
  });
});

it.each([
  ['Operation', 'Request', { saturatingAdd: '.atomic.v1.AddRequest' }],
  ['OperationResult', 'Response', { failure: '.atomic.v1.OutcomeDetail' }],
])('the message %s has one case for each operation', (message, suffix, others) => {
  const cases = [...OPERATION_TYPES, 'once', 'draw'].map((type) => [
    type,
    `.atomic.v1.${methodOf(type)}${suffix}`,
  ]);
  expect(fieldsOf(message)).toEqual({ ...Object.fromEntries(cases), ...others });
});

it('service-config.json retries the unary methods, and does not shorten the wait for a lock', () => {
  // A retry policy hides earlier attempts, which a sender with a session must know about.
  const names = METHODS.filter(
    (one) => !one.clientStreaming && !one.name.startsWith('Session'),
  ).map(({ name }) => ({ service: 'atomic.v1.AtomicService', method: name }));
  const policy = { waitForReady: true, retryPolicy: expect.any(Object) };
  expect(JSON.parse(readFileSync('proto/service-config.json', 'utf8'))).toEqual({
    methodConfig: [
      { ...policy, name: names.filter(({ method }) => method !== 'Lock'), timeout: '30s' },
      { ...policy, name: names.filter(({ method }) => method === 'Lock') },
    ],
  });
});
