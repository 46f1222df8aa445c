import { InvalidArgumentError, Option } from 'commander';
import { durationMs } from '../api/duration.ts';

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
