// The `storage` suite: nori-lsm and nori-wal, compared with classic-level and lmdb.
import { cpSync, lstatSync } from 'node:fs';
import { mibPerSecond, milliseconds, perSecond, seconds, times } from '../figures.mjs';
import { runChild } from '../storage/children.mjs';
import { forget, inEmptyDirectory, prepared } from '../storage/directories.mjs';
import { logBytesOf } from '../storage/disk.mjs';
import { STORES } from '../storage/settings.mjs';

const MIB = 2 ** 20;
const LOG_ONLY = ['nori', 'classic-level'];

const atLeast = (peer, factor) => ({ times: factor, of: peer });

const sizesOf = (plan) =>
  plan.quick
    ? {
        keys: 20_000,
        awaited: 20_000,
        durable: 5000,
        puts: 400_000,
        gets: 50_000,
        jobs: 5000,
        storeMib: 64,
        logMib: 16,
        appends: 30_000,
      }
    : {
        keys: 200_000,
        awaited: 200_000,
        durable: 200_000,
        puts: 10_000_000,
        gets: 500_000,
        jobs: 20_000,
        storeMib: 1024,
        logMib: 128,
        appends: 500_000,
      };

/** Runs a job in a fresh directory. */
const measureEmpty = (jobOf) => (store, plan) =>
  inEmptyDirectory(store, (dir) => runChild({ ...jobOf(sizesOf(plan)), store, dir }, plan.execArgvOf?.(store)));

/** Reads a store that was filled, flushed and compacted by another process. */
const measureSettled = (workload) => async (store, plan) => {
  const { keys } = sizesOf(plan);
  const { dir } = await prepared('settled', store, (path) => runChild({ workload: 'settle', store, dir: path, keys }));
  return runChild({ workload, store, dir, keys }, plan.execArgvOf?.(store));
};

const measureOpen = async (store, plan) => {
  const secondsOf = async (name, bytes) => {
    const { dir } = await prepared(name, store, (path) => runChild({ workload: 'fill', store, dir: path, bytes }));
    return (await runChild({ workload: 'open', store, dir, bytes }, plan.execArgvOf?.(store))).seconds;
  };
  const bytes = sizesOf(plan).storeMib * MIB;
  const large = await secondsOf('large', bytes);
  return { seconds: large, growth: large / (await secondsOf('tenth', Math.round(bytes / 10))) };
};

/** Opens a copy of the directory that a killed process left behind. */
const measureReplay = (valueBytes) => async (store, plan) => {
  const bytes = sizesOf(plan).logMib * MIB;
  const left = await prepared(`log-${valueBytes}`, store, async (dir) => {
    const { entries } = await runChild({ workload: 'fillLog', store, dir, bytes, valueBytes });
    return { entries, logBytes: logBytesOf(dir) };
  });
  return inEmptyDirectory(store, (dir) => {
    // The socket of a dead process's lock cannot be copied.
    cpSync(left.dir, dir, { recursive: true, filter: (path) => !lstatSync(path).isSocket() });
    const { entries, logBytes } = left;
    return runChild({ workload: 'replay', store, dir, entries, valueBytes, logBytes }, plan.execArgvOf?.(store));
  });
};

/** Lists each store's API variants from the first repetition, with the fastest in bold. */
const variantNotes = (runs) =>
  Object.entries(runs).flatMap(([store, [{ best, variants = {} }]]) =>
    Object.keys(variants).length < 2
      ? []
      : [
          `${store}: ${Object.entries(variants)
            .map(([name, figure]) => `${name === best ? `**${name}**` : name} ${perSecond(figure)}`)
            .join(', ')}`,
        ],
  );

const loadNotes = (runs) =>
  Object.entries(runs).map(([store, results]) => {
    const of = (pick) => results.map(pick).toSorted((a, b) => a - b)[results.length >> 1];
    return (
      `${store}: event loop lag p50 ${milliseconds(of((r) => r.loop.p50))}, ` +
      `p99 ${milliseconds(of((r) => r.loop.p99))}, ` +
      `p99.9 ${milliseconds(of((r) => r.loop.p999))}, max ${milliseconds(of((r) => r.loop.max))}; ` +
      `CPU of all threads ${of((r) => r.cpuPercent).toFixed(0)} %, ${of((r) => r.cpuSeconds).toFixed(0)} s; ` +
      `peak RSS ${of((r) => r.peakRssMib).toFixed(0)} MiB; ` +
      `write amplification including the log ${of((r) => r.handedOverAmplification).toFixed(1)} x; ` +
      `tables ${(of((r) => r.tableBytesAtRest) / MIB).toFixed(0)} MiB ` +
      `when idle after ${of((r) => r.restSeconds).toFixed(0)} s, ` +
      `${(of((r) => r.tableBytesSettled) / MIB).toFixed(0)} MiB after a full compaction`
    );
  });

const throughputRow = (what, floor, goal) => ({
  what,
  figure: 'perSecond',
  floor,
  goal,
  smallerIsBetter: false,
  format: perSecond,
});

