/** A request that the API server rejected, or that got no response (`code` 0). */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  /** HTTP status; 0 if there was no response. */
  readonly code: number;
  /** The API's machine-readable reason, such as `Conflict`; empty when there is none. */
  readonly reason: string;
  /** Delay before the next attempt, from the Retry-After header. */
  readonly retryAfterMs: number | undefined;

  constructor(
    message: string,
    details: {
      readonly code: number;
      readonly reason?: string;
      readonly retryAfterMs?: number | undefined;
      readonly cause?: unknown;
    },
  ) {
    super(message, { cause: details.cause });
    this.code = details.code;
    this.reason = details.reason ?? '';
    this.retryAfterMs = details.retryAfterMs;
  }

  /** True if the object has changed or already exists. The caller should observe it again. */
  get isConflict(): boolean {
    return this.code === 409;
  }

  /** True if validation, admission or a quota rejects every retry until an administrator acts. */
  get isRejection(): boolean {
    return this.code === 400 || this.code === 403 || this.code === 422;
  }

  /** True if the resource version has expired. The caller should list again. */
  get isGone(): boolean {
    return this.code === 410 || this.reason === 'Expired';
  }
}
