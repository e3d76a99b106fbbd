// The `embedded` suite: checkpoints, snapshots, open time, range deletes and the overhead of the abstract-level
// adapter.
import { mkdirSync } from 'node:fs';
import { factor, microseconds, milliseconds, seconds } from '../figures.mjs';
import { median } from '../median.mjs';
import { rateRow, versus } from '../runner/rows.mjs';
import { runChild } from '../storage/children.mjs';
import { forget, inEmptyDirectory, prepared } from '../storage/directories.mjs';
import { STORES } from '../storage/settings.mjs';

const MIB = 2 ** 20;

const sizesOf = (plan) =>
  plan.quick
    ? { storeMib: 32, copies: 2, snapshots: 200_000, opens: 10, keys: 20_000, ranges: 1000 }
    : { storeMib: 1024, copies: 5, snapshots: 4_000_000, opens: 100, keys: 200_000, ranges: 1000 };

/** A row for which lower is better. */
const row = (what, figure, [floor, goal], format, quickWhat) => ({
  what,
  quickWhat,
  figure,
  floor,
  goal,
  smallerIsBetter: true,
  format,
});

/** Prepares the large store of nori or lmdb. */
const largeStore = (store, plan) => {
  const bytes = sizesOf(plan).storeMib * MIB;
  const workload = store === 'nori' ? 'fillTables' : 'fill';
  return prepared('large', store, async (dir) => {
    await runChild({ workload, store, dir, bytes });
    return { bytes };
  });
};

const measureCheckpoint = async (store, plan) => {
  const { dir, bytes } = await largeStore(store, plan);
  return inEmptyDirectory('copies', (target) => {
    mkdirSync(target);
    const job = { workload: 'checkpoint', store, dir, target, bytes, times: sizesOf(plan).copies };
    return runChild(job, plan.execArgvOf?.(store));
  });
};

const measureIngest = async (store, plan) => {
  const large = await largeStore(store, plan);
  const { dir: tables, entries } = await prepared('tables', store, (target) =>
    runChild({ workload: 'exportAll', store, dir: large.dir, target }),
  );
  return inEmptyDirectory(store, (dir) =>
    runChild({ workload: 'ingest', store, dir, tables, entries }, plan.execArgvOf?.(store)),
  );
};

/** Runs a job in a fresh directory. */
const measureEmpty = (jobOf) => (store, plan) =>
  inEmptyDirectory(store, (dir) => runChild({ ...jobOf(sizesOf(plan)), store, dir }, plan.execArgvOf?.(store)));

/** Runs a job whose variants all use nori-lsm. */
const measureVariant = (jobOf) => (variant, plan) => measureEmpty((sizes) => jobOf(variant, sizes))('nori', plan);

const tableBytesNotes = ({ nori: [{ tableBytes }] }) => [`nori: tables of ${(tableBytes / MIB).toFixed(0)} MiB`];

const openNotes = (runs) =>
  Object.entries(runs).map(([store, results]) => {
    const of = (pick) => milliseconds(median(results.map(pick)));
    return `${store}: p99 ${of((r) => r.freshP99)} new, ${of((r) => r.existingP99)} existing`;
  });

const SLOWER = versus('without', 1 / 1.2, 1 / 1.05);
const LOOP_MS = [10, 10];

/** In execution order. */
const workloads = [
  {
    id: 'checkpoint',
    variants: ['nori', 'lmdb'],
    measure: measureCheckpoint,
    rows: [
      row('checkpoint of 1 GiB', 'seconds', [0.2, 0.05], seconds, 'checkpoint of 32 MiB'),
      row('… event loop lag, max', 'loopMax', LOOP_MS, milliseconds),
    ],
    notesOf: tableBytesNotes,
  },
  {
    id: 'ingest',
    measure: measureIngest,
    rows: [
      row('ingest 1 GiB of tables', 'seconds', [1, 0.3], seconds, 'ingest 32 MiB of tables'),
      row('… event loop lag, max', 'loopMax', LOOP_MS, milliseconds),
    ],
    notesOf: tableBytesNotes,
    after: () => {
      forget('large');
      forget('tables');
    },
  },
  {
    id: 'snapshot',
    variants: STORES,
    measure: measureEmpty(({ snapshots }) => ({ workload: 'snapshots', times: snapshots })),
    rows: [row('snapshot opened and closed', 'micros', [2, 0.5], microseconds)],
  },
  {
    id: 'open-empty',
    variants: STORES,
    measure: measureEmpty(({ opens }) => ({ workload: 'openEmpty', times: opens })),
    rows: [
      row('open an empty database: new', 'freshMs', [5, 2], milliseconds),
      row('… existing', 'existingMs', [5, 2], milliseconds),
    ],
    notesOf: openNotes,
  },
  ...[
    { id: 'layer-put', what: 'put, 1,000 in flight', workload: 'layerPut' },
    { id: 'layer-batch', what: 'batch of 1,000', workload: 'layerBatch' },
    { id: 'layer-get', what: 'get awaited one by one', workload: 'layerGet' },
    { id: 'layer-get-many', what: 'getMany of 100', workload: 'layerGetMany' },
    { id: 'layer-iterate', what: 'iterate all, `for await`', workload: 'layerIterate' },
    { id: 'layer-nextv', what: 'iterate all, `nextv(1000)`', workload: 'layerNextv' },
  ].map(({ id, what, workload }) => ({
    id,
    variants: ['level', 'lsm'],
    measure: measureVariant((side, { keys }) => ({ workload, side, keys })),
    rows: [rateRow(`NoriLevel beside Lsm: ${what}`, versus('lsm', 1 / 1.5, 1 / 1.2))],
  })),
  {
    id: 'ranges',
    variants: ['with', 'without'],
    measure: measureVariant((variant, { keys, ranges }) => ({
      workload: 'ranges',
      keys,
      ranges,
      withRanges: variant === 'with',
    })),
    rows: [
      rateRow('1,000 range tombstones: gets', SLOWER, 'getsPerSecond'),
      rateRow('… full scan', SLOWER, 'scannedPerSecond'),
      row('… space amplification after compact()', 'space', [1.2, 1.05], factor),
    ],
  },
];

/** @type {import('../runner/rows.mjs').Suite} */
export const embedded = {
  about: 'Checkpoints, snapshots, range deletes and the abstract-level adapter',
  full: { rounds: 3 },
  quick: { rounds: 1 },
  workloads,
};
