// Reduces the reports of all runs to the saved result, and refuses those that cannot stand on one page.
import { median } from '../median.mjs';
import { BUSY_PERCENT_MAX } from '../report.mjs';
import { ROWS } from './rows.mjs';

/**
 * @typedef {object} Published
 * @property {Record<string, string | number>} machine as ../machine.mjs describes it
 * @property {number} syncMs
 * @property {Record<string, string>} versions by program
 * @property {Record<string, import('./rows.mjs').Samples>} samples by row
 */

/** @type {(report: any) => string} A long run can cross midnight. */
const setupOf = ({ machine: { date: _, ...setup } }) => Object.values(setup).join(', ');

/** @type {(row: import('./rows.mjs').Row, report: any) => import('./rows.mjs').Samples} */
const samplesOf = (row, report) => {
  const entries = Object.entries(row.samplesOf(report));
  const isValid = ([, samples]) => samples.length > 0 && samples.every((sample) => sample > 0);
  if (entries.length < 2 || !entries.every(isValid)) throw new Error(`${row.run} lacks a store's result for ${row.id}`);
  return Object.fromEntries(entries.map(([store, samples]) => [store, samples.map((one) => +one.toPrecision(4))]));
};

/** @type {(reports: Record<string, any>) => Published} */
export const collect = (reports) => {
  const all = Object.values(reports);
  for (const [run, report] of Object.entries(reports)) {
    const [own, first] = [report, all[0]].map(setupOf);
    if (own !== first) throw new Error(`${run} ran on ${own}, but another run on ${first}`);
    if (!/^[\da-f]+$/.test(report.machine.commit)) throw new Error(`${run} did not run on a clean checkout`);
    if (report.baseline.busyPercent > BUSY_PERCENT_MAX) throw new Error(`${run} ran on a busy machine`);
    const [absent] = Object.keys(report.missing ?? {});
    if (absent !== undefined) throw new Error(`${run} could not measure ${absent}`);
  }
  return {
    machine: all[0].machine,
    syncMs: +median(all.map(({ baseline }) => baseline.syncMs)).toPrecision(2),
    versions: Object.assign({}, ...all.map(({ versions }) => versions)),
    samples: Object.fromEntries(ROWS.map((row) => [row.id, samplesOf(row, reports[row.run])])),
  };
};
