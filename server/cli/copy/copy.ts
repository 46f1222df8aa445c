// A copy scans its source three times: to find all obstacles, to write, and to verify. It keeps no list
// of keys. See docs/guides/migration.md.
import { randomUUID } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { MembershipClient } from '../../../client/admin/membership-client.ts';
import { ruleText } from '../../../common/counters/sequences.ts';
import { messageOf } from '../../../common/model/error.ts';
import { keyOf } from '../../ports/resp/commands/arguments.ts';
import { EXIT, ExitError } from '../exit-code.ts';
import { pauseFor, type Terminal } from '../terminal.ts';
import { AtomicraftStore } from './atomicraft-store.ts';
import { bytesOf, Connection, infoOf, isKvrocks } from './connection.ts';
import type { Address, Endpoint } from './endpoint.ts';
import { KvrocksStore } from './kvrocks-store.ts';
import { clusterViewOf } from './redis-cluster.ts';
import { RedisStore } from './redis-store.ts';
import type { RetryLimits } from './retry.ts';
import { prefixesFor, RuleAdmin } from './rules.ts';
import { Scan, type ScanOptions, type Side } from './scan.ts';
import type { Survey } from './store.ts';
import type { Tally } from './tally.ts';
import { EXPIRY_TOLERANCE_MS } from './comparison.ts';
import { buildCopyCommand, type Write } from './writes.ts';

/** The flags of `atomic copy`. */
export type CopyOptions = RetryLimits & {
  readonly from: Endpoint;
  readonly to: Endpoint;
  readonly admin: MembershipClient | undefined;
  readonly match: string;
  readonly dryRun: boolean;
  readonly replace: boolean;
  readonly skipUnsupported: boolean;
};

/** A failover or a slow write shifts TTLs, which a further round of writing and verifying corrects. */
const ROUNDS_MAX = 4;
/** The least time between the first scan and the last. A small copy would fit between two writes. */
const OBSERVATION_MS = 2_000;
const PROGRESS_INTERVAL_MS = 2_000;
const DIFFERENT_KEYS =
  'some keys have different values at the target; add --replace to overwrite them. Do not ' +
  'add it if applications already use the target, because a lowered counter repeats ' +
  'numbers';

/**
 * Copies and verifies the selected keys, or only reports on them in a dry run.
 *
 * @throws ExitError, whose code says whether the target may have been written.
 */
export async function copyKeys(options: CopyOptions, terminal: Terminal): Promise<void> {
  const { from, to, signal } = options;
  if (from.database === undefined && to.database !== undefined)
    throw new ExitError('only --to names a database; name one in --from too', EXIT.badInput);
  using connections = new DisposableStack();
  let copy: Copy | undefined;
  try {
    const source = await openSide(from, options, connections);
    const target = await openSide(
      { ...to, database: to.database ?? from.database },
      options,
      connections,
    );
    checkSides(source, target);
    copy = new Copy(source, target, options, terminal);
    await copy.run();
  } catch (error) {
    if (signal.aborted) throw new ExitError('interrupted; repeat the copy', EXIT.interrupted);
    if (copy?.hasWritten !== true)
      throw new ExitError(`${messageOf(error)}. Nothing was written`, EXIT.failed);
    const state = 'The copy is incomplete; repeat it before you use the target';
    throw new ExitError(`${messageOf(error)}. ${state}`, EXIT.unknownOutcome);
  }
}

async function openSide(
  endpoint: Endpoint,
  limits: RetryLimits,
  connections: DisposableStack,
): Promise<Side> {
  const connect = (address: Address): Connection =>
    connections.use(new Connection(endpoint, limits, address));
  const seed = connect(endpoint);
  const info = infoOf(await seed.call('INFO'));
  // Envoy claims to be a cluster, but has no role. The survey rejects it as a proxy.
  const isCluster = info.get('cluster_enabled') === '1' && info.has('role');
  const cluster = isCluster ? await clusterViewOf(seed) : undefined;
  const OtherStore = isKvrocks(info) ? KvrocksStore : RedisStore;
  const store = info.has('atomicraft_version')
    ? new AtomicraftStore(seed)
    : new OtherStore(endpoint, cluster, connect);
  return { store, survey: await store.survey(), database: endpoint.database };
}

