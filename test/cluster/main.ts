import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { Command } from 'commander';
import { wholeNumber } from '../../client/cli/commands/arguments.ts';
import { CONTROL_PLANE_NAMESPACE } from '../../scripts/local-kubernetes/addresses.ts';
import {
  runningPrograms,
  startTestCluster,
  stopTestCluster,
} from '../../scripts/local-kubernetes/test-cluster.ts';
import { inNamespace } from '../../scripts/local-kubernetes/network.ts';
import { ADMIN_KUBECONFIG } from '../../scripts/local-kubernetes/paths.ts';
import { crashNode, restartNode } from './support/nodes.ts';

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

const program = new Command('npm run cluster --').description(
  'Manages a multi-node Kubernetes test cluster on this machine. Each node runs kubelet and containerd in its own network namespace. Requires root.',
);

program
  .command('up')
  .description('Install missing programs and start the cluster.')
  .option('--nodes <n>', 'number of worker nodes', wholeNumber(0, 9), 3)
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
    await Promise.all(nodes.map(crashNode));
    print(`${nodes.join(', ')} off`);
  });

program
  .command('on')
  .description('Restart nodes.')
  .argument('<nodes...>')
  .action(async (nodes: readonly string[]) => {
    await Promise.all(nodes.map(restartNode));
    print(`${nodes.join(', ')} ready`);
  });

for (const name of ['kubectl', 'helm']) {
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

/**
 * Returns the folder with the cluster's programs.
 * @throws Error if no cluster is running.
 */
function requireRunningCluster(): string {
  const programs = runningPrograms();
  if (programs !== undefined) return programs;
  throw new Error('no test cluster is running; start one with: npm run cluster:up');
}

function runAsAdministrator(name: string, args: readonly string[]): void {
  const inside = inNamespace(CONTROL_PLANE_NAMESPACE, [
    join(requireRunningCluster(), name),
    ...args,
  ]);
  const [command = '', ...rest] = inside;
  const env = { ...process.env, KUBECONFIG: ADMIN_KUBECONFIG };
  process.exitCode = spawnSync(command, rest, { stdio: 'inherit', env }).status ?? 1;
}

await program.parseAsync().catch((error: unknown) => {
  process.stderr.write(`cluster: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
});
