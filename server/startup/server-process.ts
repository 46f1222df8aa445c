// The life of a server's process: its command line, its signals and its exit code.
import { rmSync, writeFileSync } from 'node:fs';
import { AtomicServer } from './atomic-server.ts';
import { limitBufferGarbage } from './garbage.ts';
import { UsageError } from '../config/command-line.ts';
import { DEV_WARNING, devUrls } from '../config/dev-server.ts';
import { isLoopback } from '../config/loopback.ts';
import { isInImage, parseServerFlags, type ServerOptions } from '../config/server-options.ts';
import { InspectServer } from './inspect-server.ts';
import { openStandardOutput, type LogOutput } from '../../common/process/log-output.ts';
import { chosenFormat, createProcessLogger } from '../../common/process/process-logger.ts';
import { AUDIT_MESSAGE } from '../ports/grpc/listener/audit-log.ts';
import { RaftError, type Logger, type RaftErrorCode } from '../raft/index.ts';
import { isOutOfSpace } from '../raft/storage/storage-error.ts';
import { messageOf } from '../../common/model/error.ts';
import { packageVersion } from '../../common/process/version.ts';
import { ListenError } from '../ports/resources/listen.ts';
import { NO_ACCESS_EXIT_CODE } from '../../common/files/access-denial.ts';
import { accessProblem } from '../data-dir/access.ts';

/** The process exits forcibly if a graceful stop takes longer than this, or than its timeout and the margin. */
const STOP_GUARD_MS = 9_500;
const STOP_MARGIN_MS = 1_500;
/** Shorter limit after a disk or state failure, so that the server can be replaced quickly. */
const FAILURE_GUARD_MS = 500;
const PARENT_POLL_MS = 500;

const LOOPBACK_WARNING =
  "published ports cannot reach this server, because it listens on the container's loopback " +
  'address; for development run "server --dev", or see docs/start/local.md';

const NO_FLAGS_WARNING =
  'this server could not restart itself with its settings for V8, so it needs more memory; start it ' +
  'on Linux or macOS, and without fork(), --permission or a /dev/fd argument';

/** Exit codes, as --help lists them. */
const EXIT = { failed: 1, usage: 64, port: 69, data: 74, foreignData: 78 } as const;

function exitCodeOf(error: unknown): number {
  if (error instanceof UsageError) return EXIT.usage;
  if (error instanceof ListenError) return EXIT.port;
  if (!(error instanceof RaftError)) return EXIT.failed;
  const codes: Partial<Record<RaftErrorCode, number>> = {
    EIO: EXIT.data,
    ENOSPC: EXIT.data,
    EACCES: NO_ACCESS_EXIT_CODE,
    EINVAL: EXIT.foreignData,
    EBUSY: EXIT.foreignData,
  };
  return codes[error.code] ?? EXIT.failed;
}

async function run(options: ServerOptions): Promise<void> {
  const logOutput = openStandardOutput();
  const logger = createProcessLogger({
    level: options.logLevel,
    format: chosenFormat(options.logFormat, process.stdout.isTTY),
    output: logOutput,
    auditMessage: AUDIT_MESSAGE,
  });
  if (options.temporaryPath !== undefined) deleteOnExit(options.temporaryPath);
  const server = await start(options, logger, logOutput);
  const stop = stopper(server, options, logger);
  process.once('SIGTERM', () => {
    stop('SIGTERM', 0);
  });
  process.once('SIGINT', () => {
    stop('SIGINT', 0);
  });
  if (options.dev)
    logger.warn(DEV_WARNING, { ...devUrls(options), dataPath: options.groups[0].dataPath });
  if (isInImage() && isLoopback(options.listenAddress))
    logger.warn(LOOPBACK_WARNING, { listenAddress: options.listenAddress, port: options.port });
  if (globalThis.gc === undefined) logger.warn(NO_FLAGS_WARNING);
  if (options.pidFile !== '') writePidFile(options.pidFile, logger);
  void server.failed.then((reason) => {
    logger.error('stopping after a failure', { reason });
    setTimeout(() => process.exit(EXIT.failed), FAILURE_GUARD_MS).unref();
    stop(reason, EXIT.failed);
  });
  void server.stopRequested.then((reason) => {
    stop(reason, 0);
  });
  // The state is unknown after an uncaught exception, so exit without sending further responses.
  process.on('uncaughtException', (error) => {
    logger.error('exiting after an uncaught exception', {
      error: error.stack ?? String(error),
    });
    process.exit(EXIT.failed);
  });
  if (options.stopWithParent !== 0) watchParent(options.stopWithParent, stop);
}

