import { measureRestoreSize, measureRestoreTime } from '../backup/restores.mjs';
import { costRow, zeroRow } from '../runner/rows.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

/** @type {(value: number) => string} */
const times = (value) => `${value.toPrecision(3)} x`;
/** @type {(bytes: number) => number} */
const mibOf = (bytes) => Math.round(bytes / 2 ** 20);

/** @type {Workload} */
const time = {
  id: 'time',
  measure: (_, { records }) => measureRestoreTime(records),
  rows: [
    costRow(
      'three nodes from a plan until --safe-to-stop; one node and two that join',
      ({ planned, joined }) => planned.seconds / joined.seconds,
      times,
      { floor: 0.6, goal: 0.3 },
    ),
    zeroRow('Raft snapshots after a restore into three nodes', ({ planned }) => planned.snapshots),
  ],
  notesOf: ({ nori }) =>
    nori.map(
      ({ planned, joined }) =>
        `${planned.seconds.toFixed(1)} s, against ${joined.seconds.toFixed(1)} s with ${joined.snapshots} snapshots`,
    ),
};

/** @type {Workload} */
const size = {
  id: 'size',
  measure: (_, { records }) => measureRestoreSize(records),
  rows: [
    costRow(
      'peak disk use of the fullest of six nodes; of one node',
      (run) => run.six.peakBytes / run.one.peakBytes,
      times,
      {
        floor: 0.7,
        goal: 0.55,
      },
    ),
    costRow("a share's peak memory; at a tenth of the data", (run) => run.six.peakMib / run.tenth.peakMib, times, {
      floor: 1.3,
      goal: 1,
    }),
  ],
  notesOf: ({ nori }) =>
    nori.map(
      ({ six, one, tenth }) =>
        `disk: ${mibOf(six.peakBytes)} against ${mibOf(one.peakBytes)} MiB; ` +
        `memory: ${Math.round(six.peakMib)} against ${Math.round(tenth.peakMib)} MiB`,
    ),
};

/** @type {import('../runner/rows.mjs').Suite} */
export const restore = {
  about: 'A restore of 2 GB into many nodes, against one node: time, disk and memory; needs 12 GiB',
  full: { rounds: 1, records: 2_000_000 },
  quick: { records: 20_000 },
  workloads: [time, size],
};
