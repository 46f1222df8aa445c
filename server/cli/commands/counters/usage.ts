import { performance } from 'node:perf_hooks';
import { Command } from 'commander';
import { PAGE_SIZE_MAX } from '../../../../client/api/arguments.ts';
import type { MemoryUsage } from '../../../../client/index.ts';
import { ExitError, EXIT } from '../../exit-code.ts';
import { printableName, tableText, type Terminal } from '../../terminal.ts';
import { KEYSPACE_ADVICE } from '../access-flags.ts';
import { wholeNumber } from '../arguments.ts';
import { withAction } from './client-action.ts';
import { PrefixGroups, type Tally } from './prefix-groups.ts';

type UsageFlags = { readonly prefix?: string; readonly limit: number };

const PROGRESS_MS = 2_000;
/** A page token is a position among this many hashes. */
const POSITIONS = 2 ** 32;

const HELP = `
A prefix ends at the first colon, or otherwise at the first of / | . _ -
Numbers and long hexadecimal IDs appear as *, so tenant42:visits counts under
tenant*:*. To see each tenant, pass --prefix tenant. Groups beyond the first
20,000 count under "(all others)". The scan is not a snapshot.

A keyspace without a limit can be full because other keyspaces use the memory.
atomic admin list_keyspaces shows their usage.`;

/** Creates `atomic usage`. */
export function usageCommand(terminal: Terminal): Command {
  const command = new Command('usage')
    .description(
      "Show what fills a keyspace's memory: the keys of all databases by prefix, and its other data.",
    )
    .option(
      '--prefix <text>',
      'only names that start with this text, grouped by the part that follows it',
    )
    .option('--limit <n>', 'how many of the largest groups to show', wholeNumber(1, 10_000), 20)
    .addHelpText('after', HELP);
  return withAction(command, terminal, async (client) => {
    const { prefix = '', limit } = command.opts<UsageFlags>();
    const stop = terminal.stopSignal();
    const groups = new PrefixGroups(prefix);
    const options = { prefix, pageSize: PAGE_SIZE_MAX, withUsage: true };
    let reportedAt = performance.now();
    let pageToken: string | undefined;
    let usage: MemoryUsage | undefined;
    const progress = (): string =>
      `${Math.floor((100 * Number(pageToken ?? POSITIONS)) / POSITIONS)}% of the keyspace`;
    do {
      const page = await client.listPage({ ...options, pageToken });
      for (const counter of page.counters) groups.add(counter);
      ({ usage, nextPageToken: pageToken } = page);
      if (performance.now() - reportedAt < PROGRESS_MS) continue;
      reportedAt = performance.now();
      terminal.warn(`atomic: scanned ${progress()}, and found ${groups.total.keys} keys`);
    } while (pageToken !== undefined && !stop.aborted);
    if (groups.total.keys === 0 && prefix.includes('*')) {
      terminal.warn('atomic: --prefix is not a pattern; give the text before the first *');
    }
    if (usage?.keys === 0) terminal.warn(`atomic: this keyspace has no keys; ${KEYSPACE_ADVICE}`);
    const isComplete = pageToken === undefined;
    const largest = groups.largest(limit);
    return {
      json: { ...largest, isComplete, keyspace: usage },
      text: [groupsText(largest), ...(usage ? [keyspaceText(usage)] : [])].join('\n\n'),
      failure: isComplete
        ? undefined
        : new ExitError(`interrupted; the groups cover ${progress()}`, EXIT.interrupted),
    };
  });
}

function groupsText({ groups, others }: ReturnType<PrefixGroups['largest']>): string {
  const cells = ({ keys, bytes, keysWithoutTtl }: Tally) =>
    [keys, bytes, keysWithoutTtl].map(String);
  return tableText([
    ['KEYS', 'BYTES', 'NEVER_EXPIRE', 'DATABASE', 'PREFIX'],
    ...groups.map((group) => [
      ...cells(group),
      String(group.database),
      printableName(group.pattern),
    ]),
    ...(others.keys > 0 ? [[...cells(others), 'any', '(all others)']] : []),
  ]);
}

function keyspaceText(usage: MemoryUsage): string {
  const { limitBytes, freeBytes } = usage;
  const rows = [
    ['WHOLE KEYSPACE', 'COUNT', 'BYTES'],
    ['Keys, also expired ones not yet removed', usage.keys, usage.keyBytes],
    ['Reservations and lock holders', usage.reservations, usage.reservationBytes],
    ['Request IDs', usage.requestIds, usage.requestBytes],
    ['Client sessions', usage.sessions, usage.sessionBytes],
  ];
  if (freeBytes !== undefined) {
    rows.push(
      ['Limit', '', limitBytes ?? "none; it shares the group's budget"],
      ['Free for keys and reservations', '', freeBytes],
    );
  }
  return tableText(rows.map((row) => row.map(String)));
}
