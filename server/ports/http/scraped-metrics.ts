import { Counter, Gauge, type Registry } from '@prometheus-io/client';

/** Values of labels, in the order of their names, followed by an item. */
type Labelled<Item> = readonly [...labelValues: string[], item: Item];

/**
 * A metric that is read from a source at each scrape. It is a counter if its name ends in `_total`,
 * and otherwise a gauge. A series whose value is undefined is omitted.
 */
export type ScrapedMetric<Source> =
  | readonly [name: string, help: string, read: (source: Source) => number | undefined]
  | readonly [
      name: string,
      help: string,
      read: (source: Source) => Iterable<Labelled<number | undefined>>,
      labelNames: readonly string[],
    ];

/** Something to measure, and the labels that its series get. */
export type Measured<Source> = readonly [labels: Readonly<Record<string, string>>, source: Source];

/** Registers `metrics`. Each scrape replaces their series with those of the current `sources`. */
export function addScrapedMetrics<Source>(
  registry: Registry,
  metrics: readonly ScrapedMetric<Source>[],
  sourceLabels: readonly string[],
  sources: () => readonly Measured<Source>[] | Promise<readonly Measured<Source>[]>,
): void {
  for (const [name, help, read, ownLabels = []] of metrics) {
    const collect = async (): Promise<void> => {
      const current = await sources();
      metric.reset();
      for (const [labels, source] of current) {
        const reading = read(source);
        for (const series of typeof reading === 'object' ? reading : [[reading]]) {
          const own = Object.fromEntries(ownLabels.map((label, at) => [label, String(series[at])]));
          const value = series.at(-1);
          if (typeof value === 'number') metric.inc({ ...labels, ...own }, value);
        }
      }
    };
    const options = {
      name,
      help,
      labelNames: [...sourceLabels, ...ownLabels],
      registers: [registry],
      collect,
    };
    const metric = name.endsWith('_total') ? new Counter(options) : new Gauge(options);
  }
}
