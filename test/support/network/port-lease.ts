// Leases TCP ports to tests. The holder of a block listens on its last port. The kernel thus grants a
// block to only one process on the machine, and takes it back however that process ends.
import { randomInt } from 'node:crypto';
import { createServer, type Server } from 'node:net';

/** Above the kubelet's ports; below the peer ID in test/fixtures, node ports and ephemeral ports. */
const RANGE = { start: 10_500, end: 25_950 };
/** A server and `npm start` derive ports by adding 50 and 100, so a block has three rows of 50. */
const ROW_PORTS = 50;
const BLOCK_PORTS = 3 * ROW_PORTS;
const LOCK_OFFSET = BLOCK_PORTS - 1;
const BLOCKS = (RANGE.end - RANGE.start) / BLOCK_PORTS;

/** A block of 149 consecutive ports. They stay leased whether or not a server listens on them. */
export type PortLease = Disposable & {
  /** A multiple of 50. */
  readonly first: number;
  /** Returns `first + offset`. Throws if that port is outside the block. */
  readonly at: (offset: number) => number;
};

const locks = new Set<Server>();
/** The ports that `leasePort` has leased and not yet returned. */
const spare: number[] = [];

/**
 * Leases a block in which no process listens, or throws if there is none. The lease ends when it is
 * disposed, or with the test file or the process.
 *
 * @param firstTried The `first` of the block at which the search starts. It is random by default,
 *   so that late calls to a stopped server rarely reach its successor.
 */
export function leasePorts(firstTried = RANGE.start + randomInt(BLOCKS) * BLOCK_PORTS): PortLease {
  let first = firstTried;
  for (let tried = 0; tried < BLOCKS; tried++) {
    const lock = tryListen(first + LOCK_OFFSET);
    if (lock !== undefined && portsFrom(first, LOCK_OFFSET).every(isFree)) {
      return leaseOf(first, lock);
    }
    lock?.close();
    first = first + BLOCK_PORTS < RANGE.end ? first + BLOCK_PORTS : RANGE.start;
  }
  throw new Error(
    `no block of ports from ${RANGE.start} to ${RANGE.end} is free; ` +
      'dispose the leases that a loop takes, or run fewer tests at a time',
  );
}

/** Leases one port, and those 50 and 100 above it, until the test file or the process ends. */
export function leasePort(): number {
  const port = spare.shift();
  if (port !== undefined) return port;
  spare.push(...portsFrom(leasePorts().first, ROW_PORTS - 1));
  return leasePort();
}

function leaseOf(first: number, lock: Server): PortLease {
  locks.add(lock);
  return {
    first,
    at: (offset) => {
      if (offset >= 0 && offset < LOCK_OFFSET) return first + offset;
      throw new RangeError(`a lease has no offset ${offset}; use 0 to ${LOCK_OFFSET - 1}`);
    },
    [Symbol.dispose]: () => {
      if (locks.delete(lock)) lock.close();
    },
  };
}

function portsFrom(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, offset) => first + offset);
}

function isFree(port: number): boolean {
  const probe = tryListen(port);
  probe?.close();
  return probe !== undefined;
}

/** Without a host, Node binds synchronously, and Linux reports a listener on any address. */
function tryListen(port: number): Server | undefined {
  const server = createServer((socket) => socket.destroy());
  server.on('error', () => undefined).listen({ port, exclusive: true });
  return server.listening ? server.unref() : undefined;
}

/** Ends all leases. test/support/after-each-file.ts calls this. */
export function releasePorts(): void {
  for (const lock of locks) lock.close();
  locks.clear();
  spare.length = 0;
}
