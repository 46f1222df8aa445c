import { performance } from 'node:perf_hooks';
import { MonotonicMs } from '../../../proto/model/ids.ts';

/** Time and timers as the node sees them; the simulator has its own. Wall time never appears. */
export type Clock = {
  now(): MonotonicMs;
  /** Runs `callback` once after `delayMs`; the returned function cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /** Runs `callback` once what has already arrived (one poll phase of the loop) was handled. */
  afterPendingInput(callback: () => void): void;
};

/** What is due in one and the same millisecond. */
type Appointment = {
  readonly callbacks: Set<{ readonly run: () => void }>;
  readonly timer: NodeJS.Timeout;
};

const appointments = new Map<number, Appointment>();

function appointmentAt(dueAt: number, delayMs: number): Appointment {
  const known = appointments.get(dueAt);
  if (known !== undefined) return known;
  const callbacks: Appointment['callbacks'] = new Set();
  const timer = setTimeout(() => {
    appointments.delete(dueAt);
    for (const own of callbacks) {
      callbacks.delete(own);
      own.run();
    }
  }, Math.ceil(delayMs));
  timer.unref();
  const appointment = { callbacks, timer };
  appointments.set(dueAt, appointment);
  return appointment;
}

/**
 * The process's monotonic clock and timers. Timers do not keep the process alive. Those that are due
 * together run in one callback: what they send leaves together.
 */
export const systemClock: Clock = {
  now: () => MonotonicMs(performance.now()),
  after(delayMs, callback) {
    const dueAt = Math.ceil(performance.now() + delayMs);
    const { callbacks, timer } = appointmentAt(dueAt, delayMs);
    const own = { run: callback };
    callbacks.add(own);
    return () => {
      if (!callbacks.delete(own) || callbacks.size > 0) return;
      clearTimeout(timer);
      if (appointments.get(dueAt)?.callbacks === callbacks) appointments.delete(dueAt);
    };
  },
  afterPendingInput(callback) {
    setImmediate(callback);
  },
};
