import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { pauseFor } from '../../server/cli/terminal.ts';
import { AtomicServiceService } from '../../proto/gen/atomic/v1/atomic.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import { chooseTarget, namesOf } from './process-faults.ts';
import type { FaultContext } from './fault-context.ts';

const FLOOD_CONNECTIONS = 1_000;
const FLOOD_TIMEOUT_MS = 1_000;
const UNREAD_CALLS = 200;
/** An empty gRPC message, which is a read of register 0. */
const EMPTY_MESSAGE = Buffer.alloc(5);

/** Sends a burst of requests. Their history is checked like any other. */
export function storm(
  context: FaultContext,
  _random: SimulationRandom,
  forMs: number,
): Promise<void> {
  context.journal(`request storm for ${forMs.toFixed(0)} ms`);
  context.tally.add('request storms');
  context.storm(forMs);
  return Promise.resolve();
}

/** Opens a thousand connections to one server and resets each immediately. */
export async function connectionFlood(
  context: FaultContext,
  random: SimulationRandom,
): Promise<void> {
  const server = chooseTarget(context, random, context.cluster.servers);
  if (server === undefined) return;
  const port = random.pick([server.port, server.httpPort]) ?? server.port;
  context.journal(`connection flood on port ${String(port)} of ${namesOf([server])}`);
  const host = context.cluster.hostOf(server);
  await Promise.all(Array.from({ length: FLOOD_CONNECTIONS }, () => connectAndReset(host, port)));
  context.tally.add('connection floods');
}

function connectAndReset(host: string, port: number): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: FLOOD_TIMEOUT_MS });
    const reset = (): void => {
      socket.resetAndDestroy();
    };
    // A stopped server causes an error, and a partitioned one causes a timeout.
    socket.on('connect', reset).on('timeout', reset).on('error', reset);
    socket.once('close', () => {
      resolve();
    });
  });
}

/**
 * Sends many requests with a flow-control window of zero, so the server cannot send its responses.
 */
export async function slowReader(
  context: FaultContext,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const server = chooseTarget(context, random, context.cluster.servers);
  if (server === undefined) return;
  context.journal(`a client does not read the responses of ${namesOf([server])}`);
  const url = `http://${context.cluster.hostOf(server)}:${String(server.port)}`;
  const session = connectHttp2(url, { settings: { initialWindowSize: 0 } });
  const ignore = (): void => undefined;
  // The server may be down, or may stop during the fault.
  session.on('error', ignore);
  for (let call = 0; call < UNREAD_CALLS; call++) {
    const headers = { 'content-type': 'application/grpc', te: 'trailers' };
    const path = AtomicServiceService.get.path;
    session
      .request({ ':method': 'POST', ':path': path, ...headers })
      .on('error', ignore)
      .end(EMPTY_MESSAGE);
  }
  context.tally.add('clients that do not read');
  await pauseFor(forMs, context.stop);
  session.destroy();
}
