// Renders the published latency of puts against their rate as a chart and a table.
import { milliseconds, rate, times } from '../figures.mjs';
import { median } from '../median.mjs';
import { grid } from '../runner/report.mjs';
import { RATES } from '../suites/clients.mjs';
import { lineCharts } from './chart.mjs';

/** @typedef {import('./collect.mjs').Published} Published */

const TITLE = 'Latency of puts from 64 separate clients against their rate';
const STORES = Object.entries({ nori: 'NoriKV', etcd: 'etcd' });
const FORMATS = Object.entries({ p50Ms: milliseconds, p99Ms: milliseconds, cores: times });

/** @type {(published: Published, store: string, perSecond: number, figure: string) => number} */
const figureOf = ({ samples }, store, perSecond, figure) => median(samples[`curve-${perSecond}-${figure}`][store]);

/** @type {(published: Published) => boolean} */
export const hasCurve = ({ samples }) => `curve-${RATES[0]}-p50Ms` in samples;

/** @type {(published: Published) => string} */
export const curveBlock = (published) => {
  const head = ['Puts', ...STORES.flatMap(([, name]) => [`${name}: median`, 'p99', 'Cores'])];
  const rows = RATES.map((perSecond) => [
    rate(perSecond),
    ...STORES.flatMap(([store]) =>
      FORMATS.map(([name, format]) => format(figureOf(published, store, perSecond, name))),
    ),
  ]);
  return `![${TITLE}](charts/latency.svg)\n\n${grid(head, rows)}`;
};

/** @type {(published: Published) => string} */
export const curveChart = (published) => {
  const panels = Object.entries({ p50Ms: 'Median (ms)', p99Ms: 'p99 (ms)' }).map(([figure, label]) => ({
    label,
    isLogarithmic: true,
    lines: STORES.map(([store, name]) => ({
      name,
      points: RATES.map((perSecond) => [perSecond / 1000, figureOf(published, store, perSecond, figure)]),
    })),
  }));
  return lineCharts(TITLE, 'Thousands of puts per second', panels);
};
