// What the rows of a data format may hold. A member stops at an entry with any other row.
import type { Field, Layout } from '../../../common/counters/operations/layout.ts';
import { LAYOUTS } from '../../../common/counters/operations/table.ts';
import { formatOfRows } from '../../../common/counters/row-reader.ts';
import { joinRows, RowWriter } from '../../../common/counters/row-writer.ts';
import { NAME } from '../../../common/counters/rows.ts';

const SAMPLES = { int64: 1n, duration: 1, boolean: true, text: 'a' };
const MODIFIERS = Array.from({ length: 16 }, (_, bit) => 1 << bit).filter((flag) => flag !== NAME);

/**
 * Returns one line for each operation, and one for each field, that a leader admits to the log of a
 * format. It asks `formatOfRows` as the leader does, so it omits whatever has a later `since`.
 */
export function operationsOf(format: number): string[] {
  const layouts = LAYOUTS.filter((layout) => formatOf(layout) <= format);
  return layouts
    .toSorted((first, second) => first.code - second.code)
    .flatMap((layout) => {
      const fields = layout.fields.filter((field) => formatOf(layout, field) <= format);
      const modifiers = MODIFIERS.filter(
        (flag) =>
          (layout.forMembers.flags & flag) !== 0 && formatOf(layout, undefined, flag) <= format,
      );
      return [operationLine(layout, modifiers), ...fields.map((field) => fieldLine(layout, field))];
    });
}

/** Returns the format of a row with the required fields, and possibly one more field or a modifier. */
function formatOf(layout: Layout, optional?: Field, modifier = 0): number {
  const row = new RowWriter().begin(layout, 'key').modify(modifier);
  for (const field of layout.fields) {
    if (field.isAlwaysSet || field === optional) row.set(field, SAMPLES[field.kind]);
  }
  return formatOfRows(joinRows([row]));
}

function operationLine(layout: Layout, modifiers: readonly number[]): string {
  const { type, code, isRead, ordered, parts, isPart } = layout;
  return lineOf(type, [
    `code ${code}`,
    isRead ? 'read' : 'write',
    `modifier bits ${modifiers.map(Math.log2).join(' ')}`,
    ordered && `${ordered.low.name} <= ${ordered.high.name}`,
    parts && `up to ${parts.countMax} parts of the type ${parts.type}`,
    isPart && 'only a part',
  ]);
}

function fieldLine({ type }: Layout, { name, index, kind, isAlwaysSet, min }: Field): string {
  return lineOf(`${type}.${name}`, [
    `field ${index}`,
    kind,
    isAlwaysSet && 'required',
    min !== undefined && `at least ${min}`,
  ]);
}

function lineOf(subject: string, facts: readonly (string | false | undefined)[]): string {
  return `${subject}: ${facts.filter(Boolean).join(', ')}`;
}
