// What one slow disk or one missing link costs, and whether full load is mistaken for either.
import { fineMilliseconds, perSecond, seconds } from './figures.mjs';
import { fullLoad, missingLink, slowDisk } from './impaired/scenarios.mjs';
import { limitRow, ratioRow, runWorkloads } from './workload-command.mjs';

const PLANS = { full: { windowMs: 15_000, loadMs: 300_000 }, quick: { windowMs: 5000, loadMs: 30_000 } };
const USAGE = `npm run bench -- impaired [WORKLOAD…] [--quick]

Workloads, with spread leaders; append -gather for gathered ones (default: all, about 20 minutes):

  disk, disk-512     put p99 of 16 or 512 callers, 30 s after one disk began to take 500 ms per sync
  refused, dropped   transactions, scans and REST puts through all nodes, after a link broke in one direction
  load               nodes that give up leadership in five minutes of full load

  --quick            smoke test with short measurements
`;

/** @type {(figures: { p99Ms: number, perSecond: number }) => string} */
const describe = (figures) => `${perSecond(figures.perSecond)} with a p99 of ${fineMilliseconds(figures.p99Ms)}`;

/** @type {(placement: string, callers: number) => object} */
const disk = (placement, callers) => ({
  run: (plan) => slowDisk(plan, { placement, callers }),
  rows: ({ healthy, slow }) => [
    ratioRow(`put p99 beside a slow disk, ${callers} callers, ${placement}`, slow.p99Ms / healthy.p99Ms, 2, 1.2),
  ],
  note: ({ healthy, slow }) => `${callers} callers, ${placement}: ${describe(healthy)}, then ${describe(slow)}`,
});

/** @type {(placement: string, how: string) => object} */
const link = (placement, how) => ({
  run: (plan) => missingLink(plan, { placement, how }),
  rows: ({ lastFailureS }) => [
    limitRow(`start of the last failed call, traffic ${how}, ${placement}`, lastFailureS, 15, 5, seconds),
  ],
  note: ({ calls, failed }) => `traffic ${how}, ${placement}: ${failed} of ${calls} calls failed or took over 2 s`,
});

/** @type {(placement: string) => object} */
const load = (placement) => ({
  run: (plan) => fullLoad(plan, { placement }),
  rows: ({ impairments }) => [limitRow(`impairments at full load, ${placement}`, impairments, 0, 0, String)],
  note: (result) => `full load, ${placement}: ${describe(result)}`,
});

/** @type {(placement: string, suffix: string) => Record<string, object>} */
const workloadsOf = (placement, suffix) => ({
  [`disk${suffix}`]: disk(placement, 16),
  [`disk-512${suffix}`]: disk(placement, 512),
  [`refused${suffix}`]: link(placement, 'refused'),
  [`dropped${suffix}`]: link(placement, 'dropped'),
  [`load${suffix}`]: load(placement),
});

const workloads = { ...workloadsOf('spread', ''), ...workloadsOf('gather', '-gather') };
await runWorkloads({ name: 'impaired', usage: USAGE, plans: PLANS, workloads });
