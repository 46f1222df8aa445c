import { init, type EChartsCoreOption } from 'echarts';

const WIDTH = 820;
const LINE_CHART_HEIGHT = 400;
const BAR_HEIGHT = 22;
const PANEL_TITLE_HEIGHT = 44;
const BOTTOM_MARGIN = 16;
/** Room for the names to the left of the bars, and for the text after the longest bar. */
const BAR_MARGINS = { left: 310, right: 150 };

/** A line chart with one line per name. A value is undefined where nothing was measured. */
export type LineChart = {
  readonly title: string;
  readonly stepName: string;
  readonly steps: readonly string[];
  readonly valueName: string;
  readonly lines: ReadonlyMap<string, readonly (number | undefined)[]>;
};

type Bar = {
  readonly name: string;
  readonly value: number;
  /** Shown after the bar, in place of a value axis. */
  readonly text: string;
  readonly colour: string;
};

/** Panels of horizontal bars, one below the other. Each panel has its own linear scale from 0. */
export type BarChart = {
  readonly panels: readonly { readonly title: string; readonly bars: readonly Bar[] }[];
};

export type Chart = LineChart | BarChart;

type Layout = { readonly height: number; readonly option: EChartsCoreOption };

/** Renders the chart as SVG. */
export function svgOf(chart: Chart): string {
  const { height, option } = 'panels' in chart ? barLayout(chart) : lineLayout(chart);
  const canvas = init(null, null, { renderer: 'svg', ssr: true, width: WIDTH, height });
  try {
    canvas.setOption({ animation: false, backgroundColor: '#fff', ...option });
    return canvas.renderToSVGString();
  } finally {
    canvas.dispose();
  }
}

/** The value axis is logarithmic, because the systems differ by large factors. */
function lineLayout({ title, stepName, steps, valueName, lines }: LineChart): Layout {
  const option = {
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
  };
  return { height: LINE_CHART_HEIGHT, option };
}

function barLayout({ panels }: BarChart): Layout {
  const topOf = (panel: number): number =>
    panels
      .slice(0, panel)
      .reduce((top, { bars }) => top + PANEL_TITLE_HEIGHT + bars.length * BAR_HEIGHT, 0);
  const option = {
    title: panels.map(({ title }, at) => ({
      text: title,
      left: 'center',
      top: topOf(at) + PANEL_TITLE_HEIGHT / 3,
      textStyle: { fontSize: 15 },
    })),
    grid: panels.map(({ bars }, at) => ({
      ...BAR_MARGINS,
      top: topOf(at) + PANEL_TITLE_HEIGHT,
      height: bars.length * BAR_HEIGHT,
    })),
    xAxis: panels.map((_, at) => ({ gridIndex: at, type: 'value', max: 'dataMax', show: false })),
    yAxis: panels.map(({ bars }, at) => ({
      gridIndex: at,
      type: 'category',
      inverse: true,
      axisLabel: { interval: 0 },
      data: bars.map(({ name }) => name),
    })),
    series: panels.map(({ bars }, at) => ({
      type: 'bar',
      xAxisIndex: at,
      yAxisIndex: at,
      data: bars.map(({ value, text, colour }) => ({
        value,
        itemStyle: { color: colour },
        label: { show: true, position: 'right', formatter: text },
      })),
    })),
  };
  return { height: topOf(panels.length) + BOTTOM_MARGIN, option };
}
