import { status } from '@grpc/grpc-js';
import { RELAY_METADATA } from '../../../../common/grpc/unary-call.ts';
import { shortened } from '../../../../common/text/shortened.ts';
import type { Clock } from '../../../raft/clock/clock.ts';
import type { Logger } from '../../../../common/logging/logger.ts';
import type { CallStatus } from './call-status.ts';
import type { Http2Connection } from './http2-connection.ts';
import type { MethodRule } from './method-rules.ts';
import type { ServedCall } from './served-call.ts';
import { RepeatLimit, type RepeatRule } from '../../../../common/logging/log-limiter.ts';

/** The message of an audit line. Neither the logger's level nor its rate limit may drop it. */
export const AUDIT_MESSAGE = 'administrative call';

/** The operator and monitoring tools send the same queries every few seconds. */
const QUERIES: RepeatRule = { linesMax: 1, intervalMs: 600_000, keysMax: 1_024, whenFull: 'log' };
const TEXT_LENGTH_MAX = 1_024;

/** Logs who has called an administrative method, and with which result. */
export class AuditLog {
  readonly #logger: Logger;
  readonly #queries: RepeatLimit;

  constructor(clock: Pick<Clock, 'now'>, logger: Logger) {
    this.#logger = logger;
    this.#queries = new RepeatLimit(clock, QUERIES);
  }

  /**
   * Logs a call when its handler completes or its stream closes. A call that is cancelled and then
   * completes gets both lines.
   */
  watch(connection: Http2Connection, call: ServedCall, rule: MethodRule): void {
    let hasResult = false;
    call.onResult = (result) => {
      hasResult = true;
      this.#record(connection, call, rule, result);
    };
    call.stream.once('close', () => {
      call.guard(() => {
        if (!hasResult) this.#record(connection, call, rule, sentStatusOf(call));
      });
    });
  }

  #record(
    connection: Http2Connection,
    call: ServedCall,
    { isQuery = false }: MethodRule,
    ending: CallStatus,
  ): void {
    const result = status[ending.code];
    const { name } = connection.caller;
    const query = [name, connection.host, call.path, result].join(' ');
    const repeated = isQuery ? this.#queries.admit(query) : 0;
    if (repeated === undefined) return;
    this.#logger.info(AUDIT_MESSAGE, {
      caller: name,
      address: connection.address,
      method: call.path,
      result,
      reason: result === 'OK' ? undefined : bounded(ending.details),
      request: bounded(
        call.request === undefined ? undefined : JSON.stringify(withoutData(call.request), plain),
      ),
      relayTo: bounded(call.headers[RELAY_METADATA]),
      repeated: repeated || undefined,
    });
  }
}

function sentStatusOf({ stream }: ServedCall): CallStatus {
  const { 'grpc-status': code = status.CANCELLED, 'grpc-message': details = '' } = {
    ...stream.sentHeaders,
    ...stream.sentTrailers,
  };
  const known = Object.values(status).find((one) => String(one) === String(code));
  return {
    code: typeof known === 'number' ? known : status.UNKNOWN,
    details: decodeURI(String(details)),
  };
}

/** The bytes of a backup hold the keys and values of all keyspaces. */
function withoutData(request: unknown): unknown {
  if (typeof request !== 'object' || request === null || !('data' in request)) return request;
  return { ...request, data: undefined };
}

function plain(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? String(value) : value;
}

function bounded(text: string | string[] | number | undefined): string | undefined {
  return text === undefined ? undefined : shortened(String(text), TEXT_LENGTH_MAX);
}
