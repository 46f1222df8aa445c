import process from 'node:process';

const MIB = 1 << 20;

/** The high-water mark of a socket. Node.js buffers this much before `CallerMemory` sees it. */
export const SOCKET_BUFFER_BYTES = 4_096;

/** The measured memory of a connection's own buffers and state, which `CallerMemory` omits. */
export const CONNECTION_BYTES = { http2: 96 * 1_024, tls: 128 * 1_024, tcp: 32 * 1_024 } as const;
/** The connections of one port get a share of the memory that the runtime leaves. */
const CONNECTIONS_MEMORY = { runtimeBytes: 128 * MIB, share: 1 / 4, bytesMin: 16 * MIB };

/** The limit on a port's connections, and what an administrator must raise to allow more. */
export type ConnectionLimit = {
  readonly connectionsMax: number;
  readonly connectionsSetting: string;
};

/** Lowers a configured limit to what the memory limit in bytes, or 0 for none, permits. */
export function withinMemory(
  configured: ConnectionLimit,
  connectionBytes: number,
  memoryLimitBytes = process.constrainedMemory(),
): ConnectionLimit {
  const { runtimeBytes, share, bytesMin } = CONNECTIONS_MEMORY;
  const bytes = Math.max(((memoryLimitBytes || Infinity) - runtimeBytes) * share, bytesMin);
  const connectionsMax = Math.floor(bytes / connectionBytes);
  if (connectionsMax >= configured.connectionsMax) return configured;
  return { connectionsMax, connectionsSetting: 'the memory limit' };
}
