// CronJob parses schedules with robfig/cron 3.0.1. Croner reads some of the same text differently,
// so it is given only the subset of the syntax on which both agree.

type Field = {
  readonly name: string;
  readonly least: number;
  readonly most: number;
  /** The names of the values from `least` upwards. */
  readonly valueNames?: readonly string[];
};

const FIELDS: readonly Field[] = [
  { name: 'minute', least: 0, most: 59 },
  { name: 'hour', least: 0, most: 23 },
  { name: 'day of the month', least: 1, most: 31 },
  {
    name: 'month',
    least: 1,
    most: 12,
    valueNames: 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' '),
  },
  {
    name: 'day of the week',
    least: 0,
    most: 6,
    valueNames: 'sun mon tue wed thu fri sat'.split(' '),
  },
];

const MACROS: ReadonlyMap<string, string> = new Map([
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
  ['@monthly', '0 0 1 * *'],
  ['@weekly', '0 0 * * 0'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@hourly', '0 * * * *'],
]);

const RANGE = /^(?:[*?]|(?<first>\w+)(?:-(?<last>\w+))?)(?:\/(?<step>\d{1,9}))?$/;

/** A schedule or a time zone is rejected. The message gives the cause and the remedy. */
export class ScheduleError extends Error {
  override readonly name = 'ScheduleError';
}

/**
 * Translates the schedule of a CronJob into a Croner pattern with the same meaning.
 * @throws ScheduleError
 */
export function cronPatternOf(schedule: string): string {
  const macro = MACROS.get(schedule);
  if (macro !== undefined) return macro;
  if (schedule.startsWith('@')) {
    const macros = [...MACROS.keys()].join(', ');
    throw new ScheduleError(`use five fields, such as "0 */6 * * *", or one of ${macros}`);
  }
  if (schedule.includes('TZ=')) {
    throw new ScheduleError('remove the time zone from the schedule, and set timeZone instead');
  }
  const texts = schedule.split(/[ \t\r\n]+/).filter((text) => text !== '');
  if (texts.length !== FIELDS.length) {
    const names = FIELDS.map(({ name }) => name).join(', ');
    throw new ScheduleError(`expected five fields (${names}), found ${texts.length}`);
  }
  return FIELDS.map((field, at) => fieldPattern(texts[at] ?? '', field)).join(' ');
}

function fieldPattern(text: string, field: Field): string {
  const ranges = text.split(',').map((range) => rangePattern(range, field));
  // A day matches if either day field does, unless one of them is a wildcard.
  return ranges.includes('*') ? '*' : ranges.join(',');
}

function rangePattern(text: string, field: Field): string {
  const groups = RANGE.exec(text)?.groups;
  if (groups === undefined) {
    throw new ScheduleError(
      `the ${field.name} has "${text}"; expected *, a value or a range, with an optional /STEP`,
    );
  }
  const { first, last, step: stepText } = groups;
  const step = Number(stepText ?? 1);
  if (step === 0) throw new ScheduleError(`the step of the ${field.name} must be at least 1`);
  if (first === undefined && step === 1) return '*';
  const from = first === undefined ? field.least : valueOf(first, field);
  const impliedTo = stepText === undefined ? from : field.most;
  const to = last === undefined ? impliedTo : valueOf(last, field);
  if (from > to) {
    throw new ScheduleError(`the ${field.name} has "${text}"; a range must not run backwards`);
  }
  return from + step > to ? `${from}` : `${from}-${to}/${step}`;
}

function valueOf(text: string, { name, least, most, valueNames = [] }: Field): number {
  const position = valueNames.indexOf(text.toLowerCase());
  if (position >= 0) return least + position;
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= least && value <= most) return value;
  throw new ScheduleError(`the ${name} has "${text}"; expected ${least} to ${most}`);
}
