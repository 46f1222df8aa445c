import { Buffer } from 'node:buffer';
import type { ScriptCache } from '../commands/script-cache.ts';
import type { Reply } from '../protocol/reply.ts';
import { decodeOutcomes, encodeStep, type Step, type StepPlan } from './step.ts';

/** A procedure takes no further command once it has this many commands or bytes. */
const COMMANDS_MAX = 256;
const BYTES_MAX = 64 * 1_024;
/** A transaction that needs more gets NOSCRIPT for its last scripts. */
const SOURCES_BYTES_MAX = 1 << 20;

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
  readonly #plans: (Reply | StepPlan)[] = [];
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
    return this.#plans.filter((plan) => typeof plan !== 'string').length;
  }

  add(plan: Reply | StepPlan): void {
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
      .map((plan) => (typeof plan === 'string' ? plan : failure))
      .join('');
  }

  #sourcesOf(digests: readonly string[]): string[] {
    let bytes = 0;
    return [...new Set(digests)]
      .map((digest) => this.#scripts.get(digest) ?? '')
      .filter(({ length }) => (bytes += length) <= SOURCES_BYTES_MAX);
  }
}
