import { performance } from 'node:perf_hooks';
import { MonotonicMs } from '../../../proto/model/ids.ts';

/** Monotonic time and timers. The simulator injects its own implementation. */
export type Clock = {
  now(): MonotonicMs;
  /** Runs `callback` once after `delayMs`; the returned function cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /** Runs `callback` after the event loop has handled pending I/O. */
  afterPendingInput(callback: () => void): void;
};

/** The callbacks that are due in the same millisecond and share one timer. */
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
 * The process's monotonic clock. Its timers do not keep the process alive. Timers that are due in
 * the same millisecond run in one callback, so that their messages are sent in one batch.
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
