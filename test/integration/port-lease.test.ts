import { describe, expect, it } from '@jest/globals';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { until } from '../../scripts/until.ts';
import { leasePort, leasePorts } from '../support/network/port-lease.ts';

const HOLDER = `
  const { leasePorts } = await import('./test/support/network/port-lease.ts');
  process.stdout.write(String(leasePorts().first));
  process.stdin.resume();`;

function canLease(first: number): boolean {
  using lease = leasePorts(first);
  return lease.first === first;
}

/** Another test may take a released block first, and hold it until its file ends. */
function released(first: number): Promise<void> {
  return until(() => canLease(first), `block ${first} is released`, {
    pollMs: 100,
    hangGuardMs: 280_000,
  });
}

describe('a lease of ports', () => {
  it('outlasts the servers on its ports, and ends when it is disposed', async () => {
    const lease = leasePorts();
    const server = createServer().listen(lease.at(148), '127.0.0.1');
    await once(server, 'listening');
    await once(server.close(), 'close');
    expect(canLease(lease.first)).toBe(false);
    lease[Symbol.dispose]();
    await released(lease.first);
  });

  it('excludes other processes until its holder is killed', async () => {
    using holder = spawn(process.execPath, ['--input-type=module', '--eval', HOLDER]);
    const first = Number(String(await once(holder.stdout, 'data')));
    expect(canLease(first)).toBe(false);
    holder.kill('SIGKILL');
    await released(first);
  });

  it('skips a block in which a server listens without a lease', async () => {
    const lease = leasePorts();
    // Only Linux reports a conflict between one address and all addresses.
    const host = process.platform === 'linux' ? '127.0.0.1' : undefined;
    await using foreign = createServer().listen(lease.at(77), host);
    await once(foreign, 'listening');
    lease[Symbol.dispose]();
    expect(canLease(lease.first)).toBe(false);
  });

  it.each([-1, 149])('rejects the offset %d', (offset) => {
    using lease = leasePorts();
    expect(() => lease.at(offset)).toThrow(RangeError);
  });

  it('keeps single ports apart from each other and from the ports derived from them', () => {
    const ports = Array.from({ length: 60 }, leasePort);
    expect(new Set(ports.flatMap((port) => [port, port + 50, port + 100])).size).toBe(180);
  });
});
