// The rows of bench/README.md: their text, and where a run's report has their samples.
import { fineMilliseconds, mebibytes, microseconds, milliseconds, percent, perSecond, seconds } from '../figures.mjs';

/**
 * @typedef {Record<string, number[]>} Samples By store. Samples with the same index were measured in one round.
 * @typedef {{ format(figure: number): string, smallerIsBetter?: boolean }} Unit
 * @typedef {{ run: string, samplesOf(report: any): Samples }} Source
 * @typedef {Unit & Source & { id: string, what: string }} Row
 */

/** @type {(figure: number) => string} */
export const rate = (figure) => (figure < 1000 ? `${figure.toFixed(0)}/s` : perSecond(figure));
/** @type {Unit} */
const RATE = { format: rate };
/** @type {(format: Unit['format']) => Unit} */
const cost = (format) => ({ format, smallerIsBetter: true });

/** @type {(byStore: object, samplesOf: (value: any) => number[]) => Samples} */
const each = (byStore, samplesOf) =>
  Object.fromEntries(Object.entries(byStore).map(([store, value]) => [store, samplesOf(value)]));

/** @type {(run: string, row: string, figure?: string) => Source} */
const table = (run, row, figure = 'perSecond') => ({
  run,
  samplesOf: ({ results }) => each(results.find(({ id }) => id === row).runs, (runs) => runs.map((one) => one[figure])),
});

/** @type {(row: string, figure?: string) => Source} */
const ycsb = (row, figure = 'perSecond') => ({
  run: 'ycsb',
  samplesOf: ({ results }) =>
    each(results, (rows) => {
      const errors = Object.keys(rows[row].errors);
      if (errors.length > 0) throw new Error(`operations of ${row} failed with ${errors.join(', ')}`);
      return [rows[row][figure]];
    }),
});

/** @type {(rounds: { ours: number[], peer: number[] }) => Samples} */
const besideEtcd = ({ ours, peer }) => ({ nori: ours, etcd: peer });

/** @type {(run: string, workload: string) => Source} */
const rounds = (run, workload) => ({ run, samplesOf: ({ results }) => besideEtcd(results[workload]) });

/** @type {(count: number) => Source} */
const puts = (count) => ({
  run: 'writes',
  samplesOf: ({ results }) => besideEtcd(results.spread.results.find(({ callers }) => callers === count)),
});

/** @type {(operation: string, figure: string) => Source} */
const workers = (operation, figure) => ({
  run: 'workers',
  samplesOf: ({ results }) => {
    const { scaled, one } = results.scaling.costs[operation];
    return each({ nori: scaled, one }, (all) => all.map((round) => round[figure]));
  },
});

/** @type {(id: string, what: string, source: Source, unit?: Unit) => Row} */
const row = (id, what, source, unit = RATE) => ({ id, what, ...source, ...unit });

/** @type {Record<string, { peers: string[], rows: Row[] }>} */
export const TABLES = {
  cluster: {
    peers: ['etcd'],
    rows: [
      row('put-1', 'put, one caller: median latency', puts(1), cost(fineMilliseconds)),
      row('put-16', 'puts, 16 callers', puts(16)),
      row('put-64', 'puts, 64 callers', puts(64)),
      row('put-512', 'puts, 512 callers', puts(512)),
      row('get-1', 'get, one caller: median latency', table('reads', 'get-lease-1', 'p50Ms'), cost(fineMilliseconds)),
      row('get-64', 'linearizable gets, 64 callers', table('reads', 'get-linearizable-64')),
      row('get-512', 'linearizable gets, 512 callers', table('reads', 'get-linearizable-512')),
      row('stale-512', 'stale gets, 512 callers', table('reads', 'get-stale-512')),
      row('failover', 'failover: longest write gap', table('failover', 'failover', 'longestGapS'), cost(seconds)),
      row('idle-cpu', 'CPU of an idle node', table('idle', 'idle', 'cpuPercent'), cost(percent)),
      row('idle-memory', 'memory of an idle node', table('idle', 'idle', 'residentMib'), cost(mebibytes)),
    ],
  },
  transactions: {
    peers: ['etcd'],
    rows: [
      row('txn-64', 'transactions in one shard, 64 callers', rounds('transactions', 'txn-64')),
      row('transfer-64', 'transfers between any keys, 64 callers', rounds('transactions', 'transfer-64')),
      row('transfer-512', 'transfers between any keys, 512 callers', rounds('transactions', 'transfer-512')),
      row('increment', 'increments of one key, 64 callers', rounds('transactions', 'increment')),
      row('key-event', 'watch of a key: latency', rounds('transactions', 'key-latency'), cost(fineMilliseconds)),
      row('event', 'watch of a prefix: latency', rounds('transactions', 'prefix-latency'), cost(fineMilliseconds)),
      row('lock', 'lock handovers, 50 waiters', rounds('locks', 'lock-handovers')),
    ],
  },
  ycsb: {
    peers: ['etcd'],
    rows: [
      row('load', 'load of 2 GB', ycsb('load')),
      row('cold-get', 'gets in 2 GB, right after the load', ycsb('get')),
      row('a', 'YCSB A: half gets, half updates', ycsb('a')),
      row('b', 'YCSB B: 95 % gets', ycsb('b')),
      row('scan-small', 'scans of 50 keys in 200 MB', ycsb('scan-small')),
      row('scan', 'scans of 50 keys in 2 GB', ycsb('scan')),
      row('scan-p95', 'scans in 2 GB at a fixed rate: p95', ycsb('scan-rate', 'p95Ms'), cost(milliseconds)),
      row('e', 'YCSB E: scans beside inserts', ycsb('e')),
    ],
  },
  'one-node': {
    peers: ['redis', 'etcd'],
    rows: [
      row('one-put', 'one node: durable puts, 64 callers', table('reads', 'one-put-64')),
      row('one-get', 'one node: gets, 64 callers', table('reads', 'one-get-64')),
      row('grpc-put', 'one node: puts without an SDK', table('grpc', 'go-put-64')),
      row('grpc-get', 'one node: gets without an SDK', table('grpc', 'go-get-64')),
    ],
  },
  workers: {
    peers: ['one'],
    rows: ['put', 'get', 'scan'].flatMap((name) => [
      row(`${name}-loop`, `CPU of the busiest event loop per ${name}`, workers(name, 'loop'), cost(microseconds)),
      row(`${name}-cpu`, `CPU of all processes per ${name}`, workers(name, 'all'), cost(microseconds)),
    ]),
  },
  storage: {
    peers: ['classic-level', 'lmdb'],
    rows: [
      row('lsm-batch', 'puts in batches of 1,000', table('storage', 'put-batch')),
      row('lsm-durable', 'synced puts, 64 in flight', table('storage', 'put-durable')),
      row('lsm-sync', 'synchronous gets', table('storage', 'get-sync')),
      row('lsm-await', 'awaited gets, one at a time', table('storage', 'get-awaited')),
      row('lsm-iterate', 'full scan in key order', table('storage', 'iterate')),
      row('lsm-load', 'load of 10 million random keys', table('storage-large', 'load', 'putsPerSecond')),
      row('lsm-lag', 'event loop lag in a load: p99.9', table('storage-large', 'load', 'loopP999'), cost(milliseconds)),
      row('lsm-cold', 'gets in 10 million keys', table('storage-large', 'load', 'getsPerSecond')),
      row('lsm-open', 'opening 1 GiB', table('storage-large', 'open', 'seconds'), cost(seconds)),
    ],
  },
};

/** @type {Row[]} */
export const ROWS = Object.values(TABLES).flatMap(({ rows }) => rows);
