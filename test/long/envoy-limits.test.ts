// Limits requests as docs/guides/rates.md shows, with Envoy and its rate limit service.
import { expect } from '@jest/globals';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { succeeds } from '../../scripts/local-kubernetes/command.ts';
import { OTHER_PROCESSES, until } from '../../scripts/until.ts';
import { GO } from '../languages/programs.ts';
import { ReaderMachine } from '../support/documents/reader-machine.ts';
import { codeBlock } from '../support/documents/readme-commands.ts';
import { openTerminal } from '../support/documents/tutorial.ts';
import { leasePort } from '../support/network/port-lease.ts';
import { requires } from '../support/requires.ts';

const EXAMPLE = 'examples/envoy';

requires(
  'envoy',
  'go',
  'python3',
)('Envoy admits five requests of an address', async () => {
  await using machine = new ReaderMachine();
  await using running = new AsyncDisposableStack();
  const [envoy, application, service] = [leasePort(), leasePort(), leasePort()];
  const ports: Record<string, number> = { 10000: envoy, 3000: application, 8081: service };
  const local = (text: string): string =>
    machine.local(text.replaceAll(/\b(10000|3000|8081)\b/g, (port) => String(ports[port])));
  cpSync(EXAMPLE, join(machine.folder, EXAMPLE), { recursive: true });
  const settings = join(machine.folder, EXAMPLE, 'envoy.yaml');
  writeFileSync(settings, local(readFileSync(settings, 'utf8')));
  await machine.serve('atomic-server --dev --resp-port=6379');

  // Otherwise, only one Envoy can run on a machine.
  const start = local(codeBlock('envoy -c')).replace('envoy -c', 'envoy --disable-hot-restart -c');
  const command = `set -e; cd ${machine.folder}\n${start}wait`;
  const env = { ...GO, GRPC_PORT: String(service), PORT: '0', DEBUG_PORT: '0' };
  const terminal = await openTerminal({ command, output: /starting main dispatch loop/ }, env);
  // Background jobs ignore Ctrl-C.
  running.defer(() => terminal.stop('SIGTERM'));
  const probe = `: </dev/tcp/127.0.0.1/${application} </dev/tcp/127.0.0.1/${service}`;
  await until(() => succeeds('bash', ['-c', probe]), 'the programs listen', OTHER_PROCESSES);

  const requests = codeBlock('for n in 1 2 3');
  expect(`# ${(await machine.run(local(requests))).trim()}`).toBe(requests.split('\n')[1]);
  expect(await machine.run('atomic list --conf=127.0.0.1:8300')).toMatch(/^web_remote_.*\s7\b/);
});
