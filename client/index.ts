/** The public API of `atomicraft-client`, for applications. */
export { AtomicClient, connect } from './atomic-client.ts';
export type { ConnectOptions } from './api/connect-options.ts';
export type * from './api/call-types.ts';
export type { Allowance, AllowanceOptions } from './allowances/allowance.ts';
export type { Lock, LockedWork } from './locks/lock.ts';
export type { Reservation } from './reservation.ts';
export type { Amounts } from './settlements/amounts.ts';
export type { Description, Holder, KeyKind, MemoryUsage } from '../common/counters/descriptions.ts';
export type { ReservationInfo } from '../common/counters/reservations.ts';
export type { BlockAllocator, BlockAllocatorOptions } from './block-allocator.ts';
export { AtomicError, type AtomicErrorCode, type Outcome } from './errors/atomic-error.ts';
export type { ClientTls } from './connection/tls.ts';
