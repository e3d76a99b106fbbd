// The rows of bench/README.md: their text, and the workloads that measure them.
import { fineMilliseconds, mebibytes, microseconds, milliseconds, percent, rate, seconds, times } from '../figures.mjs';
import { HASHICORP } from '../raft/members.mjs';
import { clients, curve } from '../suites/clients.mjs';
import { oneCore } from '../suites/one-core.mjs';
import { overload } from '../suites/overload.mjs';
import { TARGETS } from '../suites/targets.mjs';
import { scanRateWhen } from '../suites/ycsb.mjs';

/**
 * @typedef {Record<string, number[]>} Samples By store. Samples with the same index were measured in one round.
 * @typedef {{ format(figure: number): string, smallerIsBetter?: boolean }} Unit
 * @typedef {{ suite: string, workload: string, figure: string | ((result: any) => number) }} Source
 * @typedef {Unit & Source & { id: string, what: string, variants?: string[] }} Row `variants` selects some of the
 *   workload's, the judged one first.
 */

/** @type {Unit} */
const RATE = { format: rate };
/** @type {(format: Unit['format']) => Unit} */
const cost = (format) => ({ format, smallerIsBetter: true });

/** @type {(suite: string, workload: string, figure?: Source['figure']) => Source} */
const from = (suite, workload, figure = 'perSecond') => ({ suite, workload, figure });

/** @type {(id: string, what: string, source: Source, unit?: Unit) => Row} */
const row = (id, what, source, unit = RATE) => ({ id, what, ...source, ...unit });

/** @type {(id: string, where: string, variants: string[]) => Row[]} */
const commitRows = (id, where, variants) =>
  [
    row(`${id}-64`, `commits at ${where}, 64 callers`, from('raft', 'commit-64')),
    row(`${id}-1`, `commit at ${where}: median latency`, from('raft', 'commit-1', 'p50Ms'), cost(fineMilliseconds)),
  ].map((each) => ({ ...each, variants }));

/** @type {(end: string, what: string) => Row[]} */
const replacingRows = (end, what) => [
  row(`short-${end}-cpu`, `${what}: CPU time`, from('embedding', `replace-${end}`, 'cpuMs'), cost(milliseconds)),
  row(
    `short-${end}-folder`,
    `${what}: largest folder`,
    from('embedding', `replace-${end}`, 'folderMib'),
    cost(mebibytes),
  ),
];

/** @type {(workload: string, what: string, figure: string) => Row} */
const featureRow = (workload, what, figure) =>
  row(`feature-${workload}-${figure}`, what, from('features', workload, figure), cost(fineMilliseconds));

