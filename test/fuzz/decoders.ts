import * as fc from 'fast-check';
import assert from 'node:assert/strict';
import { NEWEST_FORMAT } from '../../common/counters/format.ts';
import type { Operation } from '../../common/counters/operation.ts';
import { Rate } from '../../common/counters/rate.ts';
import { OVERFLOW } from '../../common/counters/results.ts';
import { RowError, decodeRows, parseRows } from '../../common/counters/row-reader.ts';
import { encodeRows } from '../../common/counters/row-writer.ts';
import { clientOperation, problemOf } from '../support/counters/client-operation.ts';
import { MEMBER_ONLY_ROWS } from '../support/counters/member-only-rows.ts';
import { StateLog } from '../support/counters/state-log.ts';
import { OPERATIONS, sampleEntries, sampleState } from './sample-operations.ts';
import {
  EntryError,
  decodeCommand,
  encodeCloseSession,
  encodeDeleteKeyspace,
  encodeRegisterSession,
  encodeKeyspaceTick,
  encodeSequenceChange,
  encodeTick,
  encodeVerdict,
} from '../../server/atomic/state/command.ts';
import { LogIndex } from '../../common/model/ids.ts';
import {
  decodeConfiguration,
  encodeConfiguration,
} from '../../server/raft/encoding/configuration-payload.ts';
import { decodeRecords, recordOf } from '../../server/raft/encoding/record.ts';
import { RaftError } from '../../common/model/error.ts';
import type { LastEnvelope } from '../../server/raft/transport/codec/envelope.ts';
import { decodeFrame } from '../../server/raft/transport/codec/frame-decoder.ts';
import { entryAt, peer } from '../support/raft/core-cluster.ts';
import { configuration } from '../support/raft/message-arbitraries.ts';
import type { Decoder } from './decoder.ts';
import { dataFolderDecoders } from './data-folder.ts';
import { METHODS } from './methods.ts';
import { safetyCopyDecoder } from './safety-copy.ts';
import { snapshotDecoders } from './snapshots.ts';
import { framesTo, SAMPLES, SESSION_REQUESTS } from './sample-messages.ts';
import { mutated, randomMessage } from './random-bytes.ts';
import { encodeBraftCommand } from '../support/counters/braft-command.ts';
import { DEFAULT_KEYSPACE } from '../../common/model/keyspace.ts';
import { inDefault } from '../support/counters/default-keyspace.ts';
import { withoutPauses } from '../support/counters/without-pauses.ts';

const CONFIGURATIONS = await fc.sample(configuration, SAMPLES);

/** Returns all decoders of the server's files and messages. */
export async function allDecoders(): Promise<readonly Decoder[]> {
  return [
    peerFrames(),
    requests(),
    logRecords(),
    logCommands(),
    rows(),
    memberOnlyRows(),
    configurations(),
    ...(await snapshotDecoders()),
    ...(await dataFolderDecoders()),
    await safetyCopyDecoder(),
  ];
}

function peerFrames(): Decoder {
  return {
    name: 'peer frames',
    inputs: mutated(framesTo(peer('a'))),
    decode: (bytes) => {
      const last: LastEnvelope = {};
      const { malformed, hasLostBatches } = decodeFrame(bytes, last);
      if (hasLostBatches && last.envelope !== undefined) {
        throw new Error('an envelope is still in use after a lost batch');
      }
      if (malformed.length > 0) throw new RaftError('EINVAL', malformed.join('; '));
    },
    rejection: RaftError,
  };
}

/** gRPC turns any deserialization error into a status, so the decoder only has to terminate. */
function requests(): Decoder {
  const messages = randomMessage(['Atomic', peer('a')]);
  return {
    name: 'requests of every method',
    inputs: fc.oneof(messages, mutated(SESSION_REQUESTS)),
    // Choose the method deterministically from the input.
    decode: (bytes) => {
      try {
        METHODS[bytes.length % METHODS.length]?.requestDeserialize(asBuffer(bytes));
      } catch (cause) {
        throw new RaftError('EINVAL', 'not a request', { cause });
      }
    },
    rejection: RaftError,
  };
}

function logRecords(): Decoder {
  const records = [1, 2, 3].map((index) => recordOf(entryAt(index, index)));
  return {
    name: 'log records',
    inputs: mutated([Buffer.concat(records)]),
    decode: (bytes) => decodeRecords(bytes, LogIndex(1)),
    rejection: RaftError,
  };
}

