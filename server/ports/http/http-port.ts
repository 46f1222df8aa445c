import { monitoringConnectionsMax } from '../resources/descriptors.ts';
import type { CallerMemory } from '../resources/caller-memory.ts';
import { MonitoringHttpServer, type HttpRoutes } from './http-server.ts';
import type { Logger } from '../../raft/index.ts';

/**
 * Opens the HTTP port unless it is disabled.
 *
 * @throws ListenError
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
  await http.listen(httpPort, httpAddress);
  return http;
}
