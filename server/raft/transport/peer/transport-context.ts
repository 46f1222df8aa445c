import type { Clock } from '../../clock/clock.ts';
import type { AddressBook } from './address-book.ts';
import type { Registry } from './registry.ts';
import type { SharedSecret } from '../shared-secret.ts';
import type { DialingTls } from '../../../../common/security/tls-dialing.ts';
import type { TrafficLog } from './traffic-log.ts';
import type { TransportLimits } from './transport-limits.ts';

/** The state that all streams of a transport share. */
export type TransportContext = {
  readonly clock: Clock;
  readonly limits: TransportLimits;
  readonly addresses: AddressBook;
  readonly registry: Registry;
  readonly traffic: TrafficLog;
  /** The secret that is sent to other servers and required from them, if any. */
  readonly secret: SharedSecret | undefined;
  /** TLS for outgoing connections. If undefined, they are plaintext. */
  readonly tls: DialingTls | undefined;
};
