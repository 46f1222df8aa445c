import { expect, it } from '@jest/globals';
import { EVENTS, type EventObject } from '../../../../operator/controller/event-recorder.ts';
import { UsersRig } from '../../../support/operator/users-rig.ts';

/** What kubectl prints besides the status fields and the events: metadata, default spec, headings. */
const OTHER_LINES = 66;
/** Only real members add `tlsValidUntil` and `watermark.position`. */
const UNSIMULATED_LINES = 2;

/** kubectl prints a line for each field, and none for an element of a list of objects. */
function linesOf(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0;
  const own = Array.isArray(value) ? 0 : Object.keys(value).length;
  return Object.values(value).reduce((sum: number, field) => sum + linesOf(field), own);
}

it('kubectl describe of a new default cluster has at most 150 lines', async () => {
  await using rig = new UsersRig();
  await rig.apply({});
  await rig.clock.advance(60_000);
  const status = rig.kubernetes.cluster(0)?.status;
  const events = rig.kubernetes.api.peekAll<EventObject>(EVENTS).map(({ reason }) => reason);
  expect(events.toSorted()).toEqual(['Bootstrap', 'ChangePeers']);
  expect(OTHER_LINES + UNSIMULATED_LINES + linesOf(status) + events.length).toBeLessThanOrEqual(
    150,
  );
});
