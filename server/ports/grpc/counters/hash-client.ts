import type { ChannelCredentials, ChannelOptions, Metadata } from '@grpc/grpc-js';
import {
  MaintenanceServiceClient,
  type GetStateHashResponse,
} from '../../../../proto/gen/atomic/v1/atomic.ts';
import { ChannelPool } from '../../../../proto/grpc/channel-pool.ts';
import { peerAddress, type PeerId } from '../../../raft/index.ts';
import type { ClockSkews } from '../../../atomic/clock-skews.ts';
import type { Settings } from '../../../atomic/state/settings.ts';

const TIMEOUT_MS = 2_000;

/** A rescheduled member keeps its name but gets a new address, so resolve and reconnect quickly. */
const CHANNEL_OPTIONS: ChannelOptions = {
  'grpc.dns_min_time_between_resolutions_ms': 1_000,
  'grpc.max_reconnect_backoff_ms': 2_000,
};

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
      CHANNEL_OPTIONS,
      (...args) => new MaintenanceServiceClient(...args),
    );
  }

  /**
   * Resolves to undefined if the member has no hash for `index`; rejects if it does not respond.
   */
  fetchHash(peer: PeerId, index: number): Promise<bigint | undefined> {
    const client = this.#clients.to(peerAddress(peer));
    const deadline = Date.now() + TIMEOUT_MS;
    return new Promise((resolve, reject) => {
      const received = (error: Error | null, response?: GetStateHashResponse) => {
        if (error !== null) reject(error);
        else resolve(response?.found === true ? response.hash : undefined);
      };
      const request = { group: this.#group, index };
      client.getStateHash(request, this.#metadata(), { deadline }, received);
    });
  }

  /**
   * Resolves to the settings that the member desires, and records the skew of its clock. Rejects if
   * it does not respond.
   */
  fetchSettings(peer: PeerId): Promise<Settings> {
    const client = this.#clients.to(peerAddress(peer));
    const sentMs = Date.now();
    const deadline = sentMs + TIMEOUT_MS;
    return new Promise((resolve, reject) => {
      const request = { group: this.#group };
      client.getDesiredSettings(request, this.#metadata(), { deadline }, (error, response) => {
        if (error !== null) {
          reject(error);
          return;
        }
        const { wallTimeMs: peerMs, ...settings } = response;
        const receivedMs = Date.now();
        if (peerMs !== undefined) this.#skews.record(peer, { peerMs, sentMs, receivedMs });
        resolve(settings);
      });
    });
  }

  [Symbol.dispose](): void {
    this.#clients[Symbol.dispose]();
  }
}
