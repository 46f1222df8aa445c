// Runs in the virtual machine, so it imports nothing of the project: node fill-server.ts LIMIT_BYTES
//
// Starts the image's server as a container runtime does, fills it, and saves and backs it up while
// its keys are overwritten. Prints the results as JSON, on a line that starts with RESULT.
import { execFile, spawn } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { promisify } from 'node:util';

const CGROUPS = '/sys/fs/cgroup';
const ENTRY_POINT = ['node', '/app/deploy/entrypoint.mjs'];
/** An emulated processor must complete this many commands within their deadline. */
const PIPELINE = 50;
const [limit = ''] = process.argv.slice(2);

/** Returns the arguments of `sh` that run the image in a new cgroup, which it sees as the root. */
function container(name: string, ...args: readonly string[]): string[] {
  mkdirSync(`${CGROUPS}/${name}`);
  writeFileSync(`${CGROUPS}/${name}/memory.max`, limit);
  const remount = `umount ${CGROUPS} && mount -t cgroup2 -o ro none ${CGROUPS} && exec "$@"`;
  const enter = `echo $$ >${CGROUPS}/${name}/cgroup.procs && exec unshare --cgroup --mount "$@"`;
  return ['-c', enter, '-', 'sh', '-c', remount, '-', ...ENTRY_POINT, ...args];
}

async function admin(name: string, ...args: readonly string[]): Promise<string> {
  const flags = ['--url=atomicraft://127.0.0.1:8300', '--timeout-ms=600000'];
  const command = container(name, 'client', 'admin', name, ...flags, ...args);
  return (await promisify(execFile)('sh', command)).stdout;
}

async function get(path: string): Promise<Response | undefined> {
  return fetch(`http://127.0.0.1:8400${path}`).catch(() => undefined);
}

writeFileSync(`${CGROUPS}/cgroup.subtree_control`, '+memory');
const server = spawn('sh', container('server', 'server', '--dev'), { stdio: 'inherit' });
server.once('exit', (code, signal) => {
  throw new Error(`the server has ended with ${String(signal ?? code)}`);
});
while ((await get('/readyz'))?.ok !== true) await setTimeout(1_000);

const socket = connect(6379, '127.0.0.1');
const replies = createInterface(socket)[Symbol.asyncIterator]();

/** Sets the next keys to texts of 1,000 bytes, and returns the replies. */
async function setKeys(first: number, letter: string): Promise<string[]> {
  const keys = Array.from({ length: PIPELINE }, (_, at) => `key:${first + at}`);
  socket.write(keys.map((key) => `SET ${key} ${letter.repeat(1_000)}\r\n`).join(''));
  const lines: string[] = [];
  while (lines.length < PIPELINE) lines.push(String((await replies.next()).value));
  return lines;
}

let keys = 0;
let refusal: string | undefined;
while (refusal === undefined) {
  const errors = (await setKeys(keys, 'a')).filter((line) => line !== '+OK');
  refusal = errors.find((line) => line.startsWith('-OOM'));
  if (errors.length === 0) keys += PIPELINE;
}

const backedUp = new AbortController();

/** Writes the keys in turn until the backup is complete. */
async function overwrite(): Promise<{ sent: number; written: number }> {
  const writes = { sent: 0, written: 0 };
  for (; !backedUp.signal.aborted; writes.sent += PIPELINE) {
    const lines = await setKeys(writes.sent % keys, 'b');
    writes.written += lines.filter((line) => line === '+OK').length;
  }
  return writes;
}

async function saveAndBackUp(): Promise<string> {
  await admin('snapshot', '--peer=127.0.0.1:8300');
  const output = await admin('backup', '--to=/backup');
  backedUp.abort();
  return output;
}

const [backup, writes] = await Promise.all([saveAndBackUp(), overwrite()]);
const metrics = (await (await get('/metrics'))?.text()) ?? '';
const metric = (name: string): number =>
  Number(new RegExp(`^atomic_${name}\\S* (.*)`, 'm').exec(metrics)?.[1]);
const result = {
  refusal,
  backup,
  ...writes,
  budgetBytes: metric('memory_budget_bytes'),
  usedBytes: metric('memory_used_bytes'),
  events: readFileSync(`${CGROUPS}/server/memory.events`, 'utf8'),
};
console.log(`RESULT ${JSON.stringify(result)}`);
socket.destroy();
server.removeAllListeners('exit').kill();
