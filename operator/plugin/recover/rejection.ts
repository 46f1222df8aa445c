import { PluginError } from '../io/failure.ts';
import type { NextStep } from './next-steps.ts';

/** Builds the error for a request that is rejected before any write, with a suggested command. */
export function rejection(why: string, { description, command }: NextStep): PluginError {
  return new PluginError(`${why}; nothing was changed\n${description}:\n  ${command}`);
}
