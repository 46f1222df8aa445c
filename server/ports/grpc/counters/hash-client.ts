import type { ChannelCredentials, Metadata } from '@grpc/grpc-js';
import {
  MaintenanceServiceClient,
  MaintenanceServiceService as METHODS,
} from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ChannelPool, MEMBER_QUERY_OPTIONS } from '../../../../proto/grpc/channel-pool.ts';
import { unaryCall, type UnaryMethod } from '../../../../proto/grpc/unary-call.ts';
import { peerAddress, type PeerId } from '../../../raft/index.ts';
import type { ClockSkews } from '../../../atomic/clock-skews.ts';
import type { MemberSettings } from '../../../atomic/state/settings.ts';

const TIMEOUT_MS = 2_000;

/** Calls the maintenance service of other members, for the self-check and the settings. */
export class HashClient implements Disposable {
  readonly #group: string;
  readonly #metadata: () => Metadata;
  readonly #skews: ClockSkews;
  readonly #clients: ChannelPool<MaintenanceServiceClient>;

  /** @param metadata - returns the metadata of a call, with the shared secret. */
  constructor(
    group: string,
    credentials: ChannelCredentials,
    metadata: () => Metadata,
    skews: ClockSkews,
  ) {
    this.#metadata = metadata;
    this.#group = group;
    this.#skews = skews;
    this.#clients = new ChannelPool(
      credentials,
      MEMBER_QUERY_OPTIONS,
      (...args) => new MaintenanceServiceClient(...args),
    );
  }

  /**
   * Resolves to undefined if the member has no hash for `index`; rejects if it does not respond.
   */
  async fetchHash(peer: PeerId, index: number): Promise<bigint | undefined> {
    const { found, hash } = await this.#call(peer, METHODS.getStateHash, {
      group: this.#group,
      index,
    });
    return found ? hash : undefined;
  }

  /**
   * Resolves to the settings that the member desires, and records the skew of its clock. Rejects if
   * it does not respond.
   */
  async fetchSettings(peer: PeerId): Promise<MemberSettings> {
    const sentMs = Date.now();
    const response = await this.#call(peer, METHODS.getDesiredSettings, { group: this.#group });
    const { wallTimeMs: peerMs, ...settings } = response;
    if (peerMs !== undefined) this.#skews.record(peer, { peerMs, sentMs, receivedMs: Date.now() });
    return settings;
  }

  [Symbol.dispose](): void {
    this.#clients[Symbol.dispose]();
  }

  #call<Request, Response>(peer: PeerId, method: UnaryMethod<Request, Response>, request: Request) {
    const options = { metadata: this.#metadata(), timeoutMs: TIMEOUT_MS };
    return unaryCall(this.#clients.to(peerAddress(peer)), method, request, options);
  }
}
