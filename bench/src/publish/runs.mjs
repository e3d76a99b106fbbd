// The benchmark commands behind bench/README.md.

const ROUNDS = '--rounds 5 --warmup-ms 7500';

/** @type {Record<string, string[]>} By table, the most important first: the arguments of each `npm run bench`. */
export const RUNS = {
  cluster: [
    `everyday put-1 put-16 put-64 put-512 ${ROUNDS}`,
    // New clusters, because etcd keeps every revision that the puts have written.
    `everyday get-1 get-64 get-512 lease-512 stale-512 ${ROUNDS}`,
    'cluster idle --duration-s 10',
    'failover kill freeze --rounds 5',
  ],
  clients: ['clients'],
  transactions: [
    `everyday txn-64 increment counter transfer-64 transfer-512 key-latency prefix-latency ${ROUNDS}`,
    `transact transfer record hot-transfer ${ROUNDS}`,
    'coordination lock-handovers',
  ],
  ycsb: ['ycsb scan-small load get scan scan-rate a b e --duration-s 3 --warmup-s 8'],
  'one-node': ['cluster one-put-64 one-get-64 --rounds 8 --duration-s 2 --warmup-s 3', 'grpc go-put-64 go-get-64'],
  starts: ['features start-node start-web start-server start-test-cluster get-cli --rounds 5'],
  features: [
    'features scan-rest scan-python initial-state-java export-cli backup-cli get-rest get-web transact-go import-cli ' +
      '--rounds 5 --window-ms 300',
  ],
  replicas: [`replicas put-1 put-64 put-512 ${ROUNDS}`, `replicas get-1 get-512 ${ROUNDS}`],
  overload: ['overload'],
  compression: ['compression --rounds 4'],
  'disk-reads': ['disk-reads'],
  targets: ['targets --rounds 5'],
  'one-core': ['one-core'],
  encryption: ['encryption put-512 cold-get cold-scan backup --rounds 4'],
  'after-idle': ['after-idle'],
  workers: ['workers put get scan'],
  'open-store': ['open-store'],
  storage: ['storage put-batch put-durable get-sync get-awaited iterate queue', 'storage load open --rounds 1'],
  embedding: ['embedding start replace-close replace-exit'],
  raft: ['raft'],
};
