import type { AppliedRound } from '../model/service-model.ts';
import { isAbridged, type Output } from './procedure.ts';

/** What the report counts, to show that the runs have reached it. */
export const PROCEDURE_EVENTS = [
  'a procedure returns from the log',
  'a procedure returns without the log',
  'a procedure is deferred',
  'a procedure is undone',
  'a resent procedure returns an abridged output',
  'a procedure releases a lock',
  'a watched key is unchanged',
  'a watched key has changed',
  'an entry has several procedures',
  'an entry has procedures of several keyspaces',
  'a batch of procedures in the log is skipped',
] as const;

export type ProcedureEvent = (typeof PROCEDURE_EVENTS)[number];

export function* eventsOfOutput(
  output: Output,
  path: 'logged' | 'unlogged',
): Generator<ProcedureEvent> {
  const { procedure, status, observations } = output;
  yield path === 'logged'
    ? 'a procedure returns from the log'
    : 'a procedure returns without the log';
  if (isAbridged(output)) yield 'a resent procedure returns an abridged output';
  if (status === 'aborted') yield 'a procedure is undone';
  if (status === 'changed') yield 'a watched key has changed';
  else if (procedure.watched !== undefined) yield 'a watched key is unchanged';
  if (procedure.program.type === 'release' && observations.length > 1)
    yield 'a procedure releases a lock';
}

export function* eventsOfRound({ executed, isComplete }: AppliedRound): Generator<ProcedureEvent> {
  const keyspaces = new Set(executed.map(({ keyspace }) => keyspace));
  if (executed.flatMap(({ outputs }) => outputs).length > 1)
    yield 'an entry has several procedures';
  if (keyspaces.size > 1) yield 'an entry has procedures of several keyspaces';
  if (!isComplete) yield 'a batch of procedures in the log is skipped';
}
