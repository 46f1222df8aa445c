import { resultAt, type ResultColumns } from '../../../common/counters/results.ts';
import type { Sender } from '../../../common/session/sender.ts';
import { FIELD_BYTES } from '../../../common/counters/rows.ts';
import { encodeRows, joinRows } from '../../../common/counters/row-writer.ts';
import { parsePosition } from '../../../common/model/commit-position.ts';
import { Availability, TICK_INTERVAL_MS } from '../../../server/atomic/forwarding/availability.ts';
import { DEFAULT_KEYSPACE } from '../../../common/model/keyspace.ts';
import { ForwardingRouter, type RouterOptions } from '../../../server/atomic/forwarding/router.ts';
import { detailOf } from '../../../common/grpc/failure.ts';
import type { Failure } from '../../../common/counters/failure.ts';
import type { Proposal } from '../../../server/atomic/proposal.ts';
import type {
  Call,
  CounterPage,
  CounterService,
  LinkService,
  WriteCall,
} from '../../../common/counters/service.ts';
import { AtomicServiceCore } from '../../../server/atomic/service/service-core.ts';
import type { AtomicStateMachine } from '../../../server/atomic/state-machine.ts';
import { SelfCheck, type SelfCheckOptions } from '../../../server/atomic/self-check.ts';
import { OriginMetadata } from '../../../server/ports/grpc/counters/origin.ts';
import { LockWait } from '../../../server/ports/resources/lock-wait.ts';
import { fail, silentLogger, type Clock, type Problems } from '../../../server/raft/index.ts';
import type { Node } from '../../../server/raft/node/node.ts';
import { OpenCalls } from '../checkers/open-calls.ts';
import type { Verifier } from '../checkers/verifier.ts';
import type {
  CounterRequest,
  CounterResponse,
  RequestEnvelope,
} from '../clients/counter-service.ts';
import { SEPARATOR, isUnique, type Write } from '../clients/write-identity.ts';
import { replaced, type Bug } from '../mutants/bug.ts';
import type { Confirmations } from '../procedures/confirmations.ts';
import { decodeOutput, encode } from '../procedures/encoding.ts';
import { SimulatedEvaluator } from '../procedures/evaluator.ts';
import type { Settings } from '../settings.ts';
import { Barriers } from './barriers.ts';
import { NEXT_RELEASE } from '../model/next-release.ts';
import type { LockResult } from '../../../common/counters/locks.ts';
import type { LockOrder } from '../locks/lock-order.ts';

/** Shorter than the client's timeout, so that clients receive "outcome unknown" responses. */
const REQUEST_TIMEOUT_MS = 2_000;
/** How long a server that is stopping waits for its own and for forwarded calls. */
const DRAIN_MS_MAX = 200;
const DRAIN_POLL_MS = 10;
const SELF_CHECK_INTERVAL_MS = 5_000;

export type FrontParts = {
  readonly node: Node<Proposal>;
  readonly machine: AtomicStateMachine;
  readonly clock: Clock;
  readonly wallTimeMs: () => number;
  readonly forwarding: RouterOptions['connect'];
  readonly fetchHash: SelfCheckOptions['fetchHash'];
  readonly problems: Problems;
  readonly settings: Settings;
  readonly keyspaceLimits: Settings['keyspaceLimits'];
  /** Differs for each start of each server. */
  readonly processName: string;
  readonly confirmations: Confirmations;
  readonly lockOrder: LockOrder;
  readonly hashSeed: Uint8Array;
  readonly drawSessionId: () => number;
  readonly onBarred: (write: Write) => void;
  readonly verifier: Verifier;
  readonly bug: Bug;
};

/** What the calls of one keyspace's clients pass through. */
type Entrance = { readonly service: CounterService; readonly barriers: Barriers | undefined };

/** The layers of one server above its Raft node: the local service, the router and the self-check. */
export class CounterFront {
  readonly core: AtomicServiceCore;
  readonly origin: OriginMetadata;
  /** The local service as the routers see it. */
  readonly localOf: (keyspace: string) => LinkService;
  readonly #availability: Availability;
  readonly #router: ForwardingRouter;
  readonly #entrances: ReadonlyMap<string, Entrance>;
  readonly #calls: OpenCalls;
  readonly #selfCheck: SelfCheck;
  readonly #lockOrder: LockOrder;
  #cancelWatch: (() => void) | undefined;

