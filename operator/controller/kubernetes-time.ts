/** Formats a time in whole seconds, as conditions and metadata use it: `2026-01-01T00:00:00Z`. */
export function timestamp(time: Date): string {
  return `${time.toISOString().slice(0, 19)}Z`;
}

/** Formats a MicroTime, as leases and events use it: `2026-01-01T00:00:00.000000Z`. */
export function microTime(time: Date): string {
  return `${time.toISOString().slice(0, 23)}000Z`;
}
