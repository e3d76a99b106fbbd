// Decides how many test files run at once. Most real clusters wait for timers, so running one at a time leaves the cores
// idle. But a neighbour can delay a node, which breaks a test that asserts a deadline. So each file runs in a lane, and
// only the background lane overlaps with others.
//
// The default is `per-core` up to the integration tier, and `side-by-side` in later ones. The lists name the exceptions
// by a part of their path.
import { availableParallelism } from 'node:os';

const CORES = availableParallelism();

/** The number of files that each lane runs at once. */
export const LANES = {
  'per-core': CORES,
  alone: 1,
  // Bounds memory and ports on machines with many cores.
  'side-by-side': Math.min(CORES + 1, 8),
  background: 1,
} as const;
export type Lane = keyof typeof LANES;

const ALONE: readonly string[] = [
  // These assert a deadline, or keep a short lease or TTL.
  '/cluster/stop.',
  '/cluster/locks.',
  '/cli/lock.',
  '/full-volumes.',
  '/cluster/nat.',
  '/sdk-coordination.',
  'nori-swim/test/processes.',
  'nori-raft/test/processes/',
  'test/browser/dashboard.',
  // These assert that no leader changes, or that no operation fails, unless the test causes it.
  '/cluster/cluster.',
  '/cluster/reads.',
  '/cluster/snapshots.',
  '/handover.',
  '/large-move.',
  '/testing.release.',
  '/cluster/security.',
  '/cluster/workers.',
  '/cluster/leader-progress.',
  // Their load takes every core, and must reach a quota.
  '/nemesis.',
  '/cluster/bugs.',
  '/cluster/counters.',
  '/cluster/upgrade.',
  '/nine-nodes.',
  '/five-replicas.',
  '/cluster/file-limit.',
  'test/clients/overload.',
  // The SDKs' timers must fire in time.
  '.sdks.test.',
  'test/clients/workers.',
  'test/clients/regions.',
  '-coordination.release.',
  '/lock-order.',
  'test/clients/frozen-behind-proxy.',
];

/** Simulations that use every core. Their timeouts allow for long stretches without any processor time. */
const BACKGROUND: readonly string[] = ['/raft.mutants.', '/simulation/features.integration.', '/cluster.mutants.'];

/** Files of later tiers that keep a core busy, such as those that build or install packages. */
const PER_CORE: readonly string[] = [
  'nori-lsm/',
  'test/encrypted-storage/',
  '/directed.mutants.',
  '/ca-directory.',
  '/scan-short-pages.',
  'norikv-server/test/wiring/',
  '/cli/usage.',
  '/cli/prepare.',
  '/cli/transfer.',
  '/kubernetes-schemas.',
  'test/docs/site.',
  'test/packaging/pack.',
  'test/packaging/publish.',
  'test/packaging/install.',
  'test/packaging/checkout.',
  'test/packaging/wine.',
  'test/packaging/first-start.',
  'test/docs/first-examples.',
  'test/examples/examples.',
  'test/docs/keyv-page.',
  'test/packaging/surroundings.',
  'test/packaging/dependents.',
  'test/docs/frameworks-page.',
  'test/packaging/traced.',
  'test/docs/commands.',
  'test/browser/browser.',
  'test/examples/decrypt-example.',
  '/long-series.',
  '/long-replay.',
  '/raised-limits.',
  'test/tooling/check-languages.',
  'test/tooling/bench-ycsb.',
  '/test/model/',
];

/** The files that start first in their lane, the longest first. `.reports/SUITE/times.txt` has the times of a run. */
const LONGEST: readonly string[] = [
  '/long-series.soak.',
  'encrypted-storage/crashes.',
  '/directed.mutants.',
  'test/docs/site.',
  'test/packaging/pack.',
  'test/packaging/publish.',
  'test/packaging/first-start.',
  'test/packaging/install.',
  'test/packaging/wine.',
  'test/packaging/checkout.',
  '/encryption.mutants.',
  '/kubernetes-schemas.',
  'test/examples/examples.',
  'test/packaging/surroundings.',
  'test/docs/keyv-page.',
  '/cluster/golden.',
  '/cluster/sigkill.',
  '/readiness.',
  '/access-table.',
  '/simulation/seeds.',
  '/failover-gaps.',
  '/transact-contention.',
  '/deploy/kubernetes.',
  'test/docs/production-page.',
  '/restore-many.',
  '/cluster-grows.',
  '/cluster-placement.',
  '/impaired-nodes.',
  '/cluster/repair.',
  '/cluster/recover.',
  '/cluster/identity.',
  '/cluster/partitions.',
];

export const LISTS = { alone: ALONE, background: BACKGROUND, 'per-core': PER_CORE, longest: LONGEST } as const;

/** The lane of a file, unless it has the default. */
export const listedLane = (path: string): Lane | undefined =>
  (['alone', 'background', 'per-core'] as const).find((lane) => LISTS[lane].some((part) => path.includes(part)));

/** Files start in ascending order of this. */
export const startRank = (path: string): number => {
  const at = LONGEST.findIndex((part) => path.includes(part));
  return at === -1 ? LONGEST.length : at;
};
