import { amountsText, recordResult } from '../simulation/report/recorded-tables.ts';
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
  const { flipped, decoded } = countsOf(report);
  const amounts = amountsText({
    'flipped bits': flipped,
    'files and messages': decoded,
    requests: report.toPorts,
  });
  const result = `Seed ${String(report.seed)}: ${amounts}, no bug found`;
  recordResult('Malformed input', commit().name, result);
}

function countsOf({ flips, decoders, toPorts }: Report) {
  const sum = (counts: readonly number[]): number => counts.reduce((one, other) => one + other, 0);
  const flipped = sum(flips.flatMap(({ right = 0, rejected = 0 }) => [right, rejected]));
  const decoded = sum(decoders.map(({ inputs }) => inputs));
  return { flipped, decoded, all: flipped + decoded + toPorts };
}