  constructor({
    node,
    machine,
    clock,
    wallTimeMs,
    forwarding,
    fetchHash,
    problems,
    settings,
    keyspaceLimits,
    processName,
    confirmations,
    lockOrder,
    hashSeed,
    drawSessionId,
    onBarred,
    verifier,
    bug,
  }: FrontParts) {
    const { memoryBudgetBytes, requestWindowMs, requestBytesMax, sessionsMax } = settings;
    const evaluator = new SimulatedEvaluator(
      processName,
      (rows) => NEXT_RELEASE.ofRows(rows) <= node.formatStatus().version,
      lockOrder,
    );
    this.core = new AtomicServiceCore({
      node,
      stateMachine: machine,
      clock,
      wallTimeMs,
      hashSeed,
      evaluator: evaluator.evaluate,
      formats: bug.formats ?? NEXT_RELEASE,
      problems,
      drawSessionId,
      sequences: { drawToken: () => 'token' },
      limits: { clientSessionsMax: sessionsMax, memberSessionsMax: settings.forwardersMax },
      settings: { memoryBudgetBytes, requestWindowMs, requestBytesMax },
      keyspaceLimits: () => keyspaceLimits,
    });
    this.#lockOrder = lockOrder;
    lockOrder.watch(this.core);
    this.origin = new OriginMetadata(() => node.origin());
    this.localOf = (keyspace) => {
      const local = confirmations.audited(this.core.serviceOf(keyspace), verifier);
      const member = { inDefault: this.core.serviceOf(DEFAULT_KEYSPACE), keyspace, machine };
      return lockOrder.audited(bug.local?.(local, member) ?? local, keyspace);
    };
    this.#availability = new Availability({
      node,
      problems,
      logger: silentLogger,
      ping: (call) => {
        this.#router.ping(call);
      },
    });
    this.#router = new ForwardingRouter({
      node,
      clock,
      local: this.localOf,
      pacer: this.core.pacer,
      connect: forwarding,
      availability: this.#availability,
      limits: { window: settings.forwardWindowMax },
    });
    // A merged call carries no position, which only a run with stale copies of disks needs.
    const mayLoseHistory = settings.staleMajority || settings.faultKinds.has('staleCopy');
    this.#calls = new OpenCalls(node.peer, verifier);
    const entranceOf = (keyspace: string): Entrance => {
      const sender = this.#router.senderOf(keyspace);
      const service = mayLoseHistory ? sender : withMerging(sender, clock);
      const barrier = this.#barrierOf(sender, bug);
      const barriers = settings.barriers ? new Barriers({ clock, barrier, onBarred }) : undefined;
      return { service: bug.service?.(service) ?? service, barriers };
    };
    this.#entrances = new Map(settings.keyspaces.map((name) => [name, entranceOf(name)]));
    this.#selfCheck = new SelfCheck({
      node,
      stateMachine: machine,
      clock,
      logger: silentLogger,
      problems,
      fetchHash,
      intervalMs: SELF_CHECK_INTERVAL_MS,
      attemptsMax: 1,
    });
    if (settings.faultKinds.has('memoryFlip')) this.#selfCheck.start();
    this.#watch();
  }

  /** Returns the number of calls and operations in flight. */
  pending(): number {
    return this.#calls.count() + this.#router.operationsInFlight + this.core.operationsInFlight;
  }

  /** Returns the number of attempts that the router has sent to another member. */
  forwardedCalls(): number {
    return this.#router.stats().forwarded;
  }

  /** Stops in the order of the real server, around `stopNode`. */
  async shutDown(stopNode: () => Promise<void>): Promise<void> {
    this.#cancelWatch?.();
    this.#lockOrder.leaderStopped();
    this.core.close();
    this.#selfCheck.close();
    await this.#drain(this.core);
    this.#availability.stop();
    await stopNode();
    await this.#drain(this.#router);
    this.#router.close();
    // The service may still have to reject the calls of this event loop turn.
    await new Promise<void>((resolve) => {
      this.core.clock.afterPendingInput(resolve);
    });
    await this.#drain(this.core);
    this.#calls.checkNoneOpen();
  }

  /** Does the work of the gRPC adapter. */
  handle(
    { request, keyspace, caller, position, isOnlyCopy }: RequestEnvelope,
    respond: Call<CounterResponse>['succeeded'],
  ): void {
    const failed = (failure: Failure): void => {
      respond({ type: 'failed', detail: detailOf(failure) });
    };
    const usesSession =
      request.type === 'closeSession' ||
      (request.type === 'write' && request.writeId !== undefined);
    const rejection = this.origin.checkCaller(caller, usesSession);
    if (rejection !== undefined) {
      failed(rejection);
      return;
    }
    const deadline = this.core.deadlineAfter(REQUEST_TIMEOUT_MS);
    const seen = parsePosition(position);
    this.#submit(keyspace, request, {
      ...this.#calls.track({ deadline, seen, succeeded: respond, failed }),
      isOnlyCopy,
    });
  }

  #barrierOf(sender: Sender, bug: Bug): (call: Call<ResultColumns>) => void {
    const barrier =
      bug.barrier?.(sender) ??
      ((call): void => {
        sender.enqueue({ ...call, path: 'barrier' });
      });
    return (call) => {
      barrier(this.#calls.track(call));
    };
  }

  #entranceOf(keyspace: string): Entrance {
    return this.#entrances.get(keyspace) ?? fail(`no client is in ${keyspace}`);
  }

  #submit(
    keyspace: string,
    request: CounterRequest,
    reply: Call<CounterResponse> & Pick<WriteCall, 'isOnlyCopy'>,
  ): void {
    const { service, barriers } = this.#entranceOf(keyspace);
    const callOf = <Value>(convert: (value: Value) => CounterResponse): Call<Value> => ({
      ...reply,
      succeeded: (value, position) => {
        reply.succeeded(convert(value), position);
      },
    });
    switch (request.type) {
      case 'write': {
        const { operations, transaction, writeId, requestId } = request;
        const batch = { rows: encodeRows(operations), transaction, writeId, requestId };
        const call = watched(request, callOf(resultsOf), barriers);
        service.write({ ...call, batch, isOnlyCopy: reply.isOnlyCopy });
        return;
      }
      case 'read': {
        const rows = encodeRows(request.operations);
        service.read({ ...callOf(resultsOf), rows, consistency: request.consistency });
        return;
      }
      case 'procedure':
        this.#router.senderOf(keyspace).evaluate({
          ...callOf((bytes: Uint8Array) => ({ type: 'output', output: decodeOutput(bytes) })),
          procedure: encode(request.procedure),
        });
        return;
      case 'lock':
        service.lock({
          ...request,
          ...callOf((result: LockResult) => ({ ...result, type: 'lock' })),
          waitsUntil: this.core.clock.now() + request.waitMs,
        });
        return;
      case 'lockWait': {
        const terms = { ...request, deadline: reply.deadline + request.waitMs };
        void new LockWait().run(service, this.core.clock, terms).then((result) => {
          if ('outcome' in result) reply.failed(result);
          else reply.succeeded({ type: 'lock', status: result.status, value: result.value });
        });
        return;
      }
      case 'list':
        service.list({
          ...request,
          ...callOf((page: CounterPage) => ({ type: 'page', page })),
        });
        return;
      case 'registerSession':
        service.registerSession(callOf((sessionId) => ({ type: 'registered', sessionId })));
        return;
      case 'deleteKeyspace': {
        // The model follows the log, so the client need not know the outcome.
        const respond = (): void => reply.succeeded({ type: 'closed' });
        this.core.deleteKeyspace(keyspace).then(respond, respond);
        return;
      }
      case 'closeSession':
        service.closeSession({ ...request, ...callOf(() => ({ type: 'closed' })) });
    }
  }

  async #drain(layer: { readonly operationsInFlight: number }): Promise<void> {
    for (
      let waitedMs = 0;
      waitedMs < DRAIN_MS_MAX && layer.operationsInFlight > 0;
      waitedMs += DRAIN_POLL_MS
    ) {
      await new Promise<void>((resolve) => {
        this.core.clock.after(DRAIN_POLL_MS, resolve);
      });
    }
  }

  #watch(): void {
    this.#cancelWatch = this.core.clock.after(TICK_INTERVAL_MS, () => {
      this.#availability.tick();
      this.#watch();
    });
  }
}

