import { spawn, type ChildProcessByStdio } from 'node:child_process';
import { once } from 'node:events';
import process from 'node:process';
import type { Writable } from 'node:stream';

/**
 * Reads the job's PID, and ends the job if the input closes without a second line. It signals the job's
 * process group. On Linux it also finds the descendants that have left the group, by their parents
 * and by the marker in their environment.
 */
const SCRIPT = `
marker=$1 grace=$2
trap '' HUP INT TERM
read -r job
read -r dismissal && exit
known=$job group=\${job:+-$job}

discover() {
  before=$known
  parents=$(IFS=' '; set -- none $known; IFS='|'; echo "$*")
  for file in $(grep -lsF "$marker" /proc/[0-9]*/environ) \\
    $(grep -lsE "^PPid:.($parents)$" /proc/[0-9]*/status); do
    pid=\${file#/proc/}
    pid=\${pid%/*}
    case " $known " in *" $pid "*) ;; *) known="$known $pid" ;; esac
  done
  [ "$known" != "$before" ]
}

# A stopped process cannot fork, so the search ends.
freeze() {
  for depth in 1 2 3 4 5 6 7 8; do
    kill -s STOP -- $group $known
    discover || break
  done
}

is_running() {
  [ -d /proc/self ] || { kill -s 0 -- $group; return; }
  for pid in $known; do grep -qs '^State:.[^Z]' "/proc/$pid/status" && return; done
  discover
}

sleep "$grace" &
timer=$!
freeze
kill -s TERM -- $group $known
kill -s CONT -- $group $known
while kill -s 0 $timer && is_running; do sleep 0.02; done
freeze
kill -s KILL -- $group $known $timer
`;

/**
 * Ends a job and its descendants, with SIGTERM and then SIGKILL. It is a process in a session of its
 * own, so that it also does so when this process is killed. A shell needs far less memory than Node.
 */
export class Watchdog {
  /** Rejects if the shell cannot be started. */
  readonly started: Promise<unknown>;
  readonly #shell: ChildProcessByStdio<Writable, null, null>;
  readonly #ended: Promise<unknown>;

  /** @param marker - `NAME=VALUE`, which only the environments of the job's processes contain. */
  constructor(marker: string, graceMs: number) {
    const args = ['-c', SCRIPT, 'watchdog', marker, (graceMs / 1_000).toFixed(3)];
    this.#shell = spawn('/bin/sh', args, {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
      env: { PATH: `/usr/bin:/bin:${process.env['PATH'] ?? '/bin'}` },
    });
    this.#shell.stdin.on('error', () => undefined);
    this.started = once(this.#shell, 'spawn');
    this.#ended = once(this.#shell, 'exit').catch(() => undefined);
  }

  watch(pid: number | undefined): void {
    this.#shell.stdin.write(`${pid ?? ''}\n`);
  }

  /** Resolves when the job's processes have ended or were sent SIGKILL. Idempotent. */
  async endJob(): Promise<void> {
    this.#shell.stdin.end();
    await this.#ended;
  }

  /** Leaves the job's remaining processes running. */
  async dismiss(): Promise<void> {
    this.#shell.stdin.end('\n');
    await this.#ended;
  }
}
