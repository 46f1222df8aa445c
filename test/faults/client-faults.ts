import { connect as connectHttp2 } from 'node:http2';
import { connect } from 'node:net';
import { pauseFor } from '../../client/cli/terminal.ts';
import { AtomicServiceService } from '../../proto/gen/atomic/v1/atomic.ts';
import type { SimulationRandom } from '../simulation/random.ts';
import { chooseVictim, namesOf } from './process-faults.ts';
import type { Scene } from './scene.ts';

const CROWD = 1_000;
const CROWD_TIMEOUT_MS = 1_000;
const UNREAD_CALLS = 200;
/** The frame of a gRPC message without content: a read of the register 0. */
const EMPTY_MESSAGE = Buffer.alloc(5);

/** Far more requests than usual, for a moment; they are judged as all others. */
export function storm(scene: Scene, _random: SimulationRandom, forMs: number): Promise<void> {
  scene.journal(`request storm for ${forMs.toFixed(0)} ms`);
  scene.tally.add('request storms');
  scene.storm(forMs);
  return Promise.resolve();
}

/** A thousand strangers connect to one server and reset the connection at once. */
export async function resettingCrowd(scene: Scene, random: SimulationRandom): Promise<void> {
  const server = chooseVictim(scene, random, scene.cluster.servers);
  if (server === undefined) return;
  const port = random.pick([server.port, server.httpPort]) ?? server.port;
  scene.journal(`a crowd connects to port ${String(port)} of ${namesOf([server])}`);
  const host = scene.cluster.hostOf(server);
  await Promise.all(Array.from({ length: CROWD }, () => connectAndReset(host, port)));
  scene.tally.add('crowds that connect and reset');
}

function connectAndReset(host: string, port: number): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: CROWD_TIMEOUT_MS });
    const reset = (): void => {
      socket.resetAndDestroy();
    };
    // A server that is down refuses, one that is cut off says nothing.
    socket.on('connect', reset).on('timeout', reset).on('error', reset);
    socket.once('close', () => {
      resolve();
    });
  });
}

/** A client that asks a server for much and has no room for any answer. */
export async function slowReader(
  scene: Scene,
  random: SimulationRandom,
  forMs: number,
): Promise<void> {
  const server = chooseVictim(scene, random, scene.cluster.servers);
  if (server === undefined) return;
  scene.journal(`a client does not read what ${namesOf([server])} answers`);
  const url = `http://${scene.cluster.hostOf(server)}:${String(server.port)}`;
  const session = connectHttp2(url, { settings: { initialWindowSize: 0 } });
  const ignore = (): void => undefined;
  // The server may well be down, or end.
  session.on('error', ignore);
  for (let call = 0; call < UNREAD_CALLS; call++) {
    const headers = { 'content-type': 'application/grpc', te: 'trailers' };
    const path = AtomicServiceService.get.path;
    session
      .request({ ':method': 'POST', ':path': path, ...headers })
      .on('error', ignore)
      .end(EMPTY_MESSAGE);
  }
  scene.tally.add('clients that do not read');
  await pauseFor(forMs, scene.stop);
  session.destroy();
}
