// Replaces published rows with saved results, and refuses those that cannot stand on the page.
import { BUSY_PERCENT_MAX } from '../runner/baseline.mjs';
import { SHARDED } from '../runner/peers.mjs';
import { samplesOf } from '../runner/rows.mjs';
import { ROWS, TABLES } from './rows.mjs';

/**
 * @typedef {object} Published
 * @property {Record<string, string | number>} machine as ../runner/machine.mjs describes it
 * @property {number} syncMs
 * @property {Record<string, string>} versions by program
 * @property {Record<string, import('./rows.mjs').Samples>} samples by row
 * @property {Record<string, Record<string, string | number>>} [sources] by row, what overrides `machine` and `syncMs`
 */

/** Options that change how long a workload is measured, but not what is measured. */
const TIMING = ['rounds', 'loads', 'windowMs', 'warmupMs', 'durationS', 'warmupS', 'settleS'];
const PEERS = [...Object.values(TABLES).flatMap(({ peers }) => peers), ...SHARDED];

/** @type {(row: import('./rows.mjs').Row, record: any) => string[]} The first is saved as `nori`. */
const storesOf = (row, { variants }) =>
  row.variants ?? variants.filter((variant, at) => at === 0 || PEERS.includes(variant));

/** @type {(row: import('./rows.mjs').Row, record: any, published: Published) => string | undefined} */
const objectionTo = (row, record, published) => {
  const { failure, machine, baseline, plan, runs } = record;
  if (failure !== undefined) return 'the workload failed';
  const changed = plan.changed.filter((option) => !TIMING.includes(option));
  if (changed.length > 0) return `the run changed ${changed.join(', ')}`;
  if (!/^[\da-f]+$/.test(machine.commit)) return 'the checkout was not clean';
  if (baseline.busyPercent > BUSY_PERCENT_MAX) return 'the machine was busy';
  if (machine.date < (published.sources?.[row.id] ?? published.machine).date) return 'they are newer';
  for (const store of storesOf(row, record)) {
    if (
      !(store in runs && samplesOf(row, runs[store]).every((sample) => sample > 0 || (row.canBeZero && sample === 0)))
    )
      return `${store} was not measured`;
    if (runs[store].some(({ errors = {} }) => Object.keys(errors).length > 0)) return `operations of ${store} failed`;
  }
};

/** @type {(setup: any) => Record<string, unknown>} What the page states once, for all rows. */
const commonOf = ({ machine: { processor, cores, memoryGiB }, versions }) => {
  const peers = Object.entries(versions).filter(([name]) => !/^(nori|other)/.test(name));
  return { processor, cores, memoryGiB, ...Object.fromEntries(peers) };
};

/**
 * Each row takes the last fit record, whether or not an earlier one was better.
 * @type {(old: Published, records: any[]) =>
 *   { published: Published, replaced: string[], refused: Record<string, string> }}
 */
export const collect = (old, records) => {
  const published = structuredClone({ ...old, sources: old.sources ?? {} });
  const taken = new Map();
  const refused = {};
  for (const row of ROWS) {
    const own = records.filter(({ suite, id }) => suite === row.suite && id === row.workload);
    const fit = own.findLast((record) => objectionTo(row, record, old) === undefined);
    if (fit !== undefined) taken.set(row, fit);
    else if (own.length > 0) refused[row.id] = objectionTo(row, own.at(-1), old);
  }
  if (taken.size === ROWS.length) {
    const all = [...taken.values()];
    published.machine = all[0].machine;
    published.versions = Object.assign({}, ...all.map(({ versions }) => versions));
  }
  // The first result of a new peer sets its version.
  for (const record of taken.values()) {
    for (const name in commonOf(record))
      if (name in record.versions) published.versions[name] ??= record.versions[name];
  }
  const common = commonOf(published);
  for (const [row, record] of taken) {
    for (const [name, value] of Object.entries(commonOf(record))) {
      if (common[name] === value) continue;
      throw new Error(`${row.id} ran with ${name} ${value}, unlike other rows; measure all rows with one setup`);
    }
    const {
      machine: { commit, date, kernel, node },
      baseline,
      plan,
      runs,
    } = record;
    const rounded = (store) => samplesOf(row, runs[store]).map((sample) => +sample.toPrecision(4));
    published.samples[row.id] = Object.fromEntries(
      storesOf(row, record).map((store, at) => [at === 0 ? 'nori' : store, rounded(store)]),
    );
    const timing = TIMING.flatMap((name) => (name in plan ? `${name} ${plan[name]}` : [])).join(', ');
    published.sources[row.id] = { commit, date, kernel, node, syncMs: +baseline.syncMs.toPrecision(2), timing };
  }
  return { published, replaced: [...taken.keys()].map(({ id }) => id), refused };
};
