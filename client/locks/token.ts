import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import process from 'node:process';
import { checkType } from '../api/arguments.ts';
import { invalidArgument } from '../api/option-names.ts';

const OWNER_LENGTH_MAX = 128;
/** Leaves room in an owner for the process ID. */
const HOST_LENGTH_MAX = 100;
/** A shell needs no quotes for such a text, and no program takes it for a flag. */
const PLAIN_WORD = /^\w[\w.:@/-]*$/;

/** Reading the host's name is a system call. */
let defaultOwner: string | undefined;

/**
 * Returns `OWNER:UUID`, which is safe to print and to paste into `atomic unlock`.
 *
 * @throws AtomicError `invalidArgument`
 */
export function newToken(owner?: string): string {
  if (owner === undefined) return `${(defaultOwner ??= processOwner())}:${randomUUID()}`;
  checkType('owner', owner, 'string');
  if (owner.length > OWNER_LENGTH_MAX || !PLAIN_WORD.test(owner)) {
    throw invalidArgument(
      'owner',
      `use 1 to ${OWNER_LENGTH_MAX} ASCII letters, digits or the characters _ . : @ / -, and start with a letter, a digit or _`,
    );
  }
  // `atomic` rejects an argument that looks like a URL with a password.
  if (owner.includes(':/'))
    throw invalidArgument('owner', 'must not look like a URL; use a name without ":/"');
  return `${owner}:${randomUUID()}`;
}

/** Returns `HOST:PID`, which is a valid owner whatever the host's name is. */
export function processOwner(readHost: () => string = hostname): string {
  let host = '';
  try {
    host = readHost();
  } catch {
    // A sandbox such as Deno's can deny access to the name, and a lock works without it.
  }
  const plainHost = host.slice(0, HOST_LENGTH_MAX).replaceAll(/^\W|[^\w.-]/g, '_');
  return `${plainHost || 'unknown'}:${process.pid}`;
}
