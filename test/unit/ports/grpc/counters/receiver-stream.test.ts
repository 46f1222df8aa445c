import { describe, expect, it } from '@jest/globals';
import { OriginMetadata } from '../../../../../server/ports/grpc/counters/origin.ts';
import type { Metadata } from '@grpc/grpc-js';
import { EventEmitter } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import {
  OutcomeDetail,
  OutcomeDetail_Outcome,
  SessionRequest,
} from '../../../../../proto/gen/atomic/v1/atomic.ts';
import type { AtomicServiceCore } from '../../../../../server/atomic/service/service-core.ts';
import { OUTCOME_TRAILER } from '../../../../../proto/grpc/failure.ts';
import {
  ReceiverStream,
  type SessionCall,
} from '../../../../../server/ports/grpc/counters/receiver-stream.ts';
import { MESSAGE_BATCHES_MAX } from '../../../../../server/ports/grpc/counters/definition.ts';
import { encodeRows } from '../../../../../proto/counters/row-writer.ts';
import type { WriteCall } from '../../../../../proto/counters/service.ts';

const operations = encodeRows([{ type: 'exchange', key: 0n, value: 0n }]).bytes;
const write = (count: number): SessionRequest =>
  SessionRequest.create({ batches: Array.from({ length: count }, () => ({ operations })) });
const TOO_MANY = write(MESSAGE_BATCHES_MAX + 1);

/**
 * Creates a stream on a service that executes writes immediately. Results are sent on the next
 * tick.
 */
function stream() {
  const origin = new OriginMetadata(() => ({ clusterId: '', lineage: '', incarnation: '' }));
  const seen = { executed: 0, sent: 0, outcomes: [] as OutcomeDetail_Outcome[] };
  const core = {
    onClose: () => () => undefined,
    checkMessage: () => undefined,
    deadlineAfter: () => 1_000,
    write: ({ succeeded }: Pick<WriteCall, 'succeeded'>) => {
      seen.executed++;
      succeeded({ ttls: new Uint8Array(8), statuses: Uint8Array.of(1), values: new Uint8Array(8) });
    },
  };
  const call = Object.assign(new EventEmitter(), {
    write: () => (seen.sent++, true),
    end: () => undefined,
  });
  call.on('error', ({ metadata }: { readonly metadata: Metadata }) => {
    const [bytes] = metadata.get(OUTCOME_TRAILER);
    seen.outcomes.push(OutcomeDetail.decode(bytes as Buffer).outcome);
  });
  const service = core as unknown as AtomicServiceCore;
  new ReceiverStream(call as unknown as SessionCall, { core: service, service, origin }, 'client');
  return { call, seen };
}

describe('a session stream that is ended by a message with too many batches', () => {
  it('reports an unknown outcome if the result of a write is still unsent', async () => {
    const { call, seen } = stream();
    call.emit('data', write(1));
    call.emit('data', TOO_MANY);
    await setImmediate();
    expect(seen).toEqual({
      executed: 1,
      sent: 0,
      outcomes: [OutcomeDetail_Outcome.OUTCOME_UNKNOWN],
    });
  });

  it('executes no further writes after reporting that nothing was proposed', () => {
    const { call, seen } = stream();
    call.emit('data', TOO_MANY);
    call.emit('data', write(1));
    expect(seen).toEqual({
      executed: 0,
      sent: 0,
      outcomes: [OutcomeDetail_Outcome.OUTCOME_NOT_PROPOSED],
    });
  });
});
