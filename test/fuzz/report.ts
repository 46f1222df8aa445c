import { updateTable } from '../simulation/report/recorded-tables.ts';
import type { Column } from '../support/documents/markdown-table.ts';
import { commit } from '../simulation/report/record.ts';
import type { FlipCounts } from './bit-flips.ts';
import type { Tally } from './decoder.ts';
import type { Footprint } from './target-server.ts';

/** Result of a run that found no bug. */
export type Report = {
  readonly seed: number;
  readonly flips: readonly FlipCounts[];
  readonly decoders: readonly Tally[];
  /** Number of inputs sent to the server's ports. */
  readonly toPorts: number;
  readonly held: readonly Footprint[];
};

const COLUMNS: readonly Column[] = [
  { title: 'Commit' },
  { title: 'Seed', isNumber: true },
  { title: 'Flipped bits', isNumber: true },
  { title: 'Files and messages', isNumber: true },
  { title: 'Of which rejected', isNumber: true },
  { title: 'To the ports', isNumber: true },
  { title: 'Open files' },
  { title: 'Memory, MiB' },
];

export function reportText(report: Report): string {
  const { flips, decoders, toPorts, held } = report;
  const starts = flips.map(({ kind, right = 0, rejected = 0 }) => {
    return `${kind}: ${String(right)} right, ${String(rejected)} rejected`;
  });
  const tallies = decoders.map(({ name, inputs, rejected }) => {
    return `${name}: ${String(inputs)}, ${String(rejected)} rejected`;
  });
  const rounds = held.map(({ descriptors, heldMiB }) => {
    return `${String(descriptors)} open files, ${heldMiB.toFixed(1)} MiB`;
  });
  return [
    'Starts after one flipped bit',
    ...starts,
    '',
    'Malformed files and messages',
    ...tallies,
    '',
    `${String(toPorts)} inputs to the ports; server resource usage after each round`,
    ...rounds,
    '',
    `${countsOf(report).all.toLocaleString('en')} inputs, no bug found`,
  ].join('\n');
}

/** Replaces the run in docs/reference/proof.md. */
export function record(report: Report): void {
  const { seed, toPorts, held } = report;
  const { flipped, decoded, rejected } = countsOf(report);
  // The first round is the warm-up, as in the check for leaks.
  const [first, last] = [held[1] ?? held[0], held.at(-1)];
  const row = [
    commit().name,
    String(seed),
    ...[flipped, decoded, rejected, toPorts].map((count) => count.toLocaleString('en')),
    `${String(first?.descriptors)}, then ${String(last?.descriptors)}`,
    `${String(first?.heldMiB.toFixed(1))}, then ${String(last?.heldMiB.toFixed(1))}`,
  ];
  updateTable('malformed input', COLUMNS, () => [row]);
}

function countsOf({ flips, decoders, toPorts }: Report) {
  const sum = (counts: readonly number[]): number => counts.reduce((one, other) => one + other, 0);
  const flipped = sum(flips.flatMap(({ right = 0, rejected = 0 }) => [right, rejected]));
  const decoded = sum(decoders.map(({ inputs }) => inputs));
  const rejected = sum(decoders.map((tally) => tally.rejected));
  return { flipped, decoded, rejected, all: flipped + decoded + toPorts };
}
