import { describe, expect, it } from '@jest/globals';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { z } from 'zod';
import { parseSchedule, type Schedule } from '../../../../operator/backup/schedule.ts';

const caseSchema = z.object({
  schedule: z.string(),
  timeZone: z.string(),
  after: z.string().transform(Date.parse),
  times: z.array(z.string().transform(Date.parse)),
});

/** The output of robfig/cron 3.0.1; see main.go in the same folder. */
const CRONJOB_CASES = readFileSync(
  resolve(import.meta.dirname, '../../../fixtures/cronjob-schedules/times.jsonl'),
  'utf8',
)
  .trim()
  .split('\n')
  .map((line) => caseSchema.parse(JSON.parse(line)));

function scheduleOf(text: string, timeZone = 'UTC'): Schedule {
  const parsed = parseSchedule(text, timeZone);
  if (!parsed.ok) throw new Error(parsed.message);
  return parsed;
}

describe('a schedule', () => {
  it.each(CRONJOB_CASES.filter(({ times }) => times.length > 0))(
    'runs $schedule in $timeZone when a CronJob does',
    ({ schedule, timeZone, after, times }) => {
      const { next, latestDue } = scheduleOf(schedule, timeZone);
      expect([after, ...times.slice(0, -1)].map(next)).toEqual(times);
      expect(times.map((time) => latestDue(after, time))).toEqual(times);
      const earlier = [undefined, ...times.slice(0, -1)];
      expect(times.map((time) => latestDue(after, time - 1))).toEqual(earlier);
    },
  );

  it.each(CRONJOB_CASES.filter(({ times }) => times.length === 0))(
    'rejects $schedule in $timeZone, which a CronJob does not run',
    ({ schedule, timeZone }) => {
      expect(parseSchedule(schedule, timeZone).ok).toBe(false);
    },
  );

  it.each([
    ['@every 6h', 'UTC', 'use five fields, such as "0 */6 * * *"'],
    ['TZ=Europe/Berlin 0 3 * * *', 'UTC', 'set timeZone instead'],
    ['0 0 3 * * *', 'UTC', 'expected five fields (minute, hour,'],
    ['0 3 * * 7', 'UTC', 'the day of the week has "7"; expected 0 to 6'],
    ['0 3, * * *', 'UTC', 'the hour has ""; expected *, a value or a range'],
    ['0 3 30 2 *', 'UTC', 'it never runs'],
    ['0 3 * * *', 'Berlin', 'use UTC or a name such as Europe/Berlin'],
  ])('explains why it rejects %s in %s', (text, timeZone, message) => {
    expect(parseSchedule(text, timeZone)).toEqual({
      ok: false,
      message: expect.stringContaining(message),
    });
  });

  it('has only the latest of millions of missed times due', () => {
    const { latestDue } = scheduleOf('* * * * *', 'Europe/Berlin');
    const dueMs = latestDue(Date.parse('2020-01-01T00:00Z'), Date.parse('2027-05-05T05:05:05Z'));
    expect(dueMs).toBe(Date.parse('2027-05-05T05:05Z'));
  });

  it('has nothing due after the clock was set back', () => {
    const { latestDue } = scheduleOf('@hourly');
    expect(latestDue(Date.parse('2027-01-02'), Date.parse('2027-01-01'))).toBeUndefined();
  });
});
