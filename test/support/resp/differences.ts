import type { Words } from './random-commands.ts';
import { elementsOf } from './raw-client.ts';

/** Whether our reply is acceptable although it is not equal to that of the reference server. */
type Tolerance = (ours: string, theirs: string) => boolean;

type Difference = {
  /** Inline commands, separated by semicolons, whose replies differ. */
  readonly example: string;
  /** By lowercase command name. A difference without tolerances is not generated at random. */
  readonly tolerances?: Readonly<Record<string, Tolerance>>;
};

/**
 * For TTLs, expiry times and TIME. It is more than a test takes, including the seconds by which a
 * failover moves an expiry time, and less than the step between two generated expiry times.
 */
const TIME_TOLERANCE_SECONDS = 300;

/** All differences from Valkey. A test checks that docs/reference/redis-commands.md lists the same examples. */
export const DIFFERENCES: readonly Difference[] = [
  { example: `EVAL "return redis.call('SET', 'k', ('x'):rep(1025))" 0` },
  { example: 'INCRBYFLOAT k 1000.1' },
  { example: 'SET "" 1; SCAN 0' },
  { example: 'SET k 1 EX 4000000000' },
  { example: 'APPEND k 1' },
  { example: 'INCREX k; SET k 2 IFNE 0; DELEX k' },
  {
    example: 'MSET a 1 b 1 c 1 d 1 e 1 f 1 g 1 h 1; SCAN 0 COUNT 1',
    tolerances: { scan: both(/^\*2\r\n\$/) },
  },
  { example: 'MULTI; SCAN 0; EXEC' },
  { example: `MULTI; INCR k; EVALSHA ${'0'.repeat(40)} 0; EXEC` },
  { example: 'WAIT 0 0', tolerances: { wait: both(/^:/), waitaof: both(/^\*2\r\n:/) } },
  {
    example: 'HELLO',
    tolerances: {
      hello: (ours, theirs) => withoutIdentity(ours) === withoutIdentity(theirs),
      client: both(/^:/),
    },
  },
  {
    example: 'INFO',
    tolerances: { info: (ours, theirs) => /^[$=]/.test(ours) && theirs.startsWith(ours.charAt(0)) },
  },
  { example: 'SET k 1; MEMORY USAGE k', tolerances: { memory: both(/^:[1-9]/) } },
  {
    example: 'COMMAND COUNT',
    tolerances: {
      command: (ours, theirs) =>
        both(/^:[1-9]/)(ours, theirs) ||
        (both(/^\*/)(ours, theirs) && signaturesOf(ours).join() === signaturesOf(theirs).join()),
    },
  },
  { example: 'EVAL "return cjson.encode(1)" 0' },
  { example: `EVAL "return redis.call('ECHO', 0.064186)" 0` },
  { example: 'EVAL "return math.random(0)" 0' },
  { example: 'CLIENT LIST' },
  { example: 'ECHO "a\\"' },
];

/** Two runs against one server would also differ in these. */
const ELAPSED_TIME: Readonly<Record<string, Tolerance>> = {
  ttl: timesWithin(TIME_TOLERANCE_SECONDS),
  pttl: timesWithin(TIME_TOLERANCE_SECONDS * 1000),
  expiretime: timesWithin(TIME_TOLERANCE_SECONDS),
  pexpiretime: timesWithin(TIME_TOLERANCE_SECONDS * 1000),
  time: (ours, theirs) => Math.abs(secondsOf(ours) - secondsOf(theirs)) <= TIME_TOLERANCE_SECONDS,
};

const TOLERANCES = [ELAPSED_TIME, ...DIFFERENCES.map(({ tolerances = {} }) => tolerances)];

export type Exchange = { readonly command: Words; readonly ours: string; readonly theirs: string };

/** Returns the first exchange of a connection whose replies differ in an undocumented way. */
export function firstMismatch(exchanges: readonly Exchange[]): Exchange | undefined {
  // A generated script may not compile. Calling it discards our transaction, and the data then differs.
  const discarded = exchanges.findIndex(
    ({ ours, theirs }) => /^-EXECABORT .*NOSCRIPT/.test(ours) && theirs.includes('\n-NOSCRIPT'),
  );
  return withoutTransactions(discarded === -1 ? exchanges : exchanges.slice(0, discarded)).find(
    ({ command, ours, theirs }) => {
      const name = nameOf(command);
      return ours !== theirs && !TOLERANCES.some((byName) => byName[name]?.(ours, theirs) === true);
    },
  );
}

/** Replaces each EXEC with the commands that it has executed. */
function withoutTransactions(exchanges: readonly Exchange[]): Exchange[] {
  let queued: Words[] = [];
  return exchanges.flatMap((exchange) => {
    const { command, ours, theirs } = exchange;
    if (nameOf(command) === 'multi' && theirs === '+OK\r\n') queued = [];
    if (theirs === '+QUEUED\r\n') queued.push(command);
    const header = `*${queued.length}\r\n`;
    const isExecuted =
      nameOf(command) === 'exec' && ours.startsWith(header) && theirs.startsWith(header);
    if (!isExecuted) return [exchange];
    const [our, their] = [elementsOf(ours), elementsOf(theirs)];
    return queued.map((one, at) => ({
      command: one,
      ours: our[at] ?? '',
      theirs: their[at] ?? '',
    }));
  });
}

function nameOf([name = '']: Words): string {
  return name.toLowerCase();
}

function both(pattern: RegExp): Tolerance {
  return (ours, theirs) => pattern.test(ours) && pattern.test(theirs);
}

function timesWithin(tolerance: number): Tolerance {
  return (ours, theirs) =>
    both(/^:\d/)(ours, theirs) &&
    Math.abs(Number(ours.slice(1)) - Number(theirs.slice(1))) <= tolerance;
}

/** Returns the seconds in a reply to TIME, or NaN if it has another form. */
function secondsOf(time: string): number {
  return Number(/^\*2\r\n\$10\r\n(\d{10})\r\n\$[1-6]\r\n(0|[1-9]\d{0,5})\r\n$/.exec(time)?.[1]);
}

/** Returns the name, arity and key positions of each command in a reply to COMMAND INFO. */
export function signaturesOf(reply: string): string[] {
  return elementsOf(reply).map((command) => {
    const [name = command, arity, , firstKey, lastKey, keyStep] = elementsOf(command);
    return [name, arity, firstKey, lastKey, keyStep].join('');
  });
}

function withoutIdentity(hello: string): string {
  // Both reference servers list a built-in module.
  return hello
    .replace(/\nmodules\r.*/s, '')
    .replaceAll(/\n(server|version|id)\r\n(\$\d+\r\n)?[^\r]+/g, '\n$1');
}
