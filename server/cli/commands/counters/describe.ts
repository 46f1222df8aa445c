import { Buffer, isUtf8 } from 'node:buffer';
import { Command } from 'commander';
import {
  AtomicError,
  type AtomicClient,
  type Description,
  type LookupResult,
} from '../../../../client/index.ts';
import { PERMITS_MAX } from '../../../../common/counters/locks.ts';
import type { Key } from '../../../../common/counters/operation.ts';
import { Rate } from '../../../../common/counters/rate.ts';
import { DATABASES } from '../../../../common/counters/rows.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { jsonOf, printableName, tableText, type Terminal } from '../../terminal.ts';
import { KEYSPACE_ADVICE } from '../access-flags.ts';
import { wholeNumber } from '../arguments.ts';
import { withAction } from './client-action.ts';
import { keyText, ttlText } from './operation-report.ts';
import { parseKey } from './operation-syntax.ts';

type Row = readonly [label: string, text: string];

const PERIODS_MS = { second: 1_000n, minute: 60_000n, hour: 3_600_000n, day: 86_400_000n };
/** A hint must not delay `get` for long. */
const HINT_TIMEOUT_MS = 2_000;

const HELP = `
A full token bucket and a free lock have no key. For an absent key, the command
names the other databases that have it. A rate's burst is not stored, and 60 per
minute appears as 1 per second. Up to 20 holders and 20 waiters are listed.
Bytes that are not UTF-8 appear as {"base64":"..."}.`;

/** Creates `atomic describe`. */
export function describeCommand(terminal: Terminal): Command {
  const command = new Command('describe')
    .description(
      "Explain any key: its kind, value and TTL, a rate's used tokens, or a lock's holders and waiters. Exit code 5 if it is absent.",
    )
    .argument('<key>', 'name or numeric ID of the key', parseKey)
    .option('--database <n>', "the key's Redis database", wholeNumber(0, DATABASES - 1), 0)
    .addHelpText('after', HELP);
  return withAction(command, terminal, async (client) => {
    const [key] = command.processedArgs as [Key];
    const { database } = command.opts<{ readonly database: number }>();
    const description = await client.describe(key, { database });
    const { kind, text, fields } = description;
    return {
      json: {
        name: String(key),
        database,
        ...description,
        text: text && decoded(text),
        fields: fields.map(({ name, value }) => ({ name: decoded(name), value: decoded(value) })),
      },
      text: tableText([
        ['Key:', keyText(key)],
        ['Kind:', kind],
        ...[valueRows, sequenceRows, storageRows, holderRows, waiterRows].flatMap((rows) =>
          rows(description),
        ),
      ]),
      failure:
        kind === 'none'
          ? new ExitError(absenceText(key, database, description), EXIT.mismatch)
          : undefined,
    };
  });
}

/** Points to `describe` on stderr if the result of `get` misleads. It never rejects. */
export async function warnAboutGet(
  client: AtomicClient,
  key: Key,
  result: Promise<LookupResult>,
  terminal: Terminal,
): Promise<void> {
  const isDoubtful = await result.then(
    // Format 7 returns the value of a rate, which is its expiry time in nanoseconds.
    ({ exists, value, ttlMs = Infinity }) => !exists || Rate.millisecondsOf(value) >= ttlMs,
    (error: unknown) => error instanceof AtomicError && error.reason === 'NOT_A_COUNTER',
  );
  if (!isDoubtful) return;
  const found = await client.describe(key, { timeoutMs: HINT_TIMEOUT_MS }).catch(() => undefined);
  if (found === undefined) return;
  if (['rate', 'text', 'hash'].includes(found.kind)) {
    terminal.warn(
      `atomic: ${keyText(key)} is a ${found.kind}, not a counter; read it with atomic describe`,
    );
  } else if (found.otherDatabases.length > 0) {
    terminal.warn(`atomic: ${absenceText(key, 0, found)}`);
  }
}

