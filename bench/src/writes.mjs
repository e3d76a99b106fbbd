// Puts at everyday concurrency on three nodes, and the guards of `leader-placement: auto`.
import { runWorkloads } from './workload-command.mjs';
import { alternating, failover, saturation, threshold } from './writes/guards.mjs';
import { besideEtcd, besidePrevious, costs, slowSync } from './writes/puts.mjs';

/**
 * @typedef {{ run(plan: typeof FULL & { previous?: string }): Promise<any>, rows(result: any): string[][],
 *   note(result: any): string, needsPrevious?: boolean }} Workload
 */

const FULL = { keys: 20_000, valueBytes: 1024, rounds: 6, windowMs: 1500, warmupMs: 12_000, periods: 2 };
const QUICK = { keys: 2000, valueBytes: 1024, rounds: 2, windowMs: 500, warmupMs: 1000, periods: 1 };
const USAGE = `npm run bench -- writes [WORKLOAD…] [--previous DIR] [--quick]

Workloads: spread and auto (beside etcd), costs, slow-sync, previous, and the guards saturate-get, saturate-put,
alternating, threshold and failover (default: all). They need Go. slow-sync needs Linux and a C compiler.

  --previous DIR   built checkout that the workload previous compares with
  --quick          smoke test with short measurements
`;

await runWorkloads({
  name: 'writes',
  usage: USAGE,
  plans: { full: FULL, quick: QUICK },
  workloads: {
    spread: besideEtcd('spread'),
    auto: besideEtcd('auto'),
    costs,
    'slow-sync': slowSync,
    previous: besidePrevious,
    'saturate-get': saturation('get'),
    'saturate-put': saturation('put'),
    alternating,
    threshold,
    failover,
  },
});
