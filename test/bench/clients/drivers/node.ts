// Runs the plans of ../cells.ts. Usage: node.ts redis|valkey, or node.ts javascript|command FILE
import { createInterface } from 'node:readline';
import { childrenCpuTimeUs } from '../../systems/process-usage.ts';
import type { Plan, Slot } from '../cells.ts';
import type { Calls } from './calls.ts';
import { commandCalls } from './command-calls.ts';
import { javascriptCalls } from './javascript-calls.ts';
import { redisCalls } from './redis-calls.ts';
import { valkeyCalls } from './valkey-calls.ts';

const KEY_STRIDE = 7_919;

const KINDS: Readonly<Record<string, (file: string) => Calls | Promise<Calls>>> = {
  javascript: javascriptCalls,
  command: commandCalls,
  redis: redisCalls,
  valkey: valkeyCalls,
};

const [client = '', file = ''] = process.argv.slice(2);
const callsOf = await KINDS[client]?.(file);

function cpuTimeUs(): number {
  if (client === 'command') return childrenCpuTimeUs(process.pid);
  const { user, system } = process.cpuUsage();
  return user + system;
}

async function runSlot(plan: Plan): Promise<Slot> {
  const { feature, callers, keys, firstKey, durationMs } = plan;
  const call = callsOf?.(plan)[feature];
  if (call === undefined) throw new Error(`${client} lacks the feature ${feature}`);
  let calls = 0;
  const [cpuBeforeUs, start] = [cpuTimeUs(), performance.now()];
  const runCaller = async (caller: number): Promise<void> => {
    let at = firstKey + caller;
    do {
      if (!(await call((at * KEY_STRIDE) % keys, caller)))
        throw new Error(`${feature}: wrong result`);
      calls++;
      at += callers;
    } while (performance.now() < start + durationMs);
  };
  await Promise.all(Array.from({ length: callers }, (_, caller) => runCaller(caller)));
  const seconds = (performance.now() - start) / 1_000;
  return { calls, seconds, cpuSeconds: (cpuTimeUs() - cpuBeforeUs) / 1_000_000 };
}

for await (const line of createInterface({ input: process.stdin })) {
  process.stdout.write(`${JSON.stringify(await runSlot(JSON.parse(line) as Plan))}\n`);
}
// The connections would keep this process alive.
process.exit();
