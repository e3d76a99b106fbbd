// Runs one measurement on several stores. The stores alternate within each repetition, so that drift in the machine's
// speed affects all equally. A row's floor or goal is an absolute value or a multiple of a peer's result.
import { median } from './median.mjs';

/** Resolves `limit` to a number. Returns undefined if it refers to a peer that was not measured. */
const resolveLimit = (limit, figures) => {
  if (typeof limit !== 'object') return limit;
  const { times, of } = limit;
  return figures[of] === undefined ? undefined : times * figures[of];
};

/** Computes one row from `runs`, which maps each store to one result per repetition. */
const rowOf = (row, measurement, runs) => {
  const each = Object.fromEntries(
    Object.entries(runs).map(([store, results]) => [store, results.map((result) => result[row.figure])]),
  );
  const measured = Object.entries(each).filter(([, values]) => values.length > 0);
  const figures = Object.fromEntries(measured.map(([store, values]) => [store, median(values)]));
  return {
    ...row,
    measurement: measurement.id,
    each,
    figures,
    figure: figures.nori,
    floorFigure: resolveLimit(row.floor, figures),
    goalFigure: resolveLimit(row.goal, figures),
  };
};

/**
 * @param measurement `{ id, what, stores, measure(store, plan), rows }`
 * @param available names of the usable stores
 * @returns the rows, the raw results and any failures. With `measurement.goesOn`, a failure leaves an empty cell
 * instead of aborting the run
 */
export const measureSideBySide = async (measurement, available, plan, say) => {
  const stores = measurement.stores.filter((store) => available.includes(store));
  const runs = Object.fromEntries(stores.map((store) => [store, []]));
  const failures = [];
  for (let repetition = 1; repetition <= plan.repetitions; repetition++) {
    for (const store of stores) {
      let result;
      try {
        result = await measurement.measure(store, plan);
      } catch (error) {
        if (!measurement.goesOn) throw error;
        failures.push(`${store}: ${error.message}`);
        say(`${measurement.id}, ${repetition} of ${plan.repetitions}, ${store} failed: ${error.message}`);
        continue;
      }
      runs[store].push(result);
      const figures = measurement.rows.map((row) => row.format(result[row.figure])).join(', ');
      say(`${measurement.id}, ${repetition} of ${plan.repetitions}, ${store}: ${figures}`);
    }
  }
  const withFigures = Object.fromEntries(Object.entries(runs).filter(([, results]) => results.length > 0));
  const notes = measurement.notesOf?.(withFigures) ?? [];
  return {
    id: measurement.id,
    runs,
    notes,
    failures,
    rows: measurement.rows.map((row) => rowOf(row, measurement, runs)),
  };
};
