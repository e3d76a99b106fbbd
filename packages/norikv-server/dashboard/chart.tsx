// A time series chart of the last hour, with one line per node.
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import type { Sample } from '../src/ports/monitoring.js';
import { colorOf } from './colors.js';
import { bytes, minute, time } from './format.js';
import type { Model } from './model.js';

/** An interval of this many times the previous one is drawn as a gap, because the node was down. */
const GAP_FACTOR = 2.5;
/** The intervals of the history and of live samples. */
const SECONDS = { coarse: 16, fine: 3 };
/** Has uPlot extend a gap over the times that only other nodes have. */
const EXPAND_NULLS = 2;
const HEIGHT = 140;
/** Axis steps for byte values. */
const BINARY = Array.from({ length: 45 }, (_, power) => 2 ** power);

export interface ChartProps {
  readonly model: Model;
  readonly title: string;
  /** Returns null if the sample has no observations. */
  readonly value: (sample: Sample) => number | null;
  readonly format: (value: number) => string;
}

const style = (name: string): string => getComputedStyle(document.documentElement).getPropertyValue(name).trim();

const tableOf = (samples: readonly Sample[], value: ChartProps['value']): uPlot.AlignedData => {
  const times: number[] = [];
  const values: (number | null)[] = [];
  let interval = SECONDS.coarse;
  for (const sample of samples) {
    const at = sample.atMs / 1000;
    const last = times.at(-1);
    if (last !== undefined && at - last > GAP_FACTOR * interval) {
      times.push(last + 1);
      values.push(null);
    } else if (last !== undefined) interval = Math.max(SECONDS.fine, at - last);
    times.push(at);
    values.push(value(sample));
  }
  return [times, values];
};

/** The values that no line reaches. Undefined stands for a time that only other nodes have. */
const singlePoints = ({ data }: uPlot, series: number): number[] => {
  const own = Array.from(data[series]!, (value, at) => ({ value, at })).filter(({ value }) => value !== undefined);
  const has = (i: number): boolean => typeof own[i]?.value === 'number';
  return own.flatMap(({ at }, i) => (has(i) && !has(i - 1) && !has(i + 1) ? at : []));
};

/** A node keeps its history in memory. Without a note, the time in which it served would look idle. */
export const MissingHistory = ({ model: { report, samples } }: Pick<ChartProps, 'model'>) => {
  const firstOf = (nodeId: string): number | undefined => samples.get(nodeId)?.[0]?.atMs;
  const oldestMs = Math.min(...report.nodes.flatMap(({ nodeId }) => firstOf(nodeId) ?? []));
  const gaps = report.nodes.flatMap(({ nodeId, state }) => {
    const firstMs = firstOf(nodeId);
    if (firstMs === undefined) return state === 'alive' ? [] : nodeId;
    return firstMs - oldestMs > 1000 * SECONDS.coarse ? `${nodeId} before ${time(firstMs)}` : [];
  });
  return gaps.length === 0 ? null : (
    <p class="dim">The charts lack the traffic of {gaps.join(', ')}, because a node loses its history when it stops.</p>
  );
};

export const Chart = ({ model, title, value, format }: ChartProps) => {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const nodes = model.report.nodes.map(({ nodeId }) => nodeId);
  const names = nodes.join('\n');
  const tables = nodes.map((nodeId) => tableOf(model.samples.get(nodeId) ?? [], value));
  const data = tables.some(([times]) => times.length > 0)
    ? uPlot.join(
        tables,
        tables.map(() => [EXPAND_NULLS, EXPAND_NULLS]),
      )
    : ([[], ...tables.map(() => [])] as uPlot.AlignedData);
  const latest = useRef(data);
  latest.current = data;

  // Recreate the plot when the set of nodes changes. The next effect updates its data.
  useEffect(() => {
    const element = box.current!;
    const make = (): void => {
      plot.current?.destroy();
      const [line, dim] = [style('--line'), style('--dim')];
      const axis = { stroke: dim, grid: { stroke: line, width: 1 }, ticks: { show: false }, font: '11px system-ui' };
      plot.current = new uPlot(
        {
          width: element.clientWidth,
          height: HEIGHT,
          padding: [8, 28, 0, 0],
          legend: { show: false },
          cursor: { y: false, points: { size: 5 } },
          scales: { y: { range: (_, __, max) => [0, max > 0 ? max * 1.1 : 1] } },
          axes: [
            {
              ...axis,
              size: 24,
              space: 70,
              values: (_, splits) =>
                splits.map((at) => ((splits[1]! - splits[0]!) % 60 === 0 ? minute : time)(at * 1000)),
            },
            {
              ...axis,
              size: 58,
              space: 30,
              ...(format === bytes ? { incrs: BINARY } : {}),
              values: (_, splits) => splits.map(format),
            },
          ],
          series: [
            {},
            ...nodes.map((label, at) => ({
              label,
              stroke: colorOf(at),
              width: 1.5,
              points: { show: false, size: 5, fill: colorOf(at), filter: singlePoints },
            })),
          ],
        },
        latest.current,
        element,
      );
    };
    make();
    const resized = new ResizeObserver(() => plot.current?.setSize({ width: element.clientWidth, height: HEIGHT }));
    resized.observe(element);
    const dark = matchMedia('(prefers-color-scheme: dark)');
    dark.addEventListener('change', make);
    return () => {
      dark.removeEventListener('change', make);
      resized.disconnect();
      plot.current?.destroy();
      plot.current = undefined;
    };
  }, [names]);
  useEffect(() => plot.current?.setData(latest.current));

  const textOf = (sample: Sample | undefined): string => {
    if (sample === undefined) return 'no data';
    const number = value(sample);
    return number === null ? 'idle' : format(number);
  };
  const now = nodes.map((nodeId, at) => {
    const sample = model.report.nodes[at]!.report?.latest;
    return { nodeId, color: colorOf(at), text: textOf(sample) };
  });
  const summary = now.map(({ nodeId, text }) => `${nodeId} ${text}`).join(', ');
  return (
    <figure class="chart">
      <figcaption>
        <h3>{title}</h3>
        <ul class="legend">
          {now.map(({ nodeId, color, text }) => (
            <li key={nodeId}>
              <i style={{ background: color }} />
              {nodeId} <b>{text}</b>
            </li>
          ))}
        </ul>
      </figcaption>
      <div ref={box} role="img" aria-label={`${title} over the last hour. Now: ${summary}`} />
    </figure>
  );
};
