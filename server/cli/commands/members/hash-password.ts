import process from 'node:process';
import { createInterface } from 'node:readline';
import { Command, Option } from 'commander';
import { decodeText, filledLines } from '../../../../common/files/decode-text.ts';
import { messageOf } from '../../../../common/model/error.ts';
import {
  PASSWORD_BYTES_MAX,
  checkPassword,
  hashPassword,
  type Access,
} from '../../../../common/security/users-file.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { jsonOf, type Terminal } from '../../terminal.ts';
import { keyspaceName } from '../access-flags.ts';

type HashFlags = { readonly user?: string; readonly keyspace?: string; readonly access?: Access };

/** Leaves room for a byte-order mark and blank lines. */
const INPUT_BYTES_MAX = PASSWORD_BYTES_MAX + 64;

/** Creates `atomic admin hash_password`, which needs no server. */
export function hashPasswordCommand(terminal: Terminal): Command {
  const access = new Option(
    '--access <access>',
    'with --user: what the user may do (default: ReadWrite)',
  );
  const command = new Command('hash_password')
    .description(
      "Read a password from standard input, and print its hash for the servers' --users-file.",
    )
    .option(
      '--user <name>',
      "print this user's whole entry for the users file, instead of only the hash",
      keyspaceName,
    )
    .option(
      '--keyspace <name>',
      "with --user: the user's keyspace (default: the user's name)",
      keyspaceName,
    )
    .addOption(access.choices(['ReadWrite', 'ReadOnly']))
    // Commander would quote the arguments in its error.
    .allowExcessArguments();
  return command.action(async () => {
    const { user: name, keyspace, access } = command.opts<HashFlags>();
    if (command.args.length > 0) {
      throw invalid('hash_password takes no arguments; send the password to its standard input');
    }
    if (name === undefined && (keyspace ?? access) !== undefined) {
      throw invalid('--keyspace and --access describe a user; add --user');
    }
    const hash = await hashPassword(await readPassword(terminal));
    const entry = { name, keyspace, access, passwordHashes: [hash] };
    terminal.print(name === undefined ? hash : jsonOf(entry));
  });
}

async function readPassword(terminal: Terminal): Promise<Buffer> {
  const password = process.stdin.isTTY ? await typedLine(terminal) : await pipedLine();
  const fault = checkPassword(password);
  if (fault !== undefined) throw invalid(fault);
  return password;
}

async function typedLine(terminal: Terminal): Promise<Buffer> {
  // Without an output, the interface does not echo.
  using lines = createInterface({ input: process.stdin, terminal: true });
  terminal.warn('Password:');
  for await (const line of lines) return Buffer.from(line);
  throw new ExitError('no password was entered', EXIT.interrupted);
}

/** Returns the only line of the input that is not blank. */
async function pipedLine(): Promise<Buffer> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > INPUT_BYTES_MAX) {
      throw invalid(`the input is too long; use a password of at most ${PASSWORD_BYTES_MAX} bytes`);
    }
  }
  const [line = '', ...others] = filledLines(textOf(bytes));
  if (others.length > 0) throw invalid('the input has several lines; send only the password');
  return Buffer.from(line);
}

function textOf(input: Buffer): string {
  try {
    return decodeText(input);
  } catch (error) {
    throw invalid(`cannot use the input: ${messageOf(error)}`);
  }
}

function invalid(message: string): ExitError {
  return new ExitError(message, EXIT.badInput);
}
