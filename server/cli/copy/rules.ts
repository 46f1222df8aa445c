import type { MembershipClient } from '../../../client/admin/membership-client.ts';
import { MembershipError } from '../../../client/errors/membership-error.ts';
import {
  ruleText,
  SEQUENCE_SET_KEYS_MAX,
  type SequenceStatus,
  type SequenceValue,
} from '../../../common/counters/sequences.ts';
import { messageOf } from '../../../common/model/error.ts';
import { keyOf } from '../../ports/resp/commands/arguments.ts';
import { printableName } from '../terminal.ts';
import { bytesOf } from './connection.ts';
import { literalPrefixOf } from './key-pages.ts';
import { withRetries, type RetryLimits } from './retry.ts';
import type { Survey } from './store.ts';

/** Returns the prefix of the rule that covers a key on one side, if any. */
export function prefixOver({ keyspace }: Survey, key: string): string | undefined {
  if (keyspace === undefined || keyspace.rules.length === 0) return undefined;
  const name = bytesOf(keyOf(key));
  return keyspace.rules.find(({ prefix }) => name.startsWith(prefix))?.prefix;
}

/** Returns the prefixes of the rules under which a pattern may select keys. */
export function prefixesFor({ keyspace }: Survey, pattern: string): string[] {
  const literal = literalPrefixOf(pattern);
  return (keyspace?.rules ?? [])
    .map(({ prefix }) => prefix)
    .filter(
      (prefix) => literal.startsWith(prefix) || (literal !== pattern && prefix.startsWith(literal)),
    );
}

/** The calls that only the administrator may make. */
export class RuleAdmin {
  readonly #client: MembershipClient | undefined;
  readonly #limits: RetryLimits;
  #hasResponded = false;

  constructor(client: MembershipClient | undefined, limits: RetryLimits) {
    this.#client = client;
    this.#limits = limits;
  }

  /**
   * Returns some rules of one side by their prefixes.
   *
   * @throws Error without a connection to that side's group, or if a rule is in none of `states`.
   */
  async rulesOf(
    { keyspace }: Survey,
    prefixes: readonly string[],
    states: readonly SequenceStatus['state'][],
  ): Promise<Map<string, SequenceStatus>> {
    const found = new Map<string, SequenceStatus>();
    if (keyspace === undefined || prefixes.length === 0) return found;
    const listed = await this.#call((client) => client.listSequences());
    for (const { prefix, token } of keyspace.rules) {
      if (!prefixes.includes(prefix)) continue;
      const rule = listed.find(
        (one) => one.keyspace === keyspace.name && bytesOf(one.prefix) === prefix,
      );
      // A token is random, so not even a group that was restored from this one has it.
      if (rule?.token !== token)
        throw new Error(
          "the administrator's connection is to another group; check --conf or --url",
        );
      if (!states.includes(rule.state)) {
        throw new Error(
          `the rule for ${ruleText(rule)} is ${rule.state}; wait for its next range, or without ` +
            'Kubernetes run `atomic admin take_ranges`',
        );
      }
      found.set(prefix, rule);
    }
    return found;
  }

  /** Raises keys of one side. That cannot be undone, so no other group may receive the call. */
  async raise(side: Survey, database: number, values: readonly SequenceValue[]): Promise<void> {
    const keyspace = side.keyspace?.name ?? '';
    const prefixes = values.flatMap(({ key }) => prefixOver(side, bytesOf(key)) ?? []);
    await this.rulesOf(side, prefixes, ['open']);
    for (let from = 0; from < values.length; from += SEQUENCE_SET_KEYS_MAX) {
      const part = values.slice(from, from + SEQUENCE_SET_KEYS_MAX);
      const results = await this.#call((client) => client.setSequences(keyspace, part, database));
      for (const [at, { outcome }] of results.entries()) {
        if (outcome === 'raised' || outcome === 'unchanged') continue;
        const name = printableName(part[at]?.key ?? '');
        throw new Error(`the target rejected the sequence ${name} (${outcome}); see --dry-run`);
      }
    }
  }

  async #call<T>(call: (client: MembershipClient) => Promise<T>): Promise<T> {
    const client = this.#client;
    const need = "sequences need the administrator's connection";
    const remedy = "give --conf and --auth-secret-file, or run this in a member's pod";
    if (client === undefined) throw new Error(`${need}; ${remedy}`);
    const isTransient = (error: unknown): boolean =>
      this.#hasResponded && error instanceof MembershipError;
    try {
      const result = await withRetries(this.#limits, isTransient, () => call(client));
      this.#hasResponded = true;
      return result;
    } catch (cause) {
      throw new Error(`${need}, which failed: ${messageOf(cause)}; ${remedy}`, { cause });
    }
  }
}