function checkSides(source: Side, target: Side): void {
  const [from, to] = [source.survey.keyspace, target.survey.keyspace];
  if (from === undefined && to === undefined)
    throw new Error('neither side is an Atomicraft server; check --from and --to');
  if (
    from?.leaderId === to?.leaderId &&
    from?.name === to?.name &&
    source.database === target.database
  )
    throw new Error('the source and the target are the same; check --from and --to');
}

class Copy {
  hasWritten = false;
  readonly #source: Side;
  readonly #target: Side;
  readonly #options: CopyOptions;
  readonly #terminal: Terminal;
  readonly #admin: RuleAdmin;
  #firstScan: Scan | undefined;

  constructor(source: Side, target: Side, options: CopyOptions, terminal: Terminal) {
    this.#source = source;
    this.#target = target;
    this.#options = options;
    this.#terminal = terminal;
    this.#admin = new RuleAdmin(options.admin, options);
  }

  async run(): Promise<void> {
    await this.#warnOfRisks();
    const plan = await this.#plan();
    if (this.#options.dryRun) {
      this.#terminal.print(`Dry run: ${plan.pending} to copy, ${plan.counts.unsupported} to skip`);
      return;
    }
    const verifyAt = performance.now() + OBSERVATION_MS;
    let tally = plan;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      if (tally.pending > 0) await this.#scan('Copying', { write: this.#write });
      await pauseFor(Math.max(0, verifyAt - performance.now()), this.#options.signal);
      tally = await this.#scan('Verifying');
      // Another writer is using the target. Its values must not be replaced again.
      if (tally.pending === 0 || tally.counts.different > 0) break;
    }
    const { unsupported } = tally.counts;
    if (tally.pending > 0 || (unsupported > 0 && !this.#options.skipUnsupported)) {
      this.#terminal.print(tally.report());
      throw new Error(failureOf(tally));
    }
    // At the exit, the source must have no key that the target lacks.
    if (tally.counts.expiring > 0) await pauseFor(EXPIRY_TOLERANCE_MS, this.#options.signal);
    this.#options.signal.throwIfAborted();
    for (const rule of (await this.#targetRules(tally)).values()) {
      if (rule.highest <= rule.ceiling) continue;
      this.#warn(
        `a sequence with ${ruleText(rule)} is above the target's range, and issues no numbers ` +
          'until the next range is granted; without Kubernetes, run atomic admin take_ranges',
      );
    }
    this.#terminal.print(summaryOf(plan, tally));
  }

  async #warnOfRisks(): Promise<void> {
    for (const warning of [...this.#source.survey.warnings, ...this.#target.survey.warnings])
      this.#warn(warning);
    for (const rule of (await this.#sourceRules()).values()) {
      if (rule.floor === 0n) continue;
      this.#warn(
        `sequences with ${ruleText(rule)} must continue above ${rule.floor}. The copy cannot ensure ` +
          'that for a key that a restore or a recovery has lost, and that the target lacks too. ' +
          `Set each such key to ${rule.floor} at the target, or it will repeat numbers`,
      );
    }
  }

  /** @throws Error with all that would keep the copy from succeeding. */
  async #plan(): Promise<Tally> {
    const { freeBytes } = this.#target.survey;
    const tally = await this.#scan('Checking');
    const { counts } = tally;
    const neededBytes = Math.max(0, tally.neededBytes);
    const room = freeBytes === Infinity ? 'no limit' : `${freeBytes} free`;
    const fit = neededBytes > freeBytes ? 'does not fit' : 'fits';
    this.#terminal.print(tally.report());
    this.#terminal.print(`Memory: about ${neededBytes} bytes, which ${fit} (${room})`);
    if (tally.lowered > 0 && this.#options.replace) {
      this.#warn(
        `--replace lowers ${tally.lowered} of the target's counters, which can repeat numbers; ` +
          'check that --from is the side that applications used last',
      );
    }
    const problems: string[] = [];
    if (tally.keys === 0)
      problems.push(
        'no key is selected; check --match, and the server, user and database of --from',
      );
    if (counts.unsupported > 0 && !this.#options.skipUnsupported)
      problems.push(
        'some keys cannot be copied, for the reasons above. If a lock or a reservation holds a ' +
          'key, wait until it ends. Leave out other such keys with --match or --skip-unsupported',
      );
    if (counts.different > 0 && !this.#options.replace) problems.push(DIFFERENT_KEYS);
    if (neededBytes > freeBytes)
      problems.push("the keys do not fit; raise the target's memory limit");
    await this.#targetRules(tally).catch((error: unknown) => problems.push(messageOf(error)));
    await this.#checkHashes(tally).catch((error: unknown) => problems.push(messageOf(error)));
    if (problems.length > 0) throw new Error(problems.join('\natomic: '));
    return tally;
  }

  /** @throws Error if the target is a group that rejects hashes until its upgrade is finished. */
  async #checkHashes({ hasHashes }: Tally): Promise<void> {
    const { store, survey } = this.#target;
    if (hasHashes && survey.keyspace !== undefined)
      await store.nodeOf('').call('HLEN', randomUUID());
  }

  /** @throws Error if the scan may have missed keys, or has found others than the first. */
  async #scan(title: string, writer: Pick<ScanOptions, 'write'> = {}): Promise<Tally> {
    let shownAt = performance.now();
    const onProgress = (keys: number): void => {
      if (performance.now() - shownAt < PROGRESS_INTERVAL_MS) return;
      shownAt = performance.now();
      const total = this.#firstScan === undefined ? '' : ` of ${this.#firstScan.tally.keys}`;
      this.#terminal.warn(`${title}: ${keys}${total} keys`);
    };
    this.#terminal.warn(`${title}...`);
    const scan = new Scan({
      source: this.#source,
      target: this.#target,
      pattern: bytesOf(this.#options.match),
      rules: await this.#sourceRules(),
      onProgress,
      ...writer,
    });
    await scan.run();
    const { times } = await surveyAgain(this.#source, 'source');
    await surveyAgain(this.#target, 'target');
    const first = (this.#firstScan ??= scan);
    if (times.every((now, at) => scan.digests[at]?.after(now) === first.digests[at]?.after(now)))
      return scan.tally;
    throw new Error('the source changed during the copy; stop its writers, and add --replace');
  }

  readonly #write = async (
    node: Connection,
    database: number,
    needed: readonly Write[],
  ): Promise<void> => {
    const { store, survey } = this.#target;
    const writes = needed.filter(
      ({ comparison }) => comparison !== 'different' || this.#options.replace,
    );
    this.hasWritten ||= writes.length > 0;
    const requests = writes
      .filter(({ guard }) => guard !== 'rule')
      // Our servers need a round trip to the leader whenever a script follows a plain command.
      .sort(
        (first, second) =>
          Number(second.source.type === 'string') - Number(first.source.type === 'string'),
      )
      .map((write) => buildCopyCommand(store.nameOf(write.key), write));
    await node.send(database, requests);
    const sequences = writes
      .filter(({ guard }) => guard === 'rule')
      .map(({ key, source }) => ({ key: keyOf(key), value: BigInt(source.bytes) }));
    await this.#admin.raise(survey, database, sequences);
  };

  /** A closed rule does not know which numbers it has issued, even if it has no key left. */
  #sourceRules(): Promise<ScanOptions['rules']> {
    const { survey } = this.#source;
    const prefixes = prefixesFor(survey, bytesOf(this.#options.match));
    return this.#admin.rulesOf(survey, prefixes, ['open', 'pending']);
  }

  #targetRules({ prefixes }: Tally): Promise<ScanOptions['rules']> {
    return this.#admin.rulesOf(this.#target.survey, [...prefixes], ['open']);
  }

  #warn(text: string): void {
    this.#terminal.warn(`atomic: warning: ${text}`);
  }
}

function failureOf({ counts }: Tally): string {
  const failure = 'the verification failed; stop all writers and evictions on both sides';
  if (counts.drifted === 0) return failure;
  return (
    `${failure}. TTLs also differ if writes take over ${EXPIRY_TOLERANCE_MS} ms to reach the ` +
    'target; then reduce its load'
  );
}

function summaryOf(plan: Tally, last: Tally): string {
  const { equal, higher, unsupported } = last.counts;
  const counts = `${plan.pending} copied, ${unsupported} skipped, ${equal + higher} verified`;
  const hasExpired = equal + higher + unsupported < plan.keys;
  return `Done: ${counts}${hasExpired ? '; the other keys have expired' : ''}`;
}

async function surveyAgain({ store, survey }: Side, role: Endpoint['role']): Promise<Survey> {
  const current = await store.survey();
  if (current.topology === survey.topology) return current;
  const [event, remedy] =
    survey.keyspace === undefined
      ? ['evicted keys or restarted', 'check that it has all its keys, and raise its maxmemory']
      : ['changed or closed its sequence rules', 'wait until it is stable'];
  throw new Error(`the ${role} has ${event} during the copy; ${remedy}`);
}
