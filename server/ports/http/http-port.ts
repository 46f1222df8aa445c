import { joinHostPort } from '../../../proto/model/host-port.ts';
import { monitoringConnectionsMax } from '../resources/descriptors.ts';
import type { CallerMemory } from '../resources/caller-memory.ts';
import { MonitoringHttpServer, type HttpRoutes } from './http-server.ts';
import { RaftError, type Logger } from '../../raft/index.ts';
import { messageOf } from '../../../proto/model/error.ts';

/**
 * Opens the HTTP port unless it is disabled.
 *
 * @throws RaftError EBUSY if the server cannot listen on it.
 */
export async function openHttpPort(
  { httpPort, httpAddress }: { readonly httpPort: number; readonly httpAddress: string },
  routes: HttpRoutes,
  deps: { readonly logger: Logger; readonly memory: CallerMemory },
): Promise<MonitoringHttpServer | undefined> {
  if (httpPort === 0) return undefined;
  const http = new MonitoringHttpServer(routes, {
    ...deps,
    connectionsMax: monitoringConnectionsMax(),
  });
  try {
    await http.listen(httpPort, httpAddress);
  } catch (cause) {
    const reason = messageOf(cause);
    const where = joinHostPort(httpAddress, httpPort);
    const advice = 'choose another port with --http_port, or 0 for none';
    throw new RaftError('EBUSY', `cannot listen at ${where}: ${reason}; ${advice}`, { cause });
  }
  return http;
}
