// Builds the image and installs the operator, in an existing Kubernetes cluster or in one that it
// starts on this machine.
import { CommanderError } from 'commander';
import { deployToExistingCluster } from './deploy/existing-cluster.ts';
import { parseDeployFlags } from './deploy/flags.ts';
import { messageOf } from './deploy/terminal.ts';

const EXIT_USAGE = 64;
const EXIT_INTERRUPTED = 130;

// Repeated signals are ignored: npm and the terminal may each deliver the same Ctrl-C.
const interruption = new AbortController();
for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) {
  process.on(name, () => {
    interruption.abort();
  });
}
// A closed terminal or pipe must not prevent the cleanup.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);

try {
  const flags = parseDeployFlags(process.argv.slice(2));
  if (flags.local) {
    // Loaded on demand, because its bundler and certificate libraries are slow to load.
    const { deployLocally } = await import('./deploy/local.ts');
    await deployLocally(flags, interruption.signal);
  } else {
    await deployToExistingCluster(flags, interruption.signal);
  }
} catch (error) {
  if (error instanceof CommanderError) {
    // Commander has printed the help or the error.
    process.exitCode = error.exitCode === 0 ? 0 : EXIT_USAGE;
  } else if (interruption.signal.aborted) {
    console.error('deploy: interrupted; it is safe to run the command again');
    process.exitCode = EXIT_INTERRUPTED;
  } else {
    console.error(`deploy: ${messageOf(error)}`);
    process.exitCode = 1;
  }
}
