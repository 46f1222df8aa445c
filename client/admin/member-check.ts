import { Metadata } from '@grpc/grpc-js';
import { hasOrigin, reportedOrigin } from '../../common/grpc/call-metadata.ts';
import type { ConnectionPool } from '../connection/connection-pool.ts';
import type { AddressBook } from '../routing/address-book.ts';

type MemberCheck = {
  readonly group: string;
  readonly pool: ConnectionPool;
  readonly addresses: AddressBook;
  readonly timeoutMs: number;
};

/**
 * Returns whether an advertised address leads to the member that advertises it. The call has no
 * credentials, so that a client can check an address before it sends them there.
 */
export function leadsToMember(address: string, check: MemberCheck): Promise<boolean> {
  const { group, pool, addresses, timeoutMs } = check;
  return new Promise((resolve) => {
    let headers = new Metadata();
    const deadline = Date.now() + timeoutMs;
    const call = pool
      .to(address)
      .cli.getLeader({ groupId: group }, new Metadata(), { deadline }, () => {
        resolve(hasOrigin(headers) && addresses.identifies(address, reportedOrigin(headers)));
      });
    call.on('metadata', (metadata: Metadata) => {
      headers = metadata;
    });
  });
}
