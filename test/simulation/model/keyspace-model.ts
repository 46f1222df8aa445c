import { KeysModel } from './keys-model.ts';
import { SessionsModel } from './sessions-model.ts';

/** The reference model of one keyspace. */
export class KeyspaceModel {
  readonly name: string;
  readonly keys = new KeysModel();
  sessions = new SessionsModel();
  requestBytes = 0;
  /** Includes expired request IDs, which use capacity until they are swept. */
  readonly #requests = new Map<string, { readonly expiresAt: number; readonly bytes: number }>();

  constructor(name: string) {
    this.name = name;
  }

  /** A deletion keeps the request IDs, so that a retry does not run again. */
  delete(): void {
    this.keys.clear();
    this.sessions = new SessionsModel();
  }

  remembers(requestId: string): boolean {
    return (this.#requests.get(requestId)?.expiresAt ?? 0) > this.keys.timeMs;
  }

  remember(requestId: string, expiresAt: number, bytes: number): void {
    this.#requests.set(requestId, { expiresAt, bytes });
    this.requestBytes += bytes;
  }

  forget(requestId: string): void {
    this.requestBytes -= this.#requests.get(requestId)?.bytes ?? 0;
    this.#requests.delete(requestId);
  }

  sweepRequests(): void {
    for (const requestId of this.#requests.keys()) {
      if (!this.remembers(requestId)) this.forget(requestId);
    }
  }
}