/** Submits most writes that can share a batch as the Redis port and the client do. */
function withMerging(sender: Sender, clock: Clock): CounterService {
  let writes = 0;
  return replaced<CounterService>(sender, {
    write: (call) => {
      const { rows, transaction, writeId, requestId } = call.batch;
      // A lane would not send a write with so little time.
      const isShort = call.deadline - clock.now() <= 200;
      if (writeId !== undefined || isShort || writes++ % 4 === 0) {
        sender.write(call);
        return;
      }
      const isAlone = transaction === true || requestId !== undefined;
      sender.enqueue({
        deadline: call.deadline,
        failed: call.failed,
        path: 'write',
        rows: isAlone ? rows : joinRows([rows, encodeRows([SEPARATOR])]),
        transaction,
        requestId,
        succeeded: (all, position, at) => {
          const end = at + rows.count;
          const statuses = all.statuses.subarray(at, end);
          const values = all.values.subarray(at * FIELD_BYTES, end * FIELD_BYTES);
          const ttls = all.ttls.subarray(at * FIELD_BYTES, end * FIELD_BYTES);
          call.succeeded({ statuses, values, ttls }, position);
        },
      });
    },
  });
}

function watched(
  request: Extract<CounterRequest, { type: 'write' }>,
  call: Call<ResultColumns>,
  barriers: Barriers | undefined,
): Call<ResultColumns> {
  return barriers !== undefined && isSentOnce(request) ? barriers.watch(request, call) : call;
}

function isSentOnce(request: Extract<CounterRequest, { type: 'write' }>): boolean {
  return request.writeId === undefined && request.requestId === undefined && isUnique(request);
}

function resultsOf(columns: ResultColumns): CounterResponse {
  const results = Array.from(columns.statuses, (_, at) => resultAt(columns, at));
  return { type: 'results', results };
}
