// The timed workloads of the `ycsb` table. A to F have the mixes and distributions of YCSB's core workloads.

export const CALLERS = 512;
const SCAN_CALLERS = 16;

/** Operations before the measurement. A count gives the caches and compilers of a slow and a fast store equal work. */
export const WARMUP_COUNT = 100_000;

const scans = { callers: SCAN_CALLERS, like: 'scan', warmupCount: 5000 };
const scan = { ...scans, shares: { scan: 1 }, scanMin: 50, scanMax: 50, distribution: 'uniform' };
const zipfian = { distribution: 'zipfian', callers: CALLERS };

/**
 * `shares` are the fractions of the operations other than gets. `like` names the kind of traffic
 * whose fastest connection setup etcd's client uses.
 */
export const WORKLOADS = {
  get: { shares: {}, distribution: 'uniform', callers: CALLERS, like: 'get' },
  scan,
  // The suite adds `perSecond`.
  'scan-rate': { ...scan, warmupCount: 2000 },
  a: { ...zipfian, shares: { update: 0.5 }, like: 'put' },
  b: { ...zipfian, shares: { update: 0.05 }, like: 'get' },
  c: { ...zipfian, shares: {}, like: 'get' },
  f: { ...zipfian, shares: { readModifyWrite: 0.5 }, like: 'put' },
  d: { shares: { insert: 0.05 }, distribution: 'latest', callers: CALLERS, like: 'get' },
  e: { ...zipfian, ...scans, shares: { scan: 0.95, insert: 0.05 }, scanMin: 1, scanMax: 100 },
};
