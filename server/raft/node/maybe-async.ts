// Awaits a state machine callback only if it is asynchronous, so that a synchronous state machine
// applies entries without promises or extra turns of the event loop.

/** Whether `value` can be awaited. Unlike `instanceof`, also true for promises of other realms. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return (
    typeof value === 'object' &&
    value !== null &&
    'then' in value &&
    typeof value.then === 'function'
  );
}

/**
 * Runs a generator to its end and awaits each promise that it yields.
 *
 * @returns undefined if it yielded no promise and has therefore already finished.
 */
export function runSteps(steps: Iterator<unknown>): Promise<void> | undefined {
  const pending = nextPromise(steps);
  return pending === undefined ? undefined : finishSteps(steps, pending);
}

async function finishSteps(steps: Iterator<unknown>, first: PromiseLike<unknown>): Promise<void> {
  let pending: PromiseLike<unknown> | undefined = first;
  while (pending !== undefined) {
    await pending;
    pending = nextPromise(steps);
  }
}

function nextPromise(steps: Iterator<unknown>): PromiseLike<unknown> | undefined {
  for (let step = steps.next(); step.done !== true; step = steps.next()) {
    if (isThenable(step.value)) return step.value;
  }
  return undefined;
}
