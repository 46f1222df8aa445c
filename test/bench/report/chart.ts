import { init } from 'echarts';

const WIDTH = 820;
const HEIGHT = 400;

/** A line chart with one line per name. A value is undefined where nothing was measured. */
export type Chart = {
  readonly title: string;
  readonly stepName: string;
  readonly steps: readonly string[];
  readonly valueName: string;
  readonly lines: ReadonlyMap<string, readonly (number | undefined)[]>;
};

/**
 * Renders the chart as SVG. The value axis is logarithmic, because the systems differ by large
 * factors.
 */
export function svgOf({ title, stepName, steps, valueName, lines }: Chart): string {
  const chart = init(null, null, { renderer: 'svg', ssr: true, width: WIDTH, height: HEIGHT });
  try {
    chart.setOption({
      animation: false,
      backgroundColor: '#fff',
      title: { text: title, left: 'center' },
      // The legend is vertical because text widths are only estimated without a browser.
      legend: { orient: 'vertical', right: 30, top: 'middle' },
      grid: { left: 90, right: 220, top: 80, bottom: 60 },
      xAxis: { name: stepName, nameLocation: 'middle', nameGap: 28, data: [...steps] },
      yAxis: { type: 'log', name: valueName, nameLocation: 'end' },
      series: [...lines].map(([name, values]) => ({
        type: 'line',
        name,
        symbolSize: 7,
        data: values.map((value) => value ?? '-'),
      })),
    });
    return chart.renderToSVGString();
  } finally {
    chart.dispose();
  }
}
