import { typeName } from '../../common/counters/validation.ts';
import { AtomicError } from '../errors/atomic-error.ts';

/** Names that callers may know from other libraries, in lower case, and our name for each. */
const SYNONYMS = new Map(
  Object.entries({
    ttlMs: [
      'ttl',
      'ex',
      'px',
      'expire',
      'expires',
      'expiresin',
      'expiry',
      'ttlseconds',
      'windowms',
    ],
    max: ['maximum', 'maxvalue', 'limit'],
    min: ['minimum', 'minvalue'],
    ifAbsent: ['nx', 'ifnotexists'],
    expectedValue: ['expected'],
    periodMs: ['period', 'interval'],
    requestId: ['idempotencykey'],
    timeoutMs: ['timeout', 'deadline'],
    key: ['name', 'id'],
    delta: ['amount', 'by', 'value'],
    servers: ['server', 'address', 'host'],
    url: ['uri', 'user', 'username', 'password'],
    caFile: ['ca'],
  }).flatMap(([name, synonyms]) => synonyms.map((synonym) => [synonym, name])),
);

/** Returns the error for an invalid argument. `text` gives the cause and the remedy. */
export function invalidArgument(field: string, text: string): AtomicError {
  return new AtomicError('invalidArgument', `${field}: ${text}`);
}

/**
 * Rejects unknown properties, because ignoring a misspelled bound or TTL would corrupt data.
 *
 * @param what - the name of the argument, for the error message.
 * @throws AtomicError `invalidArgument`
 */
export function checkNames(what: string, given: unknown, known: ReadonlySet<string>): void {
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    const names = [...known].join(', ');
    throw invalidArgument(what, `expected an object, got ${typeName(given)}; it takes ${names}`);
  }
  for (const name in given) {
    if (!known.has(name)) throw invalidArgument(name, `unknown in ${what}; ${remedy(name, known)}`);
  }
}

function remedy(name: string, known: ReadonlySet<string>): string {
  const names = [...known];
  const plain = name.toLowerCase().replaceAll(/[_-]/g, '');
  const meant = names.find((one) => one.toLowerCase() === plain || one === SYNONYMS.get(plain));
  return meant === undefined ? `use one of ${names.join(', ')}` : `use ${meant}`;
}
