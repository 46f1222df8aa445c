import { Buffer } from 'node:buffer';
import { DIGEST_LENGTH, type ScriptCache } from '../commands/script-cache.ts';
import type { Reply } from '../protocol/reply.ts';
import { decodeOutcomes, encodeStep, type Step, type StepPlan } from './step.ts';

/** A procedure takes no further command once it has this many commands or bytes. */
const COMMANDS_MAX = 256;
const BYTES_MAX = 64 * 1_024;
/** A transaction that needs more is discarded with NOSCRIPT. */
const SOURCES_BYTES_MAX = 1 << 20;
/** The scripts that one procedure fetches from the leader. */
const FETCHES_MAX = 16;

/** A fetch is a step that the connection has not sent, so it has no reply. */
type QueuedStep = StepPlan & { readonly isFetch?: true };

/**
 * Consecutive commands of one connection that the leader evaluates in order. It may evaluate only
 * the first of them; the connection then sends the rest again.
 */
export class Procedure {
  /** When the first command arrived. */
  readonly arrivedAt: number;
  /** The size of the requests. */
  bytes = 0;
  readonly #scripts: ScriptCache;
  readonly #caller: Step['caller'];
  readonly #plans: (Reply | QueuedStep)[] = [];
  readonly #fetched: string[] = [];
  #changesClient = false;
  /** Whether the leader lacks a script of the first step. */
  #suppliesScripts = false;

  constructor(arrivedAt: number, scripts: ScriptCache, caller: Step['caller']) {
    this.arrivedAt = arrivedAt;
    this.#scripts = scripts;
    this.#caller = caller;
  }

  get isOpen(): boolean {
    return !this.#changesClient && this.#plans.length < COMMANDS_MAX && this.bytes < BYTES_MAX;
  }

  /** The number of commands and transactions that wait for the leader. */
  get steps(): number {
    return this.#plans.filter((plan) => typeof plan !== 'string' && plan.isFetch !== true).length;
  }

  add(plan: Reply | StepPlan): void {
    if (typeof plan !== 'string') for (const digest of plan.step.digests) this.#fetch(digest);
    this.#plans.push(plan);
    if (typeof plan === 'string') {
      this.bytes += plan.length;
      return;
    }
    this.#changesClient ||= plan.changesClient === true;
    for (const request of plan.step.requests)
      for (const { length } of request) this.bytes += length;
  }

  /** Encodes the steps that have no outcome yet. */
  encode(): Uint8Array {
    let encoded = '';
    for (const plan of this.#plans) {
      if (typeof plan === 'string') continue;
      const { step } = plan;
      const digests = step.digests.filter((digest) => this.#scripts.get(digest) !== undefined);
      const sources = encoded === '' && this.#suppliesScripts ? this.#sourcesOf(digests) : [];
      encoded += encodeStep({ ...step, caller: this.#caller, digests, sources });
    }
    return Buffer.from(encoded, 'latin1');
  }

  /** Removes the commands that the leader's output completes, and returns their replies. */
  takeReplies(output: Uint8Array): Reply {
    const outcomes = decodeOutcomes(output);
    let replies = '';
    let taken = 0;
    let at = 0;
    for (const plan of this.#plans) {
      if (typeof plan === 'string') {
        replies += plan;
      } else {
        const outcome = outcomes[at++];
        if (outcome === undefined) break;
        this.#suppliesScripts = outcome.status === 'needsScripts';
        if (this.#suppliesScripts) break;
        replies += plan.reply(outcome);
      }
      taken++;
    }
    this.#plans.splice(0, taken);
    return replies;
  }

  /** Removes all commands, and returns their replies after the procedure has failed. */
  takeFailureReplies(failure: Reply): Reply {
    return this.#plans
      .splice(0)
      .map((plan) => (typeof plan === 'string' ? plan : plan.isFetch === true ? '' : failure))
      .join('');
  }

  /**
   * Copies a script that this member lacks from the leader, so that it can supply it to the next one.
   * A leader of version 0.2.0 rejects that step, which affects no other.
   */
  #fetch(digest: string): void {
    if (digest.length !== DIGEST_LENGTH || this.#fetched.length >= FETCHES_MAX) return;
    if (this.#scripts.get(digest) !== undefined || this.#fetched.includes(digest)) return;
    this.#fetched.push(digest);
    this.#plans.push({
      isFetch: true,
      step: { protocols: [2], requests: [['script', 'show', digest]], watched: [], digests: [] },
      reply: ({ replies: [reply = ''] }) => {
        if (reply.startsWith('$')) this.#scripts.add(reply.slice(reply.indexOf('\n') + 1, -2));
        return '';
      },
    });
  }

  #sourcesOf(digests: readonly string[]): string[] {
    let bytes = 0;
    return [...new Set(digests)]
      .map((digest) => this.#scripts.get(digest) ?? '')
      .filter(({ length }) => (bytes += length) <= SOURCES_BYTES_MAX);
  }
}
