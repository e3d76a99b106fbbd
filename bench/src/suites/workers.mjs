import { mebibytes, microseconds } from '../figures.mjs';
import { costRow, rateRow, versus } from '../runner/rows.mjs';
import { goLoad } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

/** @type {(operation: string, callers: number, targets: { loop?: object, all?: object }) => Workload} */
const scaling = (operation, callers, { loop, all }) => ({
  id: operation,
  ...goLoad({
    operation,
    callers,
    // Each worker's compiler needs as many calls as that of a single one.
    sizesOf: ({ workers, warmupMs, equalCallers, settings }, variant) =>
      variant === 'one'
        ? { settings: { 'replication-groups': 24, ...settings } }
        : { callers: equalCallers ? callers : callers * workers, warmupMs: 2 * warmupMs },
  }),
  variants: ['nori', 'one'],
  takesSettings: true,
  rows: [
    costRow(`all processes' CPU per ${operation}`, 'cpuMicros', microseconds, all),
    costRow("… the busiest loop's", 'loopMicros', microseconds, loop),
    rateRow('… rate'),
    costRow("… peak memory of a node's processes", 'peakMibPerNode', mebibytes),
  ],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const workers = {
  about: 'Several workers on each node, against one',
  full: {
    rounds: 4,
    nodes: 3,
    workers: 4,
    keys: 100_000,
    valueBytes: 1024,
    windowMs: 2500,
    warmupMs: 6000,
    equalCallers: false,
  },
  quick: { rounds: 1, keys: 2000, windowMs: 500, warmupMs: 300 },
  workloads: [
    scaling('put', 512, { loop: versus('one', 0.37, 0.27), all: versus('one', 1.5, 1.1) }),
    scaling('scan', 64, { all: versus('one', 3, 1.5) }),
    scaling('get', 512, { loop: versus('one', 0.33, 0.27) }),
  ],
};
