import { PluginError } from '../io/failure.ts';
import type { NextStep } from './next-steps.ts';

/** Builds the error for a request that is rejected before any write, with a suggested command. */
export function refusal(why: string, { what, command }: NextStep): PluginError {
  return new PluginError(`${why}; nothing was changed\n${what}:\n  ${command}`);
}