/** @type {Record<string, { peers: string[], rows: Row[] }>} */
export const TABLES = {
  cluster: {
    peers: ['etcd'],
    rows: [
      row('put-1', 'put, one caller: median latency', from('everyday', 'put-1', 'p50Ms'), cost(fineMilliseconds)),
      row('put-16', 'puts, 16 callers', from('everyday', 'put-16')),
      row('put-64', 'puts, 64 callers', from('everyday', 'put-64')),
      row('put-512', 'puts, 512 callers', from('everyday', 'put-512')),
      row('get-1', 'get, one caller: median latency', from('everyday', 'get-1', 'p50Ms'), cost(fineMilliseconds)),
      row('get-64', 'linearizable gets, 64 callers', from('everyday', 'get-64')),
      row('get-512', 'linearizable gets, 512 callers', from('everyday', 'get-512')),
      row('lease-512', 'lease gets, 512 callers', from('everyday', 'lease-512')),
      row('stale-512', 'stale gets, 512 callers', from('everyday', 'stale-512')),
      row('failover', 'failover: longest write gap', from('failover', 'kill', 'putGapS'), cost(seconds)),
      row('freeze', 'frozen leader: longest write gap', from('failover', 'freeze', 'putGapS'), cost(seconds)),
      row('idle-cpu', 'CPU of an idle node', from('cluster', 'idle', 'cpuPercent'), cost(percent)),
      row('idle-memory', 'memory of an idle node', from('cluster', 'idle', 'residentMib'), cost(mebibytes)),
    ],
  },
  clients: {
    peers: ['etcd'],
    rows: clients.workloads.flatMap(({ id, rows }) =>
      id === curve.id ? [] : row(id, rows[0].what, from('clients', id)),
    ),
  },
  transactions: {
    peers: ['etcd'],
    rows: [
      row('txn-64', 'transactions in one shard, 64 callers', from('everyday', 'txn-64')),
      row('transfer-64', 'transfers between any keys, 64 callers', from('everyday', 'transfer-64')),
      row('transfer-512', 'transfers between any keys, 512 callers', from('everyday', 'transfer-512')),
      row('transact', 'callback transfers, 64 callers', from('transact', 'transfer')),
      row('transact-hot', 'callback transfers among 5 keys, 16 callers', from('transact', 'hot-transfer')),
      row('record', 'a record with five index keys, 64 callers', from('transact', 'record')),
      row('counter', 'a record and a shared counter, 64 callers', from('everyday', 'counter')),
      row('increment', 'increments of one key, 64 callers', from('everyday', 'increment')),
      row('key-event', 'watch of a key: latency', from('everyday', 'key-latency', 'p50Ms'), cost(fineMilliseconds)),
      row('event', 'watch of a prefix: latency', from('everyday', 'prefix-latency', 'p50Ms'), cost(fineMilliseconds)),
      row('lock', 'lock handovers, 50 waiters', from('coordination', 'lock-handovers')),
    ],
  },
  ycsb: {
    peers: ['etcd'],
    rows: [
      row('load', 'load of 2 GB', from('ycsb', 'load')),
      row('cold-get', 'gets in 2 GB', from('ycsb', 'get')),
      row('a', 'YCSB A: half gets, half updates', from('ycsb', 'a')),
      row('b', 'YCSB B: 95 % gets', from('ycsb', 'b')),
      row('scan-small', 'scans of 50 keys in 200 MB', from('ycsb', 'scan-small')),
      row('scan', 'scans of 50 keys in 2 GB', from('ycsb', 'scan')),
      row('scan-fresh', 'scans right after a load of 2 GB', from('ycsb', 'load', scanRateWhen('fresh'))),
      row('scan-p95', 'scans in 2 GB at a fixed rate: p95', from('ycsb', 'scan-rate', 'p95Ms'), cost(milliseconds)),
      row('e', 'YCSB E: scans beside inserts', from('ycsb', 'e')),
    ],
  },
  replicas: {
    peers: ['etcd'],
    rows: [
      row('five-put-1', 'five replicas: put, one caller', from('replicas', 'put-1', 'p50Ms'), cost(fineMilliseconds)),
      row('five-put-64', 'five replicas: puts, 64 callers', from('replicas', 'put-64')),
      row('five-put-512', 'five replicas: puts, 512 callers', from('replicas', 'put-512')),
      row('five-get-1', 'five replicas: get, one caller', from('replicas', 'get-1', 'p50Ms'), cost(fineMilliseconds)),
      row('five-get-512', 'five replicas: linearizable gets, 512 callers', from('replicas', 'get-512')),
    ],
  },
  'disk-reads': {
    peers: ['undelayed'],
    rows: [
      row('ssd-get', 'gets at 100 µs, 256 callers', from('disk-reads', 'ssd-get')),
      row('ssd-put', 'a put beside them: latency', from('disk-reads', 'ssd-get', 'putMs'), cost(fineMilliseconds)),
      row('ssd-get-1', 'get at 100 µs, one caller', from('disk-reads', 'ssd-get-1', 'p50Ms'), cost(fineMilliseconds)),
      row('ssd-scan', 'scans of 50 keys at 100 µs', from('disk-reads', 'ssd-scan')),
      row('volume-get', 'gets at 1 ms, 256 callers', from('disk-reads', 'volume-get')),
    ],
  },
  'after-idle': {
    peers: ['warm'],
    rows: ['puts', 'gets', 'transfers'].map((name) =>
      row(`idle-${name}`, `${name}, 64 callers`, from('after-idle', 'first-seconds', name)),
    ),
  },
  encryption: {
    peers: ['plaintext'],
    rows: [
      row('encrypted-put', 'puts, 512 callers', from('encryption', 'put-512')),
      row('encrypted-get', 'uncached gets, 512 callers', from('encryption', 'cold-get')),
      row('encrypted-scan', 'uncached scans of 50 keys', from('encryption', 'cold-scan')),
      row('encrypted-backup', 'backup, records', from('encryption', 'backup', 'backup')),
      row('encrypted-restore', 'restore, records', from('encryption', 'backup', 'restore')),
    ],
  },
  compression: {
    peers: ['uncompressed'],
    rows: [
      row('json-space', 'tables per byte of JSON', from('compression', 'space', 'share'), cost(times)),
      row('json-put', 'puts of JSON, 512 callers', from('compression', 'put-json')),
      row('random-put', 'puts of random bytes, 512 callers', from('compression', 'put-random')),
      row('json-get', 'cached gets of JSON, 512 callers', from('compression', 'get')),
      row('json-cold-get', 'uncached gets of JSON, 512 callers', from('compression', 'cold-get')),
      row('json-cold-scan', 'uncached scans of 50 JSON values', from('compression', 'cold-scan')),
    ],
  },
  'one-node': {
    peers: ['redis', 'etcd'],
    rows: [
      row('one-put', 'one node: durable puts, 64 callers', from('cluster', 'one-put-64')),
      row('one-get', 'one node: gets, 64 callers', from('cluster', 'one-get-64')),
      row('grpc-put', 'one node: puts without an SDK', from('grpc', 'go-put-64')),
      row('grpc-get', 'one node: gets without an SDK', from('grpc', 'go-get-64')),
    ],
  },
  starts: {
    peers: ['reference'],
    rows: [
      featureRow('start-node', 'Node.js client: import, connect and get', 'ms'),
      featureRow('start-web', 'web client: import, connect and get', 'ms'),
      featureRow('get-cli', '`norikv get`', 'small'),
      featureRow('start-server', 'an empty node, until it is ready', 'ms'),
      featureRow('start-test-cluster', 'a test cluster of one node: start and close', 'ms'),
    ],
  },
  features: {
    peers: ['reference'],
    rows: [
      featureRow('get-rest', 'REST: get', 'small'),
      featureRow('get-web', 'web client: get', 'small'),
      featureRow('transact-go', 'Go: a callback transaction', 'small'),
      featureRow('scan-rest', 'REST: scan of 20,000 keys', 'large'),
      featureRow('scan-python', 'Python: scan of 20,000 keys', 'large'),
      featureRow('initial-state-java', 'Java: a watch with an initial state of 400 keys', 'small'),
      featureRow('initial-state-java', 'Java: a watch with an initial state of 20,000 keys', 'large'),
      featureRow('export-cli', '`norikv export` of 400 keys', 'small'),
      featureRow('export-cli', '`norikv export` of 20,000 keys', 'large'),
      featureRow('import-cli', '`norikv import` of 20,000 keys', 'large'),
      featureRow('backup-cli', '`norikv backup` of 400 keys', 'small'),
      featureRow('backup-cli', '`norikv backup` of 20,000 keys', 'large'),
    ],
  },
  workers: {
    peers: ['one'],
    rows: ['put', 'get', 'scan'].flatMap((name) => [
      row(
        `${name}-loop`,
        `CPU of the busiest event loop per ${name}`,
        from('workers', name, 'loopMicros'),
        cost(microseconds),
      ),
      row(`${name}-cpu`, `CPU of all processes per ${name}`, from('workers', name, 'cpuMicros'), cost(microseconds)),
    ]),
  },
  'open-store': {
    peers: ['deno-kv'],
    rows: [
      row('store-cpu', 'a process with one put: CPU time', from('open-store', 'start', 'cpuMs'), cost(milliseconds)),
      row(
        'store-memory',
        'a process with one put: peak memory',
        from('open-store', 'start', 'peakMib'),
        cost(mebibytes),
      ),
      row('store-put-64', 'puts, 64 callers', from('open-store', 'callers-64', 'putsPerSecond')),
      row('store-get-64', 'gets, 64 callers', from('open-store', 'callers-64', 'getsPerSecond')),
      row('store-put-1', 'puts, one caller', from('open-store', 'callers-1', 'putsPerSecond')),
      row('store-get-1', 'gets, one caller', from('open-store', 'callers-1', 'getsPerSecond')),
    ],
  },
  storage: {
    peers: ['classic-level', 'lmdb'],
    rows: [
      row('lsm-batch', 'puts in batches of 1,000', from('storage', 'put-batch')),
      row('lsm-durable', 'synced puts, 64 in flight', from('storage', 'put-durable')),
      row('lsm-sync', 'synchronous gets', from('storage', 'get-sync')),
      row('lsm-await', 'awaited gets, one at a time', from('storage', 'get-awaited')),
      row('lsm-iterate', 'full scan in key order', from('storage', 'iterate')),
      row('lsm-queue', 'a queue: take the first key and delete it', from('storage', 'queue')),
      row('lsm-load', 'load of 10 million random keys', from('storage', 'load', 'putsPerSecond')),
      row('lsm-lag', 'event loop lag in a load: p99.9', from('storage', 'load', 'loopP999'), cost(milliseconds)),
      row('lsm-cold', 'gets in 10 million keys', from('storage', 'load', 'getsPerSecond')),
      row('lsm-open', 'opening 1 GiB', from('storage', 'open', 'seconds'), cost(seconds)),
    ],
  },
  embedding: {
    peers: ['classic-level'],
    rows: [
      row('short-get', 'a run with one get: CPU time', from('embedding', 'start', 'cpuMs'), cost(milliseconds)),
      ...replacingRows('close', 'a run that replaces 5 MB'),
      ...replacingRows('exit', 'a run that replaces 5 MB and exits unclosed'),
    ],
  },
  raft: {
    peers: HASHICORP,
    rows: [
      ...commitRows('raft-leader', 'the leader', ['nori', ...HASHICORP]),
      ...commitRows('raft-follower', 'a follower', ['follower', ...HASHICORP]),
    ],
  },
  'multi-raft': { peers: ['multi-raft'], rows: commitRows('multi-raft', 'the leader', ['nori', 'multi-raft']) },
};

