import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { succeeds } from '../cluster/environment/command.ts';

/** Network, mounts and process ids that nobody else sees; gone, with all in them, when it ends. */
const UNSHARE = [
  'unshare',
  '--net',
  '--mount',
  '--propagation=private',
  '--pid',
  '--mount-proc',
  '--fork',
  '--kill-child',
];
/** Whether networks can be made, cut and slowed down in there, and disks made and frozen. */
const PROBE = [
  'ip link add probe0 type veth peer name probe1',
  'iptables -w -S',
  'tc qdisc show dev probe0',
  ...['nsenter', 'iptables-restore', 'mkfs.ext4', 'fsfreeze'].map((name) => `command -v ${name}`),
].join(' && ');

/** Whether this user may have a private machine here. */
export function hasPrivateMachine(): Promise<boolean> {
  const [program = '', ...args] = UNSHARE;
  return succeeds(program, [...args, 'sh', '-c', PROBE]);
}

/**
 * Runs a program of ours to its end and resolves with its exit code: on a private machine, or here.
 * It is asked to stop by a message when `stop` fires, and when this process is gone.
 */
export async function runStoppable(
  args: readonly string[],
  { isPrivate, stop }: { readonly isPrivate: boolean; readonly stop: AbortSignal },
): Promise<number> {
  const [program = '', ...rest] = [...(isPrivate ? UNSHARE : []), process.execPath, ...args];
  const child = spawn(program, rest, { stdio: ['inherit', 'inherit', 'inherit', 'ipc'] });
  const ask = (): void => {
    if (child.connected) child.send('stop');
  };
  stop.addEventListener('abort', ask);
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

/** Fires when `runStoppable` wants this process to stop. */
export function stopAsked(): AbortSignal {
  const stop = new AbortController();
  const abort = (): void => {
    stop.abort();
  };
  process.once('message', abort);
  process.once('disconnect', abort);
  // Being asked is nothing to wait for at the end.
  process.channel?.unref();
  // Ctrl-C reaches the whole group of processes: whoever started this one passes it on.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, abort);
  return stop.signal;
}
