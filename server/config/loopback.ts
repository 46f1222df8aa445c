import { BlockList, isIP } from 'node:net';

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet('127.0.0.0', 8, 'ipv4');
LOOPBACK.addAddress('::1', 'ipv6');

/**
 * Returns true if `host`, a name or an IP address without brackets, is reachable only from this
 * machine.
 */
export function isLoopback(host: string): boolean {
  const version = isIP(host);
  // Any other name may resolve to any address, now or later.
  if (version === 0) return host.toLowerCase() === 'localhost';
  return LOOPBACK.check(host, version === 6 ? 'ipv6' : 'ipv4');
}
