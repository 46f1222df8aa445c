import type { PeerId } from '../../../proto/model/ids.ts';
import type { PeerAnnouncement, Receiver } from '../../../server/raft/transport/transport.ts';
import type { FrameDecoder } from '../../../server/raft/transport/codec/frame-decoder.ts';
import type { FrameEncoder } from '../../../server/raft/transport/codec/frame-encoder.ts';
import type { ProcessGate } from './process-gate.ts';

/** One process attached to the simulated network. */
export type Endpoint = {
  readonly peer: PeerId;
  readonly gate: ProcessGate;
  readonly encoder: FrameEncoder;
  readonly decoder: FrameDecoder;
  announcement: PeerAnnouncement | undefined;
  receiver: Receiver | undefined;
};
