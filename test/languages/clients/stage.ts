import { credentials } from '@grpc/grpc-js';
import { connect, type AtomicClient } from '../../../client/index.ts';
import { AtomicServiceClient } from '../../../proto/gen/atomic/v1/atomic.ts';
import { DEFAULT_SERVICE_LIMITS } from '../../../server/atomic/service/admission/admission.ts';
import { called } from '../../support/counters/atomic-grpc.ts';
import { leasePort } from '../../support/network/port-lease.ts';
import { TcpProxy } from '../../support/network/tcp-proxy.ts';
import {
  ClusterProcess,
  type ClusterProcessOptions,
  type ServerProcess,
} from '../../support/processes/cluster-process.ts';
import {
  goClientDriver,
  pythonClientInterpreter,
  pythonDriver,
  type Command,
} from '../programs.ts';
import { Driver, PATIENT_MS } from './driver.ts';

const REGISTRATIONS_AT_ONCE = 64;

/** Builds the driver of each client, and returns its command. */
export const DRIVER_COMMANDS: Readonly<Record<string, () => Promise<Command>>> = {
  node: () => Promise.resolve([process.execPath, 'test/languages/clients/node/main.ts']),
  go: async () => [await goClientDriver()],
  blocking: async () => pythonDriver(await pythonClientInterpreter(), 'blocking'),
  asyncio: async () => pythonDriver(await pythonClientInterpreter(), 'asyncio'),
};

/** Owns the servers and the clients of one scenario. */
export class Stage implements AsyncDisposable {
  /** All clients, or those in TEST_CLIENTS, such as `go,asyncio`. */
  readonly clients = process.env['TEST_CLIENTS']?.split(',') ?? Object.keys(DRIVER_COMMANDS);
  readonly #resources = new AsyncDisposableStack();

  use<Resource extends Disposable | AsyncDisposable>(resource: Resource): Resource {
    return this.#resources.use(resource);
  }

  /** Returns a group that has not started. */
  group(options: ClusterProcessOptions): ClusterProcess {
    return this.#resources.adopt(new ClusterProcess(options), (group) => group.stop());
  }

  /** Starts one member that advertises a proxy's address, so that no driver can bypass the proxy. */
  async behindProxy(): Promise<{ group: ClusterProcess; proxy: TcpProxy; url: string }> {
    const port = leasePort();
    const address = `127.0.0.1:${port}`;
    const group = this.group({ size: 1, flags: [`--peer=${address}`, `--conf=${address}`] });
    const proxy = this.use(await TcpProxy.listen(port, () => group.ports.first));
    await group.start();
    return { group, proxy, url: `atomicraft://${address}` };
  }

  /** Starts a driver of each client. With an empty URL, they read ATOMIC_URL. */
  drivers(url: string, env: NodeJS.ProcessEnv = {}): Promise<Driver[]> {
    return Promise.all(this.clients.map((name) => this.driver(name, url, env)));
  }

  async driver(name: string, url: string, env: NodeJS.ProcessEnv = {}): Promise<Driver> {
    const command = await DRIVER_COMMANDS[name]?.();
    if (command === undefined) throw new Error(`TEST_CLIENTS: there is no client ${name}`);
    return this.use(new Driver(name, command, url, env));
  }

  /** Returns a client that uses only these addresses, to see what the drivers have done. */
  observer(servers: string): AtomicClient {
    return this.use(connect({ servers, direct: false, timeoutMs: PATIENT_MS }));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

/** Runs `step` for all drivers at once. A failure names every driver that has failed. */
export async function each<Result>(
  drivers: readonly Driver[],
  step: (driver: Driver) => Promise<Result>,
): Promise<Result[]> {
  const failures: string[] = [];
  const results: Result[] = [];
  await Promise.all(
    drivers.map(async (driver, at) => {
      try {
        results[at] = await step(driver);
      } catch (error) {
        const text = error instanceof Error ? error.stack : String(error);
        failures.push(`${driver.name}: ${text}\n${driver.stderr}`);
      }
    }),
  );
  if (failures.length > 0) throw new Error(failures.join('\n'));
  return results;
}

export async function makeLeader(group: ClusterProcess, server: ServerProcess): Promise<void> {
  await group.until(`server ${server.number} leads`, async () => {
    if ((await group.leader()) === server) return true;
    await group.atomic('admin', 'transfer_leader', `--conf=${group.conf}`, `--peer=${server.peer}`);
    return false;
  });
}

/** Registers so many sessions that the group evicts all earlier ones. */
export async function evictSessions(address: string): Promise<void> {
  const client = new AtomicServiceClient(address, credentials.createInsecure());
  const register = () => called((done) => client.registerSession({}, done));
  try {
    for (
      let count = 0;
      count < DEFAULT_SERVICE_LIMITS.clientSessionsMax;
      count += REGISTRATIONS_AT_ONCE
    ) {
      await Promise.all(Array.from({ length: REGISTRATIONS_AT_ONCE }, register));
    }
  } finally {
    client.close();
  }
}
