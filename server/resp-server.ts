import { UsageError } from './config/command-line.ts';
import type { ServerOptions } from './config/server-options.ts';
import type { GroupServer } from './group-server.ts';
import { systemClock } from './raft/index.ts';
import type { ServerFacts } from './resp/commands/command.ts';
import { Dispatcher } from './resp/dispatcher.ts';
import { RespPort } from './resp/resp-port.ts';

/** Opens the port for Redis clients on a group, or returns undefined if it is disabled. */
export async function openRespPort(
  { respPort, listenAddress, tls }: ServerOptions,
  { node, service, router }: GroupServer,
  { version, acceptsPassword }: Pick<ServerFacts, 'version' | 'acceptsPassword'>,
): Promise<RespPort | undefined> {
  if (respPort === 0) return undefined;
  if (tls !== undefined) throw new UsageError('--resp_port: does not support TLS yet');
  const clock = systemClock;
  const port = new RespPort({
    clock,
    dispatcher: new Dispatcher({ router, clock, hasVersion3: () => service.hasVersion3() }),
    unsent: { bytes: 0 },
    server: {
      version,
      wallTimeMs: Date.now,
      quorumSize: () => Math.floor(node.status().configuration.configuration.voters.size / 2) + 1,
      acceptsPassword,
    },
  });
  await port.listen(listenAddress, respPort);
  return port;
}