function absenceText(key: Key, database: number, { otherDatabases }: Description): string {
  const [first] = otherDatabases;
  if (first === undefined) {
    return `${keyText(key)} does not exist in any database of this keyspace (nor does a refilled rate limit or a free lock); ${KEYSPACE_ADVICE}`;
  }
  const cause = `${keyText(key)} is not in database ${database}, but in ${otherDatabases.join(', ')}`;
  return `${cause}; read it with atomic describe --database ${first}`;
}

function decoded(bytes: Uint8Array): string | { readonly base64: string } {
  const buffer = Buffer.from(bytes);
  return isUtf8(buffer) ? buffer.toString() : { base64: buffer.toString('base64') };
}

function valueRows({ kind, value, held, holderCount, text, fields, rate }: Description): Row[] {
  if (kind === 'rate') return rateRows(rate);
  if (text !== undefined) return [['Value:', jsonOf(decoded(text))]];
  if (value === undefined) {
    return fields.map((field) => [
      'Field:',
      `${jsonOf(decoded(field.name))} = ${jsonOf(decoded(field.value))}`,
    ]);
  }
  if (holderCount === 0) return [['Value:', String(value)]];
  const parts =
    held === undefined ? 'the held part is unknown' : `${value - held} spent, ${held} held`;
  return [['Value:', `${value} (${parts})`]];
}

function rateRows(rate: Description['rate']): Row[] {
  if (rate === undefined) return [['Used tokens:', 'unknown']];
  const { usedTokens, count } = rate;
  const periodMs = BigInt(rate.periodMs);
  // Only the reduced fraction is stored, so this takes the shortest unit with whole tokens.
  const unit = Object.entries(PERIODS_MS).find(([, ms]) => (count * ms) % periodMs === 0n);
  const [name, ms] = unit ?? [`${periodMs} ms`, periodMs];
  return [
    ['Used tokens:', `${usedTokens} (the burst is not stored: each call states it)`],
    ['Refill:', `${(count * ms) / periodMs} per ${name}`],
  ];
}

function sequenceRows({ sequence }: Description): Row[] {
  if (sequence === undefined) return [];
  const { prefix, step, state, remaining } = sequence;
  return [
    ['Rule:', `prefix ${jsonOf(prefix)}, step ${step}, ${printableName(state)}`],
    ['Range:', remaining === undefined ? 'none yet' : `${remaining} numbers left`],
  ];
}

function storageRows({ kind, ttlMs, bytes }: Description): Row[] {
  if (kind === 'none') return [];
  return [
    [
      kind === 'rate' ? 'Full in:' : 'TTL:',
      kind === 'lock' ? 'that of its last holder' : ttlText(ttlMs),
    ],
    ['Memory:', `${bytes} bytes`],
  ];
}

function holderRows({ holders, holderCount }: Description): Row[] {
  if (holderCount === 0) return [];
  const rows = holders.map(({ id, amount, ttlMs, fence }): Row => {
    const mode = amount === BigInt(PERMITS_MAX) ? 'exclusive' : 'one permit';
    const claim = fence === undefined ? `holds ${amount}` : `${mode}, fence ${fence}`;
    return ['', `${printableName(id)}  ${claim}, expires in ${ttlText(ttlMs)}`];
  });
  const note = rows.length < holderCount ? ` (${rows.length} shown)` : '';
  return [['Holders:', `${holderCount}${note}`], ...rows];
}

function waiterRows({ kind, waiters, waiterCount }: Description): Row[] {
  if (waiterCount === 0 && kind !== 'lock') return [];
  const rows = waiters.map(({ token, permits }, index): Row => {
    const mode =
      { 1: 'exclusive', [PERMITS_MAX]: 'shared' }[permits] ?? `one of ${permits} permits`;
    return ['', `${index + 1}. ${printableName(token)}  ${mode}`];
  });
  const note = rows.length < waiterCount ? ` (${rows.length} shown)` : '';
  return [['Waiters:', `${waiterCount}${note}`], ...rows];
}
