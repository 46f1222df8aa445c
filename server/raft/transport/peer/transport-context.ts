import type { Socket } from 'node:net';
import type { ChannelCredentials } from '@grpc/grpc-js';
import type { Clock } from '../../node/clock.ts';
import type { Dialer } from './address-book.ts';
import type { HeldBytes } from '../../../grpc/held-bytes.ts';
import type { Registry } from './registry.ts';
import type { SharedSecret } from '../shared-secret.ts';
import type { DialingTls } from '../../../../proto/security/tls-dialing.ts';
import type { TrafficLog } from './traffic-log.ts';
import type { TransportLimits } from './transport-limits.ts';

/** What the connections of a transport have in common. */
export type TransportContext = {
  readonly clock: Clock;
  readonly limits: TransportLimits;
  readonly dialer: Dialer;
  readonly registry: Registry;
  readonly traffic: TrafficLog;
  /** Of frames that are not whole yet. */
  readonly held: HeldBytes<Socket>;
  /** The same of those who have not greeted: they must not have members cut off. */
  readonly heldByStrangers: HeldBytes<Socket>;
  /** Shown to other servers and asked of them; undefined: none. */
  readonly secret: SharedSecret | undefined;
  /** For connections to other servers; undefined: they are not encrypted. */
  readonly tls: DialingTls | undefined;
  /** The same for gRPC. */
  readonly credentials: ChannelCredentials;
};
