import { PluginError } from '../io/failure.ts';
import type { NextStep } from './next-steps.ts';

/** What is refused before anything is written: why, and the command that leads on. */
export function refusal(why: string, { what, command }: NextStep): PluginError {
  return new PluginError(`${why}; nothing was changed\n${what}:\n  ${command}`);
}
