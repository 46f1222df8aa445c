import { InvalidArgumentError, Option } from 'commander';
import { REPLICAS_MAX } from '../../api/cluster/voters.ts';
import { durationMs } from '../../api/fields/duration.ts';

/** `timeout` is in milliseconds. */
export type WaitFlags = { readonly wait: boolean; readonly timeout: number };

export function outputOption(): Option {
  return new Option('-o, --output <format>', 'output format')
    .choices(['text', 'json'])
    .default('text');
}

export function timeoutOption(description: string, value: string): Option {
  return new Option('--timeout <duration>', description)
    .argParser(parseTimeout)
    .default(durationMs(value), value);
}

function parseTimeout(text: string): number {
  try {
    return durationMs(text);
  } catch {
    throw new InvalidArgumentError('expected a duration such as 30s.');
  }
}

export function parseReplicas(text: string): number {
  const value = /^\d$/.test(text) ? Number(text) : 0;
  if (value >= 1 && value <= REPLICAS_MAX) return value;
  throw new InvalidArgumentError(`expected 1 to ${REPLICAS_MAX}.`);
}

export function parseVersion(text: string): string {
  if (/^[A-Za-z0-9_][A-Za-z0-9_.-]{0,127}$/.test(text)) return text;
  throw new InvalidArgumentError('expected an image tag.');
}
