import { BinaryReader } from '@bufbuild/protobuf/wire';
import { AtomicServiceService, SessionRequest } from '../../../proto/gen/atomic/v1/atomic.ts';

/**
 * Maximum batches in one message. A decoded batch is much larger than its encoding, so a byte limit
 * is not enough.
 */
export const MESSAGE_BATCHES_MAX = 16_384;

const BATCHES_FIELD = 1;
/** Encoded size of an empty batch: its tag and its length. */
const BATCH_BYTES_MIN = 2;

/**
 * Definition of atomic.v1.AtomicService that decodes Session messages with `sessionRequestFrom`.
 */
export const ATOMIC_SERVICE = {
  ...AtomicServiceService,
  session: { ...AtomicServiceService.session, requestDeserialize: sessionRequestFrom },
} as const;

/** Decodes a Session message, stopping after `MESSAGE_BATCHES_MAX + 1` batches. */
export function sessionRequestFrom(bytes: Uint8Array): SessionRequest {
  if (bytes.length < MESSAGE_BATCHES_MAX * BATCH_BYTES_MIN) return SessionRequest.decode(bytes);
  const reader = new BinaryReader(bytes);
  let batches = 0;
  while (reader.pos < bytes.length && batches <= MESSAGE_BATCHES_MAX) {
    const [field, wireType] = reader.tag();
    if (field === BATCHES_FIELD) batches++;
    reader.skip(wireType);
  }
  return SessionRequest.decode(bytes.subarray(0, reader.pos));
}
