import type { ChannelCredentials } from '@grpc/grpc-js';
import type { Clock } from '../../node/clock.ts';
import type { AddressBook } from './address-book.ts';
import type { Registry } from './registry.ts';
import type { SharedSecret } from '../shared-secret.ts';
import type { DialingTls } from '../../../../proto/security/tls-dialing.ts';
import type { TrafficLog } from './traffic-log.ts';
import type { TransportLimits } from './transport-limits.ts';

/** What the connections of a transport have in common. */
export type TransportContext = {
  readonly clock: Clock;
  readonly limits: TransportLimits;
  readonly addresses: AddressBook;
  readonly registry: Registry;
  readonly traffic: TrafficLog;
  /** Shown to other servers and asked of them; undefined: none. */
  readonly secret: SharedSecret | undefined;
  /** For connections to other servers; undefined: they are not encrypted. */
  readonly tls: DialingTls | undefined;
  /** The same settings as gRPC channel credentials. */
  readonly credentials: ChannelCredentials;
};
