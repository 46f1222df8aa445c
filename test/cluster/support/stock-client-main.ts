// Adds 1 to a counter with a stock gRPC client, without retries or request ids, until a file exists.
// It runs on a node; see stock-client.ts. Arguments: ADDRESS NAME CONNECTIONS STOP_FILE.
import { credentials } from '@grpc/grpc-js';
import { existsSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { AddRequest, AtomicServiceClient } from '../../../proto/gen/atomic/v1/atomic.ts';

const TIMEOUT_MS = 60_000;
const PACE_MS = 20;

const [address = '', name = '', connections = '', stopFile = ''] = process.argv.slice(2);
const request = { ...AddRequest.decode(new Uint8Array(0)), name };
const errors: string[] = [];
let calls = 0;

async function addOnOwnConnection(): Promise<void> {
  const client = new AtomicServiceClient(address, credentials.createInsecure(), {
    'grpc.enable_retries': 0,
    'grpc.use_local_subchannel_pool': 1,
  });
  // The rules of a Service reach the nodes some time after its pods are ready.
  await new Promise((resolve) => {
    client.waitForReady(Date.now() + TIMEOUT_MS, resolve);
  });
  do {
    calls++;
    const error = await new Promise<Error | null>((resolve) => client.add(request, resolve));
    if (error !== null) errors.push(error.message);
    await pause(PACE_MS);
  } while (!existsSync(stopFile));
  client.close();
}

await Promise.all(Array.from({ length: Number(connections) }, addOnOwnConnection));
process.stdout.write(JSON.stringify({ calls, errors: [...new Set(errors)] }));
