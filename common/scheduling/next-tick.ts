/**
 * Returns the multiple of `intervalMs` that is a half to one and a half intervals after `nowMs`.
 * Ticks with the same interval then fall together, even if a timer has fired slightly early.
 */
export function nextTickAt(nowMs: number, intervalMs: number): number {
  return (Math.round(nowMs / intervalMs) + 1) * intervalMs;
}
