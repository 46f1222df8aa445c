import process from 'node:process';
import { Command } from 'commander';
import type { MissingMember, WatchCallsResponse } from '../../../../proto/gen/atomic/v1/watch.ts';
import { jsonOf, printableName, tableText, type Terminal } from '../../terminal.ts';
import { wholeNumber } from '../arguments.ts';
import {
  callerText,
  checkKeyspace,
  droppedText,
  keyspaceHint,
  keyText,
  missingText,
  outcomeText,
  readCalls,
  withWatchFlags,
  type WatchFlags,
} from './call-stream.ts';
import { KeyRanking, type RankedKey, type Ranking } from './key-ranking.ts';

const REFRESH_MS = 3_000;
const CLEAR_SCREEN = '\u001B[H\u001B[2J';
/** A smaller share of a key's calls gets no line of its own, unless it is the largest. */
const SHOWN_SHARE_MIN = 0.2;

type TopFlags = WatchFlags & { readonly limit: number };
type Summary = ReturnType<Period['summary']>;

/** Creates `atomic top`. */
export function topCommand(terminal: Terminal): Command {
  const command = new Command('top')
    .summary('Show the hottest and the most rejected keys, and their callers.')
    .description(
      'Show the keys of one keyspace that get the most calls and the most rejections, with ' +
        'their callers. A rejection is an error or a denial by a limit. The command covers the ' +
        'gRPC and Redis ports of all members. It prints every 3 seconds, or one summary of the ' +
        'whole --duration. Under load, rates are estimated from a sample.',
    )
    .option('--limit <keys>', 'number of keys in each table', wholeNumber(1, 1_000), 10);
  return withWatchFlags(command).action(async (prefix: string) => {
    const flags = command.opts<TopFlags>();
    const warning = await checkKeyspace(flags);
    if (warning !== undefined) terminal.warn(warning);
    const redraws = process.stdout.isTTY && flags.json !== true;
    const isEndless = flags.duration === 0;
    let period = new Period();
    const print = (): void => {
      const summary = period.summary(flags.limit);
      if (summary.members.length === 0) return;
      if (flags.json === true) terminal.print(jsonOf(summary));
      else terminal.print(`${redraws ? CLEAR_SCREEN : ''}${textOf(summary, flags)}\n`);
      if (redraws && warning !== undefined) terminal.warn(warning);
      if (isEndless) period = new Period();
    };
    const receive = (response: WatchCallsResponse): void => {
      period.add(response);
    };
    using _timer = isEndless || redraws ? setInterval(print, REFRESH_MS) : undefined;
    await readCalls(flags, prefix, { stop: terminal.stopSignal(), receive, warn: terminal.warn });
    if (!isEndless) print();
  });
}

/** The responses that one summary covers. */
class Period {
  readonly #hot = new KeyRanking();
  readonly #rejected = new KeyRanking();
  /** The rejected calls without a key, such as refused logins, with their operation as the key. */
  readonly #keyless = new KeyRanking();
  readonly #watchedMs = new Map<string, number>();
  readonly #counts = { matched: 0, reported: 0, dropped: 0 };
  #keyspace = '';
  #missing: readonly MissingMember[] = [];

  add(response: WatchCallsResponse): void {
    const { member, calls, matched } = response;
    this.#keyspace = response.keyspace;
    this.#missing = response.missing;
    this.#watchedMs.set(member, (this.#watchedMs.get(member) ?? 0) + response.intervalMs);
    this.#counts.matched += matched;
    this.#counts.reported += calls.length;
    this.#counts.dropped += response.dropped;
    for (const call of calls) {
      const weight = matched / calls.length;
      this.#hot.add(call, member, weight);
      if (call.outcome === 'ok') continue;
      this.#rejected.add(call, member, weight);
      if (call.key === '') this.#keyless.add({ ...call, key: call.operation }, member, weight);
    }
  }

  summary(limit: number) {
    return {
      keyspace: this.#keyspace,
      durationMs: Math.round(Math.max(0, ...this.#watchedMs.values())),
      members: [...this.#watchedMs.keys()].sort(),
      missing: this.#missing,
      ...this.#counts,
      hot: this.#hot.first(limit, this.#watchedMs),
      rejected: this.#rejected.first(limit, this.#watchedMs),
      rejectedWithoutKey: this.#keyless.first(limit, this.#watchedMs),
    };
  }
}

function textOf(summary: Summary, flags: TopFlags): string {
  const { keyspace, members, missing, matched, reported, dropped, hot, rejected } = summary;
  const all = new Set([...members, ...missing.map(({ member }) => member)]);
  const scope = `${(summary.durationMs / 1_000).toFixed(1)} s at ${members.length} of ${all.size} members`;
  const rates = `${rateText(hot)} calls/s, ${rateText(rejected)} rejected/s`;
  const lines = [`Keyspace ${keyspace}, ${scope}: ${rates}`];
  if (reported < matched) lines.push(`Estimated from a sample of ${reported} of ${matched} calls.`);
  const hint = keyspaceHint(flags, keyspace);
  if (hint !== undefined) lines.push(`Hint: ${hint}`);
  lines.push(...missing.map((each) => `Warning: ${missingText(each)}`));
  if (dropped > 0) lines.push(`Warning: ${droppedText(dropped)}`);
  lines.push(...tableOf(['HOTTEST KEYS', 'CALLS/S'], hot));
  lines.push(...tableOf(['MOST REJECTED KEYS', 'REJECTED/S'], rejected));
  lines.push(...tableOf(['REJECTED WITHOUT A KEY', 'REJECTED/S'], summary.rejectedWithoutKey));
  return lines.join('\n');
}

function tableOf(headings: readonly string[], { keys }: Ranking): string[] {
  if (keys.length === 0) return [];
  const head = [...headings, 'SHARE', 'CALLER', 'OPERATION', 'OUTCOME'];
  return ['', tableText([head, ...keys.flatMap(rowsOf)])];
}

function rowsOf(key: RankedKey): string[][] {
  return key.callers
    .filter(({ share }, at) => at === 0 || share >= SHOWN_SHARE_MIN)
    .map((caller, at) => [
      ...(at === 0 ? [keyText(key), rateText(key)] : ['', '']),
      `${Math.round(100 * caller.share)}%`,
      callerText(caller),
      printableName(caller.operation),
      outcomeText(caller),
    ]);
}

function rateText({ callsPerSecond }: Pick<Ranking, 'callsPerSecond'>): string {
  return callsPerSecond.toFixed(callsPerSecond > 0 && callsPerSecond < 10 ? 1 : 0);
}
