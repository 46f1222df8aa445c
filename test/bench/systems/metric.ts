const RESPONSE_TIMEOUT_MS = 2_000;

/** Scrapes a Prometheus metric and returns the sum over its labels, or 0 if it has no samples. */
export async function metricOf(address: string, name: string): Promise<number> {
  const url = `http://${address}/metrics`;
  const text = await (
    await fetch(url, { signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS) })
  ).text();
  return text
    .split('\n')
    .filter((line) => line.startsWith(`${name} `) || line.startsWith(`${name}{`))
    .map((line) => Number(line.slice(line.lastIndexOf(' ') + 1)))
    .reduce((sum, value) => sum + value, 0);
}
