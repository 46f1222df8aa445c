import { randomUUID } from 'node:crypto';
import { Command, InvalidArgumentError } from 'commander';
import type { Key } from '../../../../common/counters/operation.ts';
import { MembershipClient } from '../../../../client/admin/membership-client.ts';
import { DEFAULT_TIMEOUT_MS } from '../../../../client/api/connect-options.ts';
import { connect, type ReservationInfo } from '../../../../client/index.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { jsonOf, printableName, type Terminal } from '../../terminal.ts';
import { accessOptionsOf, withKeyspaceFlag } from '../access-flags.ts';
import { int64, withGroupFlags, type GroupFlags } from '../arguments.ts';
import { withAction, withRequestIdFlag, type Run } from './client-action.ts';
import { connectOptionsOf, withCounterFlags, type CounterFlags } from './counter-flags.ts';
import { keyText, ttlText, type Report } from './operation-report.ts';
import { duration, parseKey, parseName } from './operation-syntax.ts';

type ReserveFlags = {
  readonly ttl: number;
  readonly id?: string;
  readonly keepOnExpiry?: boolean;
  readonly keyTtl?: number;
};

type ListFlags = GroupFlags & { readonly prefix?: string };

const HOLD_WORDS = 3;
const LIST_SUMMARY =
  'List the reservations, unsorted: the ID, the TTL, what happens at expiry, and the amounts.';
const repeatAdvice = (): string => 'repeating the command is safe';

/** Creates `atomic reserve`, `settle`, `extend` and `reservations`. */
export function reservationCommands(terminal: Terminal): Command[] {
  return [
    reserveCommand(terminal),
    settleCommand(terminal),
    extendCommand(terminal),
    listCommand(terminal),
  ];
}

function reserveCommand(terminal: Terminal): Command {
  const command = new Command('reserve')
    .description(
      "Reserve amounts on one or more counters, all or nothing, and print the reservation's ID.",
    )
    .argument(
      '<holds...>',
      'KEY AMOUNT MAX for each of up to 16 counters; nothing is reserved if a counter would ' +
        'exceed its MAX (exit code 7)',
    )
    .requiredOption(
      '--ttl <duration>',
      'the time until the reservation expires, such as 30s',
      duration,
    )
    .option(
      '--id <id>',
      'ID of the reservation; repeating the command with the same ID reserves nothing more ' +
        '(default: a UUID)',
      parseName,
    )
    .option(
      '--keep-on-expiry',
      'charge the amounts if the reservation expires, instead of returning them',
    )
    .option('--key-ttl <duration>', 'set a TTL for each key that has none', duration);
  const newId = randomUUID();
  const idOf = (): string => command.opts<ReserveFlags>().id ?? newId;
  const advice = (): string => `repeat the command with --id ${printableName(idOf())}`;
  const run: Run = async (client) => {
    const { ttl, keepOnExpiry, keyTtl } = command.opts<ReserveFlags>();
    const holds = holdsOf(command.args).map((hold) => ({ ...hold, ttlMs: keyTtl }));
    // The reservation is not released, because a later command ends it.
    const { applied, id, failedIndex, values } = await client.reserve(holds, {
      id: idOf(),
      ttlMs: ttl,
      keepOnExpiry,
    });
    const json = { applied, reservationId: id, failedIndex, values };
    const [failed, value] = [holds[failedIndex ?? -1], values[failedIndex ?? -1]];
    if (failed === undefined) return { json, text: printableName(id), failure: undefined };
    const cause = `holds ${String(value)}, and reserving ${failed.amount} would exceed ${failed.max}`;
    const message = `${keyText(failed.key)} ${cause}; nothing was changed`;
    return { json, text: undefined, failure: new ExitError(message, EXIT.outOfBounds) };
  };
  return withAction(command, terminal, run, advice);
}

function settleCommand(terminal: Terminal): Command {
  const command = idCommand('settle')
    .description('End a reservation, and charge the amounts that were actually used.')
    .argument(
      '<amounts...>',
      'the used amount: one for all keys, or one for each key; 0 charges nothing',
    );
  const run: Run = async (client, options) => {
    const [id, words] = command.processedArgs as [string, string[]];
    const amounts = words.map((word, index) => parsed(`amounts[${index}]`, word, int64));
    return reportOf(id, await client.settle(id, amounts, options));
  };
  return withAction(withRequestIdFlag(command), terminal, run, repeatAdvice);
}