function logCommands(): Decoder {
  return {
    name: 'commands in the log',
    inputs: mutated([
      encodeBraftCommand({ type: 'get', id: 1n }),
      encodeBraftCommand({ type: 'exchange', id: 1n, value: -1n }),
      encodeBraftCommand({ type: 'compareExchange', id: 1n, expectedValue: 2n, newValue: 3n }),
      encodeRegisterSession(DEFAULT_KEYSPACE, { sessionId: 2, isMember: false, sessionsMax: 4 }),
      encodeDeleteKeyspace('shop'),
      encodeSequenceChange({
        type: 'open',
        format: NEWEST_FORMAT,
        lineage: 'a',
        token: 't',
        rules: [{ keyspace: DEFAULT_KEYSPACE, prefix: '', step: 9 }],
      }),
      encodeSequenceChange({
        type: 'deleteKey',
        database: 15,
        keyspace: DEFAULT_KEYSPACE,
        key: 'k',
      }),
      encodeSequenceChange({
        type: 'setKeys',
        database: 15,
        keyspace: DEFAULT_KEYSPACE,
        values: [{ key: 'k', value: 7n }],
      }),
      encodeVerdict(1, 2n),
      ...sampleEntries(),
      encodeTick(9, { from: 0, to: 2 ** 32 }),
      encodeKeyspaceTick(9, [{ keyspace: 'default', from: 0, to: 2 ** 32 }]),
      encodeCloseSession(DEFAULT_KEYSPACE, 2),
    ]),
    // An entry that decodes must not make the state machine throw or hang.
    decode: (bytes) => {
      const command = decodeCommand(bytes);
      if (command.type === 'writes')
        withoutPauses(sampleState().applyWrites(command.batches, 5, undefined));
      if (command.type !== 'tick') return;
      for (const sweep of command.sweeps) sampleState().keyspaces.sweep(sweep);
    },
    rejection: EntryError,
  };
}

function memberOnlyRows(): Decoder {
  const all = Object.values(MEMBER_ONLY_ROWS);
  const samples = [all, ...all.map((operation) => [operation])];
  return {
    name: 'member-only rows',
    inputs: mutated(samples.map((operations) => encodeRows(operations).bytes)),
    decode: (bytes) => {
      const parsed = parseRows(bytes, 'member');
      assert.deepEqual(asBuffer(encodeRows(decodeRows(parsed)).bytes), asBuffer(bytes));
      withoutPauses(sampleState().applyWrites(inDefault([{ rows: parsed }]), 5, undefined));
    },
    rejection: RowError,
  };
}

/** Rows have one encoding, so the rows that are accepted must encode to the same bytes. */
function rows(): Decoder {
  const samples = [OPERATIONS, ...OPERATIONS.map((operation) => [operation])];
  return {
    name: 'rows of operations',
    inputs: mutated(samples.map((operations) => encodeRows(operations).bytes)),
    decode: (bytes) => {
      const operations = decodeRows(parseRows(bytes, 'client')).map(clientOperation);
      for (const operation of operations) assertValidOrRejected(operation);
      assert.deepEqual(asBuffer(encodeRows(operations).bytes), asBuffer(bytes));
    },
    rejection: RowError,
  };
}

/** The decoder accepts a rate that refills too slowly, so the state machine must reject it. */
function assertValidOrRejected(operation: Operation): void {
  if (operation.type === 'throttle' && !new Rate(operation).fillsInTime) {
    assert.match(problemOf(operation) ?? '', /years to refill/);
    assert.equal(new StateLog().configure().write([operation])[0]?.status, OVERFLOW);
  } else if (operation.type === 'add') {
    // Rows may have this field, which the APIs derive and do not accept.
    const accepted = { ...operation, keepsDirection: undefined };
    assert.equal(problemOf(accepted), undefined);
  } else {
    assert.equal(problemOf(operation), undefined);
  }
}

function configurations(): Decoder {
  const samples = CONFIGURATIONS.map(encodeConfiguration);
  return {
    name: 'configurations in the log',
    inputs: fc.oneof(mutated(samples), randomMessage([peer('a'), peer('b')])),
    decode: decodeConfiguration,
    rejection: RaftError,
  };
}

function asBuffer({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}