function deleteOnExit(folder: string): void {
  process.once('exit', () => {
    rmSync(folder, { recursive: true, force: true });
  });
}

function writePidFile(path: string, logger: Logger): void {
  try {
    writeFileSync(path, `${process.pid}\n`);
  } catch (error) {
    if (!isOutOfSpace(error)) {
      const remedy = 'give a file in a directory that exists and is writable';
      throw new UsageError(`cannot write --pid-file (${messageOf(error)}); ${remedy}`);
    }
    logger.warn('cannot write the PID file because its volume is full', { path });
  }
}

/** The interface shared by `AtomicServer` and `InspectServer`. */
type RunningServer = Pick<AtomicServer, 'failed' | 'stopRequested' | 'stop'>;

async function start(
  options: ServerOptions,
  logger: Logger,
  logOutput: LogOutput,
): Promise<RunningServer> {
  try {
    return await AtomicServer.start(options, { logger, logOutput, version: packageVersion() });
  } catch (error) {
    if (!isDiskFailure(error)) throw error;
    // Without access, the data may be intact. Exiting lets the supervisor retry until it is granted.
    for (const { dataPath } of options.groups) {
      const problem = await accessProblem(dataPath);
      if (problem !== undefined) throw new RaftError('EACCES', problem, { cause: error });
    }
    if (!options.inspectOnCorruption) throw error;
    return InspectServer.start(options, { logger, cause: error });
  }
}

/**
 * Returns true if the disk is corrupt or unreadable. A full disk does not count: a later start may
 * find free space.
 */
function isDiskFailure(error: unknown): error is RaftError {
  return exitCodeOf(error) === EXIT.data && error instanceof RaftError && error.code !== 'ENOSPC';
}

/**
 * Returns an idempotent function that stops the server gracefully and exits, forcibly after a
 * timeout.
 */
function stopper(
  server: RunningServer,
  options: ServerOptions,
  logger: Logger,
): (reason: string, exitCode: number) => void {
  let stopping = false;
  return (reason, exitCode) => {
    if (stopping) return;
    stopping = true;
    logger.info('stopping', { reason });
    const guardMs = Math.max(STOP_GUARD_MS, options.shutdownTimeoutMs + STOP_MARGIN_MS);
    setTimeout(() => process.exit(EXIT.failed), guardMs).unref();
    void server
      .stop(options.shutdownTimeoutMs)
      .catch((error: unknown) => {
        logger.error('stopping failed', { error: String(error) });
      })
      .finally(() => {
        if (options.pidFile !== '') rmSync(options.pidFile, { force: true });
        process.exit(exitCode);
      });
  };
}

/**
 * Stops the server when its parent exits. The ID is passed in, because the parent may exit before
 * this code runs.
 */
function watchParent(parent: number, stop: (reason: string, exitCode: number) => void): void {
  setInterval(() => {
    if (process.ppid !== parent) stop('the parent process has exited', 0);
  }, PARENT_POLL_MS).unref();
}

/** Does what the arguments of `atomic-server` ask for. If that fails, it ends the process. */
export async function runServerProcess(args: readonly string[]): Promise<void> {
  // The first time that a typed array gets another prototype, V8 discards the optimized code that uses
  // any typed array. Node.js would do that under load, for the response to the first keepalive ping.
  Object.setPrototypeOf(new Uint8Array(), Buffer.prototype as object);
  limitBufferGarbage();
  try {
    const commandLine = await parseServerFlags(args, packageVersion());
    if (commandLine.type === 'print') process.stdout.write(`${commandLine.text.trimEnd()}\n`);
    else await run(commandLine.options);
  } catch (error) {
    const known = error instanceof UsageError || error instanceof RaftError;
    const text = known ? error.message : error instanceof Error ? error.stack : String(error);
    process.stderr.write(`atomic-server: ${text ?? 'failed'}\n`);
    process.exit(exitCodeOf(error));
  }
}