function extendCommand(terminal: Terminal): Command {
  const command = idCommand('extend')
    .description('Set a new TTL for a reservation.')
    .argument('<ttl>', 'counted from now, such as 30s or 1h30m', duration);
  const run: Run = async (client, options) => {
    const [id, ttlMs] = command.processedArgs as [string, number];
    return reportOf(id, await client.extend(id, ttlMs, options));
  };
  return withAction(withRequestIdFlag(command), terminal, run, repeatAdvice);
}

function listCommand(terminal: Terminal): Command {
  const command = new Command('reservations')
    .description(LIST_SUMMARY)
    .argument(
      '[key]',
      'list only the holders of this lock, or the reservations on this counter',
      parseKey,
    );
  return withCounterFlags(command, DEFAULT_TIMEOUT_MS).action(async (key: Key | undefined) => {
    const flags = command.opts<CounterFlags>();
    await using client = connect(connectOptionsOf(flags));
    for await (const each of client.reservations({ key })) terminal.print(lineOf(each, flags.json));
  });
}

/** Creates `atomic admin list_reservations`. */
export function listReservationsCommand(terminal: Terminal): Command {
  const command = new Command('list_reservations')
    .description(LIST_SUMMARY)
    .option('--prefix <text>', 'only IDs that start with this text');
  return withKeyspaceFlag(withGroupFlags(command, DEFAULT_TIMEOUT_MS)).action(async () => {
    const flags = command.opts<ListFlags>();
    await using client = new MembershipClient({ ...flags, ...accessOptionsOf(flags) });
    for await (const each of client.listReservations(flags))
      terminal.print(lineOf(each, flags.json));
  });
}

function lineOf({ id, ...rest }: ReservationInfo, isJson = false): string {
  if (isJson) return jsonOf({ reservationId: id, ...rest });
  const holds = rest.holds.map(({ name, amount }) => `${printableName(name)}=${amount}`);
  const atExpiry = rest.keepOnExpiry ? 'keep' : 'release';
  const fence = rest.fence === undefined ? [] : [`fence ${rest.fence}`];
  const used = rest.holds.map(({ recorded = 0n }) => recorded);
  const usage = used.some(Boolean) ? [`recorded ${used.join(' ')}`] : [];
  return [printableName(id), ttlText(rest.ttlMs), atExpiry, ...holds, ...usage, ...fence].join(
    '\t',
  );
}

function idCommand(name: string): Command {
  return new Command(name).argument('<id>', 'ID of the reservation', parseName);
}

function holdsOf(words: readonly string[]): { key: Key; amount: bigint; max: bigint }[] {
  if (words.length % HOLD_WORDS !== 0) {
    const message = `holds: got ${words.length} arguments; give KEY AMOUNT MAX for each counter`;
    throw new ExitError(message, EXIT.badInput);
  }
  return Array.from({ length: words.length / HOLD_WORDS }, (_, index) => {
    const [key = '', amount = '', max = ''] = words.slice(index * HOLD_WORDS);
    return {
      key: parsed(`holds[${index}].key`, key, parseKey),
      amount: parsed(`holds[${index}].amount`, amount, int64),
      max: parsed(`holds[${index}].max`, max, int64),
    };
  });
}

/** Parses one word of a variadic argument, whose position commander would not report. */
function parsed<Value>(name: string, word: string, parse: (word: string) => Value): Value {
  try {
    return parse(word);
  } catch (error) {
    if (!(error instanceof InvalidArgumentError)) throw error;
    throw new ExitError(`${name}: ${error.message.replace(/\.$/, '')}`, EXIT.badInput);
  }
}

function reportOf(reservationId: string, applied: boolean): Report {
  const cause = `the reservation ${printableName(reservationId)} is unknown, or has expired or ended`;
  const failure = new ExitError(`${cause}; nothing was changed`, EXIT.mismatch);
  return {
    json: { reservationId, applied },
    text: undefined,
    failure: applied ? undefined : failure,
  };
}
