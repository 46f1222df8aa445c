import fc from 'fast-check';
import { SessionRequest } from '../../proto/gen/atomic/v1/atomic.ts';
import type { PeerId } from '../../proto/model/ids.ts';
import { encodeFrame } from '../../server/raft/transport/codec/frame-encoder.ts';
import { anyAddressed } from '../support/message-arbitraries.ts';

const GROUP = 'Atomic';
/** The samples are the same in every run. Only their mutations depend on the seed. */
export const SAMPLES = { seed: 1, numRuns: 200 };
const OPERATIONS_MAX = 4;

/**
 * Returns frames from non-members to `to`. None carries the correct incarnation of the receiver.
 */
export function framesTo(to: PeerId): readonly Uint8Array[] {
  const several = fc.array(anyAddressed, { minLength: 1, maxLength: 4 });
  return fc.sample(several, SAMPLES).map((all) => {
    const nodes = all.map(({ message: { from, fromIncarnation } }) => {
      return { group: GROUP, peer: from, incarnation: fromIncarnation };
    });
    const hello = { formatVersionMin: 0, formatVersionMax: 9, nodes };
    const messages = all.map((one) => ({ ...one, group: GROUP, message: { ...one.message, to } }));
    return encodeFrame({ hello, messages });
  });
}

/** Returns valid session requests that read and write random counters. */
export function sessionRequests(): readonly Uint8Array[] {
  const batch = fc.integer({ min: 1, max: OPERATIONS_MAX }).chain((length) => {
    const column = fc.uint8Array({ minLength: length * 8, maxLength: length * 8 });
    const kinds = fc.uint8Array({ minLength: length, maxLength: length, min: 1, max: 3 });
    return fc.record({
      number: fc.nat(99),
      kinds,
      ids: column,
      expectedValues: column,
      newValues: column,
    });
  });
  return fc.sample(fc.array(batch, { minLength: 1, maxLength: 3 }), SAMPLES).map((batches) => {
    return SessionRequest.encode(SessionRequest.fromPartial({ batches })).finish();
  });
}
