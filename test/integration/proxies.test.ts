import { describe, expect } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { connect, type AtomicClient } from '../../client/index.ts';
import { runLoad } from '../../client/testing/load.ts';
import { checkHistory } from '../../client/testing/verdict.ts';
import { ClusterProcess, type ServerProcess } from '../support/cluster-process.ts';
import { GrpcProxy, type ProxyName } from '../support/grpc-proxies.ts';
import { requires } from '../support/requires.ts';

const SIZE = 3;
/** A server's own port is this far above the port in its peer ID, which belongs to the proxy. */
const BACKEND_OFFSET = 50;
const COUNTERS = 5_000;
/** An exchange takes at least 16 bytes in the log, so this replicates more than 1.5 MiB. */
const ROUNDS = 20;
const TIMEOUT_MS = 60_000;
const HANG_GUARD_MS = 300_000;

const PROXIES: readonly { readonly name: ProxyName; readonly firstPort: number }[] = [
  { name: 'nginx', firstPort: 27_300 },
  { name: 'haproxy', firstPort: 27_310 },
];

async function termOf(cluster: ClusterProcess, server: ServerProcess): Promise<number> {
  let term: string | undefined;
  await cluster.until('the server reports its term', async () => {
    const text = await (await cluster.http(server, '/raft_stat'))?.text();
    term = /^term: (\d+)/m.exec(text ?? '')?.[1];
    return term !== undefined;
  });
  return Number(term);
}

/** Sets every counter to `round`, and checks that it held the value of the round before. */
async function writeRound(client: AtomicClient, round: number): Promise<void> {
  const writes = Array.from({ length: COUNTERS }, (_, id) =>
    client.exchange(BigInt(id), BigInt(round)),
  );
  expect(new Set(await Promise.all(writes))).toEqual(new Set([BigInt(round - 1)]));
}

describe.each(PROXIES)('three servers that reach each other only through $name', (proxied) => {
  const { name, firstPort } = proxied;

  requires(name)(
    'keep their leader when streams are cut, and stay linearizable when it is killed',
    async () => {
      const backendPort = (number: number): number => firstPort + BACKEND_OFFSET + number;
      const routes = Array.from({ length: SIZE }, (_, number) => ({
        port: firstPort + number,
        backendPort: backendPort(number),
      }));
      await using proxy = await GrpcProxy.start(name, routes);
      await using running = new AsyncDisposableStack();
      const cluster = new ClusterProcess({
        size: SIZE,
        firstPort,
        electionTimeoutMs: 2_000,
        flagsOf: (number) => [`--port=${backendPort(number)}`],
      });
      running.defer(() => cluster.stop());
      await cluster.start();
      await using client = connect({
        servers: cluster.conf,
        timeoutMs: TIMEOUT_MS,
        exactlyOnce: true,
      });
      await writeRound(client, 1);
      const leader = await cluster.leader();
      const term = await termOf(cluster, leader);

      // nginx cuts each stream after 1 MiB; the reload of HAProxy cuts all of them.
      for (let round = 2; round <= ROUNDS; round++) {
        await writeRound(client, round);
        if (round === ROUNDS / 2) await proxy.reload();
      }
      expect(readFileSync(leader.log, 'utf8')).toContain('a peer stream was cut');
      for (const server of cluster.servers) expect(await termOf(cluster, server)).toBe(term);

      const stop = new AbortController();
      running.defer(() => {
        stop.abort();
      });
      const load = runLoad(client, {
        inFlight: 4,
        keys: 2,
        firstId: BigInt(COUNTERS),
        mix: { get: 1, exchange: 1, cas: 2 },
        paceMs: 2,
        warmUpMs: 0,
        durationMs: Infinity,
        record: true,
        stop: stop.signal,
      });
      for (let round = 1; round <= 3; round++) await writeRound(client, ROUNDS + round);
      await cluster.kill(leader);
      for (let round = 4; round <= 6; round++) await writeRound(client, ROUNDS + round);
      stop.abort();
      const { report, history } = await load;
      expect(report.operations).toBeGreaterThan(0);
      expect(history && checkHistory(history)).toMatchObject({ ok: true, registers: 2 });
      expect(await termOf(cluster, await cluster.leader())).toBeGreaterThan(term);
    },
    HANG_GUARD_MS,
  );
});
