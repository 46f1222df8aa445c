import type {
  CloseSessionResponse,
  RegisterSessionResponse,
} from '../../proto/gen/atomic/v1/atomic.ts';
import { callOnce, type GroupAccess } from '../connection/unary-call.ts';
import type { Failure } from '../routing/retry.ts';
import type { Batch } from './batch.ts';
import { WriteNumbering } from './write-numbering.ts';

/** The timeout of a registration. It doubles after each failure, up to `last`. */
const REGISTER_TIMEOUT_MS = { first: 2_000, last: 8_000 };
/** Limits how long closing the client waits. The servers eventually evict an unreleased session. */
const RELEASE_TIMEOUT_MS = 1_000;

/** The registered session within which a client numbers its writes. */
export class WriteSession {
  readonly #access: GroupAccess;
  #numbering: WriteNumbering | undefined;
  #registration: Promise<unknown> | undefined;
  /** Registrations that have failed in a row. */
  #failures = 0;

  constructor(access: GroupAccess) {
    this.#access = access;
  }

  /** Undefined until the session is registered. */
  get numbering(): WriteNumbering | undefined {
    return this.#numbering;
  }

  get isRegistering(): boolean {
    return this.#registration !== undefined;
  }

  get failures(): number {
    return this.#failures;
  }

  /** Makes one attempt to register at `address`. Returns the failure, if any. */
  async register(address: string, signal: AbortSignal): Promise<Failure | undefined> {
    const { first, last } = REGISTER_TIMEOUT_MS;
    const registration = callOnce<RegisterSessionResponse>(
      this.#access,
      (service, ...rest) => service.registerSession({}, ...rest),
      { address, timeoutMs: Math.min(last, first * 2 ** this.#failures), signal },
    );
    this.#registration = registration;
    const result = await registration;
    this.#registration = undefined;
    this.#failures = result.ok ? 0 : this.#failures + 1;
    if (!result.ok) return result.failure;
    this.#numbering = new WriteNumbering(result.response.sessionId);
    return undefined;
  }

  /** Whether the batch was numbered within the current session. */
  owns({ numbers }: Batch): boolean {
    return numbers !== undefined && numbers.sessionId === this.#numbering?.sessionId;
  }

  /** Records that the batch will not be resent. */
  release(batch: Batch): void {
    if (batch.numbers !== undefined && this.owns(batch)) this.#numbering?.release(batch.numbers);
  }

  /** Drops a session that no longer exists on the servers. */
  forget(): void {
    this.#numbering = undefined;
  }

  /** Releases the session on the servers. Failures are ignored. */
  async close(address: string): Promise<void> {
    const sessionId = this.#numbering?.sessionId;
    this.forget();
    if (sessionId === undefined) return;
    await callOnce<CloseSessionResponse>(
      this.#access,
      (service, ...rest) => service.closeSession({ sessionId }, ...rest),
      { address, timeoutMs: RELEASE_TIMEOUT_MS },
    );
  }
}