/** @type {Row[]} RaftNode's use of memory and disk, which has no peer. */
export const RAFT_SIZE_ROWS = [
  ['raft-sender', 'peak additional memory to write and send a snapshot of 500 MB', 'snapshot', 'senderMib'],
  ['raft-receiver', 'peak additional memory to receive and restore it', 'snapshot', 'receiverMib'],
  ['raft-log-first', 'log on disk after 500,000 commands', 'log', 'firstMib'],
  ['raft-log-last', 'log on disk after 5 million commands', 'log', 'lastMib'],
  ['raft-log-peak', 'log on disk at its peak', 'log', 'peakMib'],
].map(([id, what, workload, figure]) => row(id, what, from('raft', workload, figure), cost(mebibytes)));

/** @type {(Source & { id: string })[]} The cells of the design targets' tables, which have no peer. */
export const TARGET_ROWS = TARGETS.flatMap(({ id }) =>
  ['perSecond', 'cpuMicros', 'networkKib', 'offeredPerS', 'pacedP95Ms', 'nodeP95Ms'].map((figure) => ({
    id: `target-${id}-${figure}`,
    ...from('targets', id, figure),
  })),
);

/** @type {(Source & { id: string })[]} */
export const ONE_CORE_ROWS = oneCore.workloads.flatMap(({ id, rows }) =>
  rows.map(({ figure }) => ({ id: `one-core-${id}-${figure}`, ...from('one-core', id, figure) })),
);

/** @type {(Source & { id: string, canBeZero: boolean })[]} The points of the overload curves. */
const OVERLOAD_ROWS = overload.workloads[0].rows.map(({ figure }) => ({
  id: `overload-${figure}`,
  ...from('overload', 'puts', figure),
  canBeZero: true,
}));

/** @type {(Source & { id: string })[]} Everything that published.json holds. */
export const ROWS = [
  ...Object.values(TABLES).flatMap(({ rows }) => rows),
  ...RAFT_SIZE_ROWS,
  ...TARGET_ROWS,
  ...ONE_CORE_ROWS,
  ...OVERLOAD_ROWS,
  ...curve.rows.map(({ figure }) => ({ id: `curve-${figure}`, ...from('clients', curve.id, figure) })),
];
