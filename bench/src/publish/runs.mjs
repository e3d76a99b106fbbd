// The benchmark commands behind bench/README.md.

const SERVERS = '--stores etcd,valkey --reuse-servers --repetitions 3 --duration-s 4 --warmup-s 3';
const READS = 'get-linearizable-512,get-linearizable-64,get-stale-512,get-lease-1';

/** @type {Record<string, string>} The arguments of `npm run bench` for each run, in execution order. */
export const RUNS = {
  writes: 'writes spread',
  reads: `cluster --only ${READS},one-put-64,one-get-64 ${SERVERS}`,
  idle: 'cluster --only idle --stores etcd --duration-s 15 --warmup-s 20',
  failover: 'cluster --only failover --stores etcd --warmup-s 4',
  grpc: 'grpc --only go-put-64,go-get-64 --reuse-servers --repetitions 2 --duration-s 4 --warmup-s 3',
  transactions: 'transactions txn-64 increment transfer-64 transfer-512 key-latency prefix-latency',
  locks: 'coordination lock-handovers',
  ycsb: 'ycsb --only load,scan-small,get,scan,scan-rate,a,b,e',
  workers: 'workers scaling',
  storage: 'storage --only put-batch,put-durable,get-sync,get-awaited,iterate',
  'storage-large': 'storage --only load,open --repetitions 1',
};