/** In execution order. */
const workloads = [
  {
    id: 'put-batch',
    variants: STORES,
    measure: measureEmpty(({ keys }) => ({ workload: 'putBatches', keys })),
    rows: [throughputRow('put in batches of 1,000', atLeast('classic-level', 1), atLeast('classic-level', 1.5))],
    notesOf: variantNotes,
  },
  {
    id: 'put-single',
    variants: STORES,
    measure: measureEmpty(({ keys }) => ({ workload: 'putInFlight', keys, width: 1000 })),
    rows: [throughputRow('put one by one, 1,000 in flight', atLeast('classic-level', 2), atLeast('classic-level', 4))],
    notesOf: variantNotes,
  },
  {
    id: 'put-durable',
    variants: STORES,
    measure: measureEmpty(({ durable }) => ({ workload: 'durablePut', keys: durable, width: 64 })),
    rows: [throughputRow('durable put, 64 in flight', atLeast('lmdb', 1.5), atLeast('lmdb', 3))],
    notesOf: variantNotes,
  },
  {
    id: 'get-sync',
    variants: STORES,
    measure: measureSettled('getSync'),
    rows: [throughputRow('getSync', atLeast('classic-level', 1.5), atLeast('lmdb', 1))],
    notesOf: variantNotes,
  },
  {
    id: 'get-awaited',
    variants: STORES,
    measure: measureSettled('getAwaited'),
    rows: [throughputRow('get awaited one by one, cached', atLeast('classic-level', 5), atLeast('classic-level', 15))],
  },
  {
    id: 'get-many',
    variants: STORES,
    measure: measureSettled('getMany'),
    rows: [throughputRow('getMany of 100', atLeast('classic-level', 2), atLeast('classic-level', 4))],
  },
  {
    id: 'iterate',
    variants: STORES,
    measure: measureSettled('iterate'),
    rows: [throughputRow('iterate all', atLeast('classic-level', 1.5), atLeast('lmdb', 1))],
    notesOf: variantNotes,
    after: () => forget('settled'),
  },
  {
    id: 'load',
    variants: LOG_ONLY,
    measure: measureEmpty(({ puts, gets }) => ({ workload: 'load', puts, gets, keySpace: puts })),
    rows: [
      {
        ...throughputRow('10 M uniform puts', atLeast('classic-level', 0.7), atLeast('classic-level', 1)),
        quickWhat: '400,000 uniform puts',
        figure: 'putsPerSecond',
      },
      {
        ...throughputRow('… then gets', atLeast('classic-level', 0.7), atLeast('classic-level', 1)),
        figure: 'getsPerSecond',
      },
      {
        what: '… write amplification',
        figure: 'writeAmplification',
        floor: 15,
        goal: 12,
        smallerIsBetter: true,
        format: times,
      },
      {
        what: '… space amplification',
        figure: 'spaceRatio',
        floor: 1.4,
        goal: 1.2,
        smallerIsBetter: true,
        format: times,
      },
      {
        what: '… event loop lag, p99.9',
        figure: 'loopP999',
        floor: 20,
        goal: 10,
        smallerIsBetter: true,
        format: milliseconds,
      },
      // The maximum has a goal but no floor.
      {
        what: '… event loop lag, max',
        figure: 'loopMax',
        floor: Infinity,
        goal: 50,
        smallerIsBetter: true,
        format: milliseconds,
      },
    ],
    notesOf: loadNotes,
  },
  {
    id: 'open',
    variants: STORES,
    measure: measureOpen,
    rows: [
      {
        what: 'open a store of 1 GiB',
        quickWhat: 'open a store of 64 MiB',
        figure: 'seconds',
        floor: 1,
        goal: 0.3,
        smallerIsBetter: true,
        format: seconds,
      },
      {
        what: '… beside a tenth of that size',
        figure: 'growth',
        floor: 1.3,
        goal: 1,
        smallerIsBetter: true,
        format: times,
      },
    ],
    after: () => {
      forget('large');
      forget('tenth');
    },
  },
  {
    id: 'queue',
    variants: STORES,
    measure: measureEmpty(({ jobs }) => ({ workload: 'queue', jobs })),
    rows: [throughputRow('take the first key and delete it', atLeast('lmdb', 1 / 8), atLeast('lmdb', 1 / 2))],
  },
  ...[
    { valueBytes: 1024, name: '1 KiB', floor: 150, goal: 300 },
    { valueBytes: 100, name: '100 B', floor: 40, goal: 80 },
  ].map(({ valueBytes, name, floor, goal }) => ({
    id: `replay-${valueBytes}`,
    variants: LOG_ONLY,
    measure: measureReplay(valueBytes),
    rows: [
      {
        what: `replay a log of 128 MiB, records of ${name}`,
        quickWhat: `replay a log of 16 MiB, records of ${name}`,
        figure: 'mibPerSecond',
        floor,
        goal,
        smallerIsBetter: false,
        format: mibPerSecond,
      },
    ],
    after: () => forget(`log-${valueBytes}`),
  })),
  ...[
    { fsync: 'os', floor: 200_000, goal: 400_000 },
    { fsync: 'batch', floor: 120_000, goal: 250_000 },
  ].map(({ fsync, floor, goal }) => ({
    id: `wal-${fsync}`,
    measure: measureEmpty(({ appends }) => ({ workload: 'appends', fsync, count: appends })),
    rows: [throughputRow(`nori-wal appends of 1 KiB, \`${fsync}\``, floor, goal)],
    notesOf: variantNotes,
  })),
];

/** @type {import('../runner/rows.mjs').Suite} */
export const storage = {
  about: 'nori-lsm and nori-wal beside LevelDB and LMDB',
  full: { rounds: 3 },
  quick: { rounds: 1 },
  workloads,
};
