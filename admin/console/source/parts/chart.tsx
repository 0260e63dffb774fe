// A time series chart, with its data as a table beneath it.
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { time } from "../format";
import { Table } from "./table";
import { Time, utc } from "./text";

const scheme = matchMedia("(prefers-color-scheme: dark)");
const dark = signal(scheme.matches);
scheme.addEventListener("change", () => (dark.value = scheme.matches));

type Props = {
  title: string;
  /** times are Unix milliseconds, the oldest first; each series has a value for each. */
  times: number[];
  series: Record<string, number[]>;
  format: (value: number) => string;
  /** base is 1024 for bytes, so that grid lines fall on round sizes. */
  base?: number;
  /** bars draws each value as a bar that starts at its time. Dragging across bars, or clicking one, calls onRange. */
  bars?: Bars;
  children?: ComponentChildren;
};

type Bars = { stepMs: number; onRange: (from: number, until: number) => void };

const height = 170;
const leastSpanMs = 5 * 60_000;

function options({ series, format, base = 1000 }: Props, box: HTMLElement): uPlot.Options {
  const style = getComputedStyle(box);
  const colour = (name: string) => style.getPropertyValue(`--${name}`);
  const axis = { stroke: colour("soft"), font: `12px ${style.fontFamily}`, ticks: { show: false } };
  const steps = [0, 1, 2, 3, 4].flatMap((power) => [1, 2, 5, 10, 20, 50, 100, 200, 500].map((n) => n * base ** power));
  return {
    width: box.clientWidth,
    height,
    ms: 1,
    legend: { show: true },
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: { range: (_, first, last) => [Math.min(first, last - leastSpanMs), last] },
      y: { range: (_, __, most) => [0, Math.max(4, most * 1.1)] },
    },
    axes: [
      {
        ...axis,
        size: 28,
        space: 70,
        grid: { show: false },
        incrs: [1, 2, 5, 10, 15, 30].map((n) => n * 60_000),
        values: (_, ticks) => ticks.map((at) => time(at, utc.value, "clock")),
      },
      {
        ...axis,
        size: 72,
        grid: { stroke: colour("line"), width: 1 },
        incrs: steps,
        values: (_, ticks) => ticks.map(format),
      },
    ],
    // Unless the pointer is over the chart, the legend shows the latest values.
    series: [
      { label: "Time", value: (plot, at) => time(at ?? plot.data[0].at(-1) ?? -1, utc.value, "clock") },
      ...Object.keys(series).map((label, i): uPlot.Series => ({
        label,
        width: 2,
        points: { show: false },
        value: (plot, value) => format(value ?? plot.data[i + 1]?.at(-1) ?? -1),
        ...(i ? { stroke: colour("second"), dash: [6, 4] } : { stroke: colour("accent"), fill: colour("area") }),
      })),
    ],
  };
}

/** asBars turns the options of a line chart into those of a histogram. */
function asBars(line: uPlot.Options, { stepMs, onRange }: Bars): uPlot.Options {
  const precision = stepMs >= 60_000 ? "minute" : "exact";
  const zone = (at: number) => (utc.value ? uPlot.tzDate(new Date(at), "Etc/UTC") : new Date(at));
  const barAt = (plot: uPlot, position: number) => {
    const first = plot.data[0][0]!;
    const bar = Math.floor((plot.posToVal(position, "x") - first) / stepMs);
    return Math.max(0, Math.min(bar, plot.data[0].length - 1));
  };
  const choose = (plot: uPlot, left: number, right: number) =>
    onRange(plot.data[0][barAt(plot, left)]!, plot.data[0][barAt(plot, right)]! + stepMs);
  const { incrs: _, values: __, ...timeAxis } = line.axes![0]!;
  const paths = uPlot.paths.bars!({ align: 1, size: [0.9, Infinity], disp: barSizes(stepMs) });
  return {
    ...line,
    tzDate: zone,
    fmtDate: (template) => uPlot.fmtDate(unambiguous(template)),
    cursor: {
      y: false,
      points: { show: false },
      drag: { x: true, setScale: false, dist: 4, click: () => {} },
      dataIdx: (plot) => barAt(plot, plot.cursor.left!),
    },
    scales: { ...line.scales, x: { range: (plot) => [plot.data[0][0]!, plot.data[0].at(-1)! + stepMs] } },
    axes: [{ ...timeAxis, size: 44 }, line.axes![1]!],
    series: [
      { label: "From", value: (plot, at) => time(at ?? plot.data[0].at(-1) ?? -1, utc.value, precision) },
      { ...line.series[1], width: 0, fill: line.series[1]!.stroke, paths },
    ],
    hooks: {
      // A drag also ends with a click.
      ready: [
        (plot) =>
          plot.over.addEventListener("click", ({ offsetX }) => plot.select.width || choose(plot, offsetX, offsetX)),
      ],
      setSelect: [(plot) => choose(plot, plot.select.left, plot.select.left + plot.select.width)],
    },
  };
}

/** unambiguous replaces uPlot's American dates and its twelve-hour clock. */
const unambiguous = (template: string) =>
  template
    .replaceAll("{M}/{D}/{YY}", "{MMM} {D}, {YYYY}")
    .replaceAll("{M}/{D}", "{MMM} {D}")
    .replace(/{h}(:{mm})?{aa}/g, "{HH}:{mm}");

/** barSizes gives bars the width of their time, which uPlot cannot derive from a single one. */
const barSizes = (stepMs: number): uPlot.Series.BarsPathBuilderDisplay => ({
  x0: { unit: 1, values: (plot) => plot.data[0] as number[] },
  size: { unit: 1, values: () => [0.9 * stepMs] },
});

export function Chart(props: Props) {
  const { title, times, series, format, bars, children } = props;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  const [tabled, setTabled] = useState(false);
  const data: uPlot.AlignedData = [times, ...Object.values(series)];
  useLayoutEffect(() => {
    const element = box.current!;
    const line = options(props, element);
    const made = (plot.current = new uPlot(bars ? asBars(line, bars) : line, data, element));
    const resized = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height }));
    resized.observe(element);
    return () => (resized.disconnect(), made.destroy());
  }, [dark.value, utc.value, bars?.stepMs]);
  useLayoutEffect(() => plot.current?.setData(data), [times, dark.value, utc.value]);
  const columns = Object.entries(series).map(
    ([head, values]) => ({ head, kind: "number", cell: (i: number) => format(values[i]!) }) as const,
  );
  const when = (at: number) =>
    bars ? (
      <button class="link" onClick={() => bars.onRange(at, at + bars.stepMs)}>
        <Time at={at} />
      </button>
    ) : (
      <Time at={at} />
    );
  return (
    <figure class="card chart">
      <figcaption>{title}</figcaption>
      <div ref={box} role="img" aria-label={`${title}: chart, followed by its data as a table`} />
      {children}
      <details onToggle={(event) => setTabled(event.currentTarget.open)}>
        <summary>Show as table</summary>
        {tabled && (
          <Table
            label={title}
            rows={[...times.keys()].reverse()}
            columns={[{ head: "Time", cell: (i) => when(times[i]!) }, ...columns]}
          />
        )}
      </details>
    </figure>
  );
}
