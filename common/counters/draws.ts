// A draw, for every API: its validation, its rows, its arithmetic and its result. See
// docs/guides/counters.md.
import type { Key, RowOperation } from './operation.ts';
import type { Arguments } from './operations/define.ts';
import { SOURCES_MAX, type source } from './operations/draw.ts';
import { DONE } from './results.ts';
import type { ExecutedOperation } from './transactions.ts';
import { countOf, operationOf, type Dialect } from './validation.ts';

/** A counter from which a draw takes. @interface */
export type Source = { readonly key: Key } & Arguments<typeof source.fields>;

export type DrawArguments = {
  /** At least 0. */
  readonly amount: bigint | number;
  /** 1 to 16 counters, in the order in which they give. */
  readonly sources: readonly Source[];
};

export type DrawResult = {
  /** False if the sources together have less than the amount. Nothing has changed then. */
  readonly applied: boolean;
  /** What each source has given. All are 0 if the draw was not applied. */
  readonly amounts: readonly bigint[];
  /** The value of each source after it has given. */
  readonly values: readonly bigint[];
};

type Bounds = { readonly min?: bigint | undefined; readonly max?: bigint | undefined };

/** @throws the dialect's error, which is asked for the name `sources` and for those of the fields. */
export function drawOperations(
  { amount, sources }: DrawArguments,
  dialect: Dialect,
): RowOperation[] {
  const parts = countOf('sources', sources, SOURCES_MAX, dialect);
  return [
    operationOf({ type: 'draw', key: 0n, parts, amount }, dialect),
    ...Array.from(sources, (each, index) => {
      const path = `${dialect.nameOf('sources')}[${index}]`;
      const nameOf = (field: string): string => `${path}.${dialect.nameOf(field)}`;
      const row = operationOf({ ...each, type: 'source' }, { ...dialect, nameOf });
      if (row.min === undefined || row.max === undefined) return row;
      throw dialect.error(
        `${path}: has both bounds; give it ${dialect.nameOf('max')} to count up, or ` +
          `${dialect.nameOf('min')} to count down`,
      );
    }),
  ];
}

/** Returns how much of `wanted` a source gives, and its value afterwards, which may be outside int64. */
export function shareOf(
  value: bigint,
  { min, max }: Bounds,
  wanted: bigint,
): { readonly amount: bigint; readonly value: bigint } {
  let room = wanted;
  if (min !== undefined) room = value - min;
  else if (max !== undefined) room = max - value;
  let amount = room < wanted ? room : wanted;
  if (amount < 0n) amount = 0n;
  return { amount, value: min === undefined ? value + amount : value - amount };
}

/** Converts the results of `drawOperations`. */
export function drawResult({ row, result, parts }: ExecutedOperation): DrawResult {
  const applied = result.status === DONE;
  let wanted = applied && row.type === 'draw' ? row.amount : 0n;
  const shares = parts.map((part) => {
    const share = shareOf(part.result.value, part.row.type === 'source' ? part.row : {}, wanted);
    wanted -= share.amount;
    return share;
  });
  return {
    applied,
    amounts: shares.map(({ amount }) => amount),
    values: shares.map(({ value }) => value),
  };
}
