import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { compiledModules, modules } from './paths.mjs';

const FORWARDED = ['SIGINT', 'SIGTERM', 'SIGHUP'];

/**
 * Runs a command with the selected Node first in PATH and resolves with its exit code. Forwards
 * termination signals to the child and waits for it to exit.
 */
export function run(command, node) {
  const { program, args, cwd, cachesCode } = command;
  const path = [dirname(node), join(modules, '.bin'), process.env.PATH ?? ''].join(delimiter);
  const env = { ...process.env, PATH: path };
  if (cachesCode) env.NODE_COMPILE_CACHE ??= compiledModules;
  const child = spawn(program === 'node' ? node : program, args, {
    cwd,
    env,
    stdio: 'inherit',
  });
  forwardSignals(child);
  return new Promise((resolve, reject) => {
    child.once('error', (error) => {
      const cause =
        error.code === 'ENOENT' ? 'it is neither in node_modules/.bin nor on PATH' : error.message;
      reject(new Error(`cannot run "${program}": ${cause}`));
    });
    child.once('exit', (code, signal) => {
      resolve(code ?? 128 + (constants.signals[signal] ?? 0));
    });
  });
}

/** Passes this process's termination signals on to `child`. */
export function forwardSignals(child) {
  for (const signal of FORWARDED) {
    process.on(signal, () => {
      // A terminal sends Ctrl-C to the whole foreground process group, so the child already has it.
      // The child would treat a second SIGINT as a request to exit immediately.
      if (signal === 'SIGINT' && process.stdin.isTTY) return;
      child.kill(signal);
    });
  }
}
