// The benchmark commands behind bench/README.md.

const ROUNDS = '--rounds 5 --warmup-ms 7500';

/** @type {Record<string, string>} The arguments of `npm run bench` for each run, in execution order. */
export const RUNS = {
  writes: `everyday put-1 put-16 put-64 put-512 ${ROUNDS}`,
  reads: `everyday get-1 get-64 get-512 stale-512 ${ROUNDS}`,
  targets: 'targets',
  'one-node': 'cluster one-put-64 one-get-64 --duration-s 4 --warmup-s 3',
  idle: 'cluster idle --duration-s 10',
  failover: 'failover kill freeze',
  'one-group': 'one-group',
  'after-idle': 'after-idle',
  encryption: 'encryption put-512 cold-get cold-scan backup',
  compression: 'compression',
  grpc: 'grpc go-put-64 go-get-64',
  transactions: `everyday txn-64 increment transfer-64 transfer-512 key-latency prefix-latency ${ROUNDS}`,
  transact: `transact transfer hot-transfer ${ROUNDS}`,
  locks: 'coordination lock-handovers',
  ycsb: 'ycsb scan-small load get scan scan-rate a b e --duration-s 3 --warmup-s 8',
  'disk-reads': 'disk-reads',
  workers: 'workers put get scan',
  storage: 'storage put-batch put-durable get-sync get-awaited iterate',
  'storage-large': 'storage load open --rounds 1',
};
