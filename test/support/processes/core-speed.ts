// Prints the processor time of one HTTP/2 call, in microseconds, as a measure of this machine's speed.
// Like a server's work, a call mixes JavaScript, native code and system calls.
import { once } from 'node:events';
import { connect, createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';

const CALLERS = 4;
const CALLS_PER_ROUND = 2_000;
/** The median is taken, so that neither the warm-up nor a disturbed round counts. */
const ROUNDS = 9;

const server = createServer((request, response) => request.pipe(response));
await once(server.listen(0, '127.0.0.1'), 'listening');
const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);

async function callInTurn(calls: number): Promise<void> {
  for (let call = 0; call < calls; call++) {
    await once(session.request({ ':method': 'POST' }).end('ping').resume(), 'close');
  }
}

const costsUs: number[] = [];
for (let round = 0; round < ROUNDS; round++) {
  const before = process.threadCpuUsage();
  await Promise.all(Array.from({ length: CALLERS }, () => callInTurn(CALLS_PER_ROUND / CALLERS)));
  const { user, system } = process.threadCpuUsage(before);
  costsUs.push((user + system) / CALLS_PER_ROUND);
}
session.close();
server.close();
process.stdout.write(`${costsUs.toSorted((a, b) => a - b)[ROUNDS >> 1]}\n`);
