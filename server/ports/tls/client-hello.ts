import { MEMBERS_PROTOCOL, PEER_PROTOCOL } from '../../../common/security/tls-dialing.ts';
import type { Claim } from './handshake-queue.ts';

/** The length of a TLS record's header, and the largest length of its content (RFC 8446 §5.1). */
export const RECORD_BYTES = { header: 5, contentMax: 16_384 } as const;

/** The session ID follows the record's and the message's header, the version and the random bytes. */
const SESSION_ID_AT = RECORD_BYTES.header + 4 + 2 + 32;
const SERVER_NAME = 0;
const ALPN = 16;

export type ClientHello = {
  readonly claim: Claim;
  /** The host name (SNI), or empty. Absent if it is malformed, or the members' certificate is asked for. */
  readonly publicName?: string;
};

/** Reads the first record of a connection (RFC 8446 §4.1.2), which may be malformed. */
export function parseClientHello(record: Buffer): ClientHello {
  let name = '';
  try {
    let at = SESSION_ID_AT;
    // Skip the session ID, the cipher suites and the compression methods.
    for (const lengthBytes of [1, 2, 1]) at += lengthBytes + record.readUIntBE(at, lengthBytes);
    const end = at + 2 + record.readUInt16BE(at);
    for (at += 2; at < end; at += 4 + record.readUInt16BE(at + 2)) {
      const type = record.readUInt16BE(at);
      const content = record.subarray(at + 4, at + 4 + record.readUInt16BE(at + 2));
      if (type === ALPN && content.includes(PEER_PROTOCOL)) return { claim: 'member' };
      if (type === ALPN && content.includes(MEMBERS_PROTOCOL)) return { claim: 'client' };
      // The name follows the length of the list, and its own type and length.
      if (type === SERVER_NAME) name = content.toString('latin1', 5);
    }
  } catch {
    return { claim: 'client' };
  }
  // Node's `checkHost` throws for a NUL byte, and matches all subdomains for a leading dot.
  return { claim: 'client', ...(/^(\w[\w.-]*)?$/.test(name) && { publicName: name }) };
}
