import { setTimeout as sleep } from 'node:timers/promises';
import { MaintenanceServiceService as METHODS } from '../../../../proto/gen/atomic/v1/atomic.ts';
import type { PeerId } from '../../../raft/index.ts';
import type { ClockSkews } from '../../../atomic/clock-skews.ts';
import type { ContinuityReport } from '../../../atomic/service/sequences/continuity.ts';
import type { MemberSettings } from '../../../atomic/state/settings.ts';
import type { MemberChannels } from '../../../raft/transport/member-channels.ts';
import type { SequenceRule } from '../../../../common/counters/sequences.ts';
import { asMember, type UnaryMethod } from '../../../../common/grpc/unary-call.ts';

const TIMEOUT_MS = 2_000;
/** A running member responds well within this time, unless the connection to it is stale. */
const PROMPT_RESPONSE_MS = 250;

/** Calls the maintenance service of other members, for the self-check, the settings, the sequences and Lua. */
export class MaintenanceClient {
  readonly #group: string;
  readonly #members: MemberChannels;
  readonly #skews: ClockSkews;

  constructor(group: string, members: MemberChannels, skews: ClockSkews) {
    this.#group = group;
    this.#members = members;
    this.#skews = skews;
  }

  /**
   * Resolves to undefined if the member has no hash for `index`; rejects if it does not respond.
   */
  async fetchHash(peer: PeerId, index: number): Promise<bigint | undefined> {
    const request = { group: this.#group, index };
    const { found, hash } = await this.#call(peer, METHODS.getStateHash, request);
    return found ? hash : undefined;
  }

  /** Makes the member load Lua if this one has, and resolves to whether it has Lua. Rejects if it does not respond. */
  async exchangeLuaUse(peer: PeerId, hasLua: boolean): Promise<boolean> {
    const request = { group: this.#group, hasLua };
    const response = await this.#call(peer, METHODS.getDesiredSettings, request);
    return response.hasLua === true;
  }

  /**
   * Rejects if the member does not respond. A new leader waits only a second for this call, and the
   * shared channel may still lead to the member's former address, or wait to reconnect. Without a prompt
   * response, the call is therefore repeated on a new connection.
   */
  async fetchContinuity(peer: PeerId): Promise<ContinuityReport> {
    const call = (channels: MemberChannels): Promise<ContinuityReport> =>
      channels.call(peer, asMember(METHODS.getContinuity), { group: this.#group }, TIMEOUT_MS);
    const first = call(this.#members);
    const timeout = sleep(PROMPT_RESPONSE_MS, undefined, { ref: false });
    const report = await Promise.race([first.catch(() => undefined), timeout]);
    if (report !== undefined) return report;
    using separate = this.#members.separate();
    return await Promise.any([first, call(separate)]).catch(() => first);
  }

  /**
   * Resolves to the settings that the member desires, and records the skew of its clock. Rejects if
   * it does not respond.
   */
  async fetchSettings(
    peer: PeerId,
  ): Promise<MemberSettings & { readonly sequences: readonly SequenceRule[] }> {
    const sentMs = Date.now();
    const request = { group: this.#group };
    const response = await this.#call(peer, METHODS.getDesiredSettings, request);
    const { wallTimeMs: peerMs, ...settings } = response;
    delete settings.hasLua;
    if (peerMs !== undefined) this.#skews.record(peer, { peerMs, sentMs, receivedMs: Date.now() });
    return settings;
  }

  #call<Request, Response>(
    peer: PeerId,
    method: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    return this.#members.call(peer, asMember(method), request, TIMEOUT_MS);
  }
}
