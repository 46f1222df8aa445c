import { init, type EChartsCoreOption } from 'echarts';

/** Narrow enough to be readable on a phone. */
const WIDTH = 440;
const BAR_HEIGHT = 22;
const PANEL_TITLE_HEIGHT = 44;
const BOTTOM_MARGIN = 16;
/** Room for the names to the left of the bars, and for the text after the longest bar. */
const BAR_MARGINS = { left: 185, right: 110 };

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

type Layout = { readonly height: number; readonly option: EChartsCoreOption };

/** Renders the chart as SVG. */
export function svgOf(chart: BarChart): string {
  const { height, option } = barLayout(chart);
  const canvas = init(null, null, { renderer: 'svg', ssr: true, width: WIDTH, height });
  try {
    canvas.setOption({ animation: false, backgroundColor: '#fff', ...option });
    return canvas.renderToSVGString();
  } finally {
    canvas.dispose();
  }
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
