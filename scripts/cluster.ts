// The command `npm run cluster`, which manages the Kubernetes cluster on this machine.
import { spawnSync } from 'node:child_process';
import { Command } from 'commander';
import { wholeNumber } from '../server/cli/commands/arguments.ts';
import { NODES_MAX } from './local-kubernetes/addresses.ts';
import { clientCommand, isolatedEnvironment, type ClientName } from './local-kubernetes/clients.ts';
import { powerOff, powerOn } from './local-kubernetes/node-power.ts';
import { requireRootOnLinux } from './local-kubernetes/requirements.ts';
import {
  runningPrograms,
  startTestCluster,
  stopTestCluster,
} from './local-kubernetes/test-cluster.ts';

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

const program = new Command('npm run cluster --').description(
  'Manages a multi-node Kubernetes test cluster on this machine. Each node runs kubelet and containerd in its own network namespace. Requires root.',
);

program
  .command('up')
  .description('Install missing programs and start the cluster.')
  .option('--nodes <n>', 'number of worker nodes', wholeNumber(0, NODES_MAX), 3)
  .action(async ({ nodes }: { readonly nodes: number }) => {
    const start = performance.now();
    await startTestCluster(nodes, print);
    const seconds = ((performance.now() - start) / 1_000).toFixed(1);
    print(
      `${String(nodes)} nodes are ready after ${seconds} s; try: npm run -s cluster:kubectl -- get nodes`,
    );
  });

program
  .command('down')
  .description('Stop the cluster and delete its disks.')
  .action(async () => {
    await stopTestCluster();
  });

program
  .command('off')
  .description('Simulate a power failure: kill all processes of the nodes and keep their disks.')
  .argument('<nodes...>')
  .action(async (nodes: readonly string[]) => {
    requireRunningCluster();
    await Promise.all(nodes.map(powerOff));
    print(`${nodes.join(', ')} off`);
  });

program
  .command('on')
  .description('Restart nodes.')
  .argument('<nodes...>')
  .action(async (nodes: readonly string[]) => {
    requireRunningCluster();
    await Promise.all(nodes.map(powerOn));
    print(`${nodes.join(', ')} ready`);
  });

for (const name of ['kubectl', 'helm'] as const) {
  program
    .command(name)
    .description(`Run ${name} as the cluster administrator.`)
    .allowUnknownOption()
    .helpOption(false)
    .argument('[arguments...]')
    .action(() => {
      // Pass the raw arguments, because the parser removes the `--` that kubectl exec needs.
      runAsAdministrator(name, process.argv.slice(process.argv.indexOf(name) + 1));
    });
}

function requireRunningCluster(): void {
  if (runningPrograms() !== undefined) return;
  throw new Error('no local cluster is running; start one with: npm run deploy -- --local');
}

function runAsAdministrator(name: ClientName, args: readonly string[]): void {
  requireRunningCluster();
  const [command = '', ...rest] = clientCommand(name, args);
  const env = { ...process.env, ...isolatedEnvironment() };
  process.exitCode = spawnSync(command, rest, { stdio: 'inherit', env }).status ?? 1;
}

program.hook('preAction', requireRootOnLinux);
await program.parseAsync().catch((error: unknown) => {
  process.stderr.write(`cluster: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
});
