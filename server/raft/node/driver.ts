import type { Effect } from '../core/effect.ts';
import type { Event } from '../core/event.ts';
import type { MonotonicMs } from '../../../common/model/ids.ts';
import { nextTickAt } from '../../../common/scheduling/next-tick.ts';
import type { Message } from '../core/message.ts';
import { heartbeatIntervalMs, type RaftState } from '../core/state.ts';
import type { step } from '../core/step.ts';
import type { Clock } from '../clock/clock.ts';
import { Fifo } from './fifo.ts';
import { HeartbeatThrottle } from './heartbeat-throttle.ts';

/** How many ticks fit into one heartbeat interval. */
const TICKS_PER_HEARTBEAT = 4;

export type DriverDependencies = {
  readonly state: RaftState;
  readonly step: typeof step;
  readonly clock: Clock;
  /** Executes every effect except `send`, in order. Must not block or throw. */
  readonly execute: (effect: Exclude<Effect, { type: 'send' }>) => void;
  /** Sends the messages of one turn in order. If `immediately` is set, flushes before returning. */
  readonly send: (messages: readonly Message[], immediately: boolean) => void;
  /** Called after each tick, with the time for which the process was paused before it. */
  readonly onTick?: (lateByMs: number) => void;
  /** Called if the core throws, which indicates a bug. The node must stop. */
  readonly onFault: (error: unknown) => void;
};

/**
 * The event loop of a node. Passes each queued event to `step` and starts its effects without
 * waiting for the disk or the network. Events that effects produce are queued, so `step` is never
 * re-entered.
 */
export class Driver {
  readonly #deps: DriverDependencies;
  readonly #inbox = new Fifo<Event>();
  readonly #heartbeats: HeartbeatThrottle;
  #outgoing: Message[] = [];
  #running = false;
  #stopped = false;
  #cancelTick: () => void = () => undefined;

  constructor(deps: DriverDependencies) {
    this.#deps = deps;
    this.#heartbeats = new HeartbeatThrottle(deps.state);
  }

  /** Starts the tick timer. */
  start(): void {
    this.#scheduleTick();
  }

  /** Queues an event. It is handled before this returns, unless the loop is already running. */
  submit(event: Event): void {
    if (this.#stopped) return;
    this.#inbox.push(event);
    if (!this.#running) this.#drain();
  }

  /** Sends messages that were waiting for a write to become durable. */
  sendNow(messages: readonly Message[]): void {
    if (this.#stopped || messages.length === 0) return;
    if (this.#running) this.#outgoing.push(...messages);
    else this.#deps.send(messages, false);
  }

  /** Stops accepting events and drops queued ones. `last` is still handled. */
  stop(last?: Event): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#cancelTick();
    this.#inbox.clear();
    if (last !== undefined) this.#inbox.push(last);
    if (!this.#running) this.#drain();
  }

  #drain(): void {
    this.#running = true;
    try {
      for (let event = this.#inbox.take(); event !== undefined; event = this.#inbox.take()) {
        this.#handle(event);
      }
      this.#sendOutgoing(false);
    } catch (error) {
      // The state may be inconsistent, so stop without a final `resign` event.
      this.stop();
      this.#deps.onFault(error);
    } finally {
      this.#running = false;
    }
  }

  #handle(event: Event): void {
    const { state, step: stepCore, execute } = this.#deps;
    if (event.type === 'message' && event.message.type === 'heartbeatResponse') {
      this.#heartbeats.observe(event.message);
    }
    const effects = stepCore(state, event);
    if (event.type === 'tick' || mayNeedOtherQuorum(event, effects)) {
      this.#outgoing.push(...this.#heartbeats.release());
    }
    for (const effect of effects) {
      if (effect.type === 'send' && this.#heartbeats.admits(effect.message)) {
        this.#outgoing.push(effect.message);
      }
    }
    // Send appends before the local write starts, so that both disks work in parallel.
    if (effects.some(({ type }) => type === 'persist')) this.#sendOutgoing(true);
    for (const effect of effects) {
      if (effect.type !== 'send') execute(effect);
    }
    // Reschedule: a tick planned with a longer timeout would come too late.
    if (event.type === 'setTiming') this.#scheduleTick();
  }

  #sendOutgoing(immediately: boolean): void {
    const messages = this.#outgoing;
    if (messages.length === 0) return;
    this.#outgoing = [];
    this.#deps.send(messages, immediately);
  }

  #scheduleTick(): void {
    if (this.#stopped) return;
    const { clock, state } = this.#deps;
    this.#cancelTick();
    const interval = Math.max(1, heartbeatIntervalMs(state) / TICKS_PER_HEARTBEAT);
    const now = clock.now();
    // Align ticks across the groups of this process, so that their messages are batched.
    const planned = nextTickAt(now, interval);
    this.#cancelTick = clock.after(planned - now, () => {
      const lateByMs = clock.now() - planned;
      if (lateByMs <= heartbeatIntervalMs(state)) {
        this.#tick(clock.now(), 0);
        return;
      }
      // The process was paused. Read the peers' pending messages before checking timeouts.
      clock.afterPendingInput(() => {
        this.#tick(clock.now(), lateByMs);
      });
    });
  }

  #tick(now: MonotonicMs, lateByMs: number): void {
    if (this.#stopped) return;
    this.submit({ type: 'tick', now, lateByMs });
    this.#deps.onTick?.(lateByMs);
    this.#scheduleTick();
  }
}

function mayNeedOtherQuorum(event: Event, effects: readonly Effect[]): boolean {
  return (
    event.type === 'peerUnreachable' || effects.some(({ type }) => type === 'configurationChanged')
  );
}
