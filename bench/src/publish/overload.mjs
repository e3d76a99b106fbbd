// Renders the published result of the suite `overload` as a table and a chart.
import { milliseconds, percent, rate, times } from '../figures.mjs';
import { mean } from '../runner/compare.mjs';
import { grid } from '../runner/report.mjs';
import { figureAt, LOADS } from '../suites/overload.mjs';
import { lineCharts } from './chart.mjs';

/** @typedef {import('./collect.mjs').Published} Published */

const TITLE = "Goodput and a bystander's latency against the offered load";
const STORES = Object.entries({ nori: 'NoriKV', etcd: 'etcd' });
const HEAD = [
  'Store',
  'Intended load',
  'Offered',
  'Goodput',
  'Failed',
  'Of those, unknown',
  'Bystander: median',
  'p99',
  'Failed',
];

/** @type {(published: Published, store: string) => ((figure: string) => number)[]} For each load, its figures. */
const stepsOf = ({ samples }, store) =>
  LOADS.map((load) => (figure) => mean(samples[`overload-${figureAt(load, figure)}`][store]));

/** @type {(published: Published) => boolean} */
export const hasOverload = ({ samples }) => 'overload-capacity' in samples;

/** @type {(published: Published) => string} */
export const overloadBlock = (published) => {
  const capacities = STORES.map(
    ([store, name]) => `${rate(mean(published.samples['overload-capacity'][store]))} for ${name}`,
  );
  const rows = STORES.flatMap(([store, name]) =>
    stepsOf(published, store).map((of, at) => [
      name,
      String(LOADS[at]),
      times(of('offered')),
      times(of('goodput')),
      percent(of('failedPercent')),
      of('failedPercent') === 0 ? '–' : percent(of('unknownPercent')),
      milliseconds(of('bystanderP50Ms')),
      milliseconds(of('bystanderP99Ms')),
      percent(of('bystanderFailedPercent')),
    ]),
  );
  return [`![${TITLE}](charts/overload.svg)`, `The capacity is ${capacities.join(' and ')}.`, grid(HEAD, rows)].join(
    '\n\n',
  );
};

/** @type {(published: Published) => string} */
export const overloadChart = (published) => {
  /** @type {(figure: string) => import('./chart.mjs').Panel['lines']} */
  const linesOf = (figure) =>
    STORES.map(([store, name]) => ({
      name,
      points: stepsOf(published, store).map((of) => [of('offered'), of(figure)]),
    }));
  return lineCharts(TITLE, 'Offered load / own capacity', [
    { label: 'Goodput / own capacity', lines: linesOf('goodput') },
    { label: "Bystander's p99 latency (ms)", lines: linesOf('bystanderP99Ms'), isLogarithmic: true },
  ]);
};
