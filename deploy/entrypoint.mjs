// Entry point of the image. The first argument selects the program to run.
import { fileURLToPath } from 'node:url';
import { relaunchWith } from '../common/process/launch.ts';

const PROGRAMS = {
  server: '../dist/atomic-server/main.cjs',
  client: '../dist/atomic/main.js',
  operator: '../dist/atomic-operator/main.js',
};

const HELP = `Atomicraft: replicated atomic counters over gRPC and the Redis protocol.

Usage: docker run IMAGE PROGRAM [FLAG...]

Programs:
  server     A member of a Raft group (atomic-server). Its data is in /data.
  client     The command line (atomic).
  operator   The Kubernetes operator (atomic-operator).

PROGRAM --help lists the flags of a program.

Start one server for development, without TLS or users, and count:
  docker run -d --name counters -v counters:/data \\
    -p 127.0.0.1:8300:8300 -p 127.0.0.1:8400:8400 -p 127.0.0.1:6379:6379 IMAGE server --dev
  docker exec counters atomic add page-views

Where you cannot give a command, as in a CI service, ATOMIC_DEV=true selects "server --dev".
`;

/** Returns the container's command or, if it has none, the command that ATOMIC_DEV selects. */
function chosenCommand(given) {
  if (!['true', '1'].includes(process.env.ATOMIC_DEV)) return given;
  if (given[0] === 'server' && !given.includes('--dev')) {
    process.stderr.write('atomicraft: ignoring ATOMIC_DEV, because a command is given\n');
  }
  if (given.length > 0) return given;
  // Whoever sets one of these expects a protected server.
  const conflict = Object.keys(process.env).find((name) => /^ATOMIC_(AUTH|TLS)_/.test(name));
  if (conflict === undefined) return ['server', '--dev'];
  process.stderr.write(
    `atomicraft: ATOMIC_DEV runs a server without TLS or users; unset ATOMIC_DEV or ${conflict}\n`,
  );
  return process.exit(64);
}

async function run(name, args) {
  // Selects the server's defaults for a container; see server/config/server-options.ts.
  process.env.ATOMIC_IN_IMAGE = 'true';
  process.argv = [process.argv[0], fileURLToPath(import.meta.resolve(PROGRAMS[name])), ...args];
  // The operator and its Jobs have memory limits too. The server and a copy relaunch themselves.
  if (name === 'operator' || (name === 'client' && args[0] === 'admin')) relaunchWith([]);
  await import(PROGRAMS[name]);
}

const [name = '', ...args] = chosenCommand(process.argv.slice(2));
if (Object.hasOwn(PROGRAMS, name)) {
  await run(name, args);
} else if (['--help', '-h', 'help'].includes(name)) {
  process.stdout.write(HELP);
} else if (['--version', '-V', 'version'].includes(name)) {
  await run('server', ['--version']);
} else {
  const names = Object.keys(PROGRAMS).join(', ');
  process.stderr.write(`atomicraft: the first argument must be one of ${names}\n\n${HELP}`);
  process.exitCode = 64;
}
