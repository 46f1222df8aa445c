/** The input is not a valid request. The server reports the error and closes the connection. */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError';
}

/** A command is rejected. The message is the error reply, including its code. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  /** The error reply if a script has sent the command. */
  readonly messageInScript: string = this.message;

  /** Records no stack trace, which nothing reads and which costs more than executing a command. */
  constructor(message: string) {
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = stackTraceLimit;
  }
}

/** A command is one that this server lacks, or exceeds a limit that Valkey lacks. It aborts a transaction. */
export class LimitError extends CommandError {}

/** A script or a transaction ends at the leader without an effect. No script can catch this. */
export class AbortError extends CommandError {}

export function syntaxError(): CommandError {
  return new CommandError('ERR syntax error');
}

export function arityError(command: string): CommandError {
  return new CommandError(`ERR wrong number of arguments for '${command}' command`);
}

/** The largest reply of a step that the leader evaluates. */
export const REPLY_BYTES_MAX = 1 << 20;

export function replyTooLarge(): AbortError {
  return new AbortError(`ERR the reply has more than ${REPLY_BYTES_MAX} bytes; return less`);
}
