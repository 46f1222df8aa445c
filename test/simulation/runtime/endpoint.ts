import type { PeerId } from '../../../common/model/ids.ts';
import type { PeerAnnouncement, Receiver } from '../../../server/raft/transport/transport.ts';
import type { ProcessGate } from './process-gate.ts';

/** One process attached to the simulated network. */
export type Endpoint = {
  readonly peer: PeerId;
  readonly gate: ProcessGate;
  announcement: PeerAnnouncement | undefined;
  receiver: Receiver | undefined;
};
