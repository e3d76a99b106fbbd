// Renders results as Markdown.
import { median } from '../median.mjs';
import { judge } from './rows.mjs';

/** @type {(columns: string[]) => string} */
export const line = (columns) => `| ${columns.join(' | ')} |`;

/** @type {(header: string[], rows: string[][]) => string} */
export const grid = (header, rows) =>
  [line(header), `|${' --- |'.repeat(header.length)}`, ...rows.map(line)].join('\n');

export const HEADER = grid(['workload', 'row', 'measured', 'ratio', 'floor', 'goal', 'reached'], []);

/** @type {(machine: Record<string, string | number>) => string} */
export const machineLine = ({ processor, cores, memoryGiB, kernel, node, commit, date }) =>
  `${processor}, ${cores} cores, ${memoryGiB} GiB, ${kernel}, Node ${node}, commit ${commit}, ${date}`;

/** @type {(target: import('./rows.mjs').Target | undefined, format: (figure: number) => string) => string} */
const targetText = (target, format) => {
  if (typeof target !== 'object') return Number.isFinite(target) ? format(target) : '–';
  return `${+target.times.toFixed(2)} x ${target.of}${target.and === undefined ? '' : ` and ${format(target.and)}`}`;
};

/** @type {(...args: Parameters<typeof judge>) => string[]} */
export const cellsOf = (row, runs, plan) => {
  const { figures, ratios, floor, goal, verdict } = judge(row, runs, plan);
  const ratioText = ([variant, { ratio, error }]) =>
    `${ratio.toFixed(2)}${error === undefined ? '' : ` ± ${error.toFixed(2)}`} x ${variant}`;
  return [
    (plan.quick && row.quickWhat) || row.what,
    Object.entries(figures)
      .filter(([, figure]) => !Number.isNaN(figure))
      .map(([variant, figure]) => `${variant} ${row.format(figure)}`)
      .join(', '),
    Object.entries(ratios).map(ratioText).join(', ') || '–',
    targetText(floor, row.format),
    targetText(goal, row.format),
    verdict,
  ];
};

/** @type {(results: { id: string, row: any, runs: import('./rows.mjs').Runs }[], plan: any) => string} */
export const worstFirst = (results, plan) => {
  const costOf = ({ row, runs }) => {
    const [{ ratio }] = Object.values(judge(row, runs, plan).ratios);
    return row.smallerIsBetter ? ratio : 1 / ratio;
  };
  const sorted = results.toSorted((a, b) => costOf(b) - costOf(a));
  return [HEADER, ...sorted.map(({ id, row, runs }) => line([id, ...cellsOf(row, runs, plan)]))].join('\n');
};

/** @type {(results: any[]) => string} The median of each number, and the distinct values of other fields. */
const describe = (results) =>
  [...new Set(results.flatMap(Object.keys))]
    .flatMap((name) => {
      const values = results.map((result) => result[name]).filter((value) => value !== undefined && value !== null);
      if (values.length === 0 || Array.isArray(values[0])) return [];
      if (typeof values[0] === 'number') return `${name} ${+median(values).toPrecision(3)}`;
      if (typeof values[0] !== 'object') return `${name} ${[...new Set(values)].join(' or ')}`;
      const fields = describe(values);
      return fields === '' ? [] : `${name} (${fields})`;
    })
    .join(', ');

/** @type {(runs: import('./rows.mjs').Runs) => string[]} */
export const defaultNotes = (runs) =>
  Object.entries(runs).map(([variant, results]) => `${variant}: ${describe(results)}`);
