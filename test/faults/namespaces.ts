import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { succeeds } from '../../scripts/local-kubernetes/command.ts';

/**
 * Creates private network, mount and PID namespaces, which are removed with their contents on exit.
 */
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
/** Shell command that checks for the tools and privileges that network and disk faults need. */
const PROBE = [
  'ip link add probe0 type veth peer name probe1',
  'iptables -w -S',
  'tc qdisc show dev probe0',
  ...['nsenter', 'iptables-restore', 'mkfs.ext4', 'fsfreeze'].map((name) => `command -v ${name}`),
].join(' && ');

/** Returns whether the current user can inject faults in private namespaces. */
export function canUseNamespaces(): Promise<boolean> {
  const [program = '', ...args] = UNSHARE;
  return succeeds(program, [...args, 'sh', '-c', PROBE]);
}

/**
 * Runs a Node program, in private namespaces if `isPrivate`, and resolves with its exit code. The
 * program is told to stop over IPC when `stop` aborts or this process exits.
 */
export async function runStoppable(
  args: readonly string[],
  { isPrivate, stop }: { readonly isPrivate: boolean; readonly stop: AbortSignal },
): Promise<number> {
  const [program = '', ...rest] = [...(isPrivate ? UNSHARE : []), process.execPath, ...args];
  const child = spawn(program, rest, { stdio: ['inherit', 'inherit', 'inherit', 'ipc'] });
  const requestStop = (): void => {
    if (child.connected) child.send('stop');
  };
  stop.addEventListener('abort', requestStop);
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

/** Returns a signal that aborts when the parent's `runStoppable` requests a stop. */
export function stopSignal(): AbortSignal {
  const stop = new AbortController();
  const abort = (): void => {
    stop.abort();
  };
  process.once('message', abort);
  process.once('disconnect', abort);
  // The IPC channel must not keep the process alive.
  process.channel?.unref();
  // Ctrl-C is sent to the whole process group, so handle it here too and stop cleanly.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, abort);
  return stop.signal;
}
