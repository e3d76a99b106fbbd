// The runs that the test tiers repeat, so that they fail only after a change. Any other seed would do, as long as it
// reaches the common events of its features.
import type { Run } from './plan.js';

const runsOf = (seeds: Readonly<Record<string, number>>): Run[] =>
  Object.entries(seeds).map(([features, seed]) => ({ features, seed }));

/** What seeds.integration.test.ts runs without variables. */
export const QUICK_RUNS = runsOf({
  'scans,coldReads': 1,
  'failovers,oneGroup': 2,
  'crossGroup,retries': 3,
  watches: 4,
});

/** What CI adds. Together they have every feature. */
export const CI_RUNS = runsOf({
  'groupPerShard,retries': 5,
  'membership,users,health': 6,
  'crashes,encryption': 7,
  leases: 8,
  failoverTimes: 9,
  'scanIndexes,scanPeers': 10,
  'rangeDeletes,keySamples': 11,
  'largeValues,upgradedPipelines': 12,
  'greedyClients,oneGroup': 13,
  'wrongClocks,expiryPolls': 14,
  'backups,crossGroup': 15,
  recovery: 16,
  restored: 17,
  replaced: 18,
  'corruption,watches': 19,
  wipedDisks: 20,
  keylessJoins: 21,
  zones: 22,
  manyNodes: 23,
  leaderPlacement: 24,
  'workers,scans': 25,
  slowFollowers: 26,
  largeCopies: 27,
  'rollingUpgrade,crossGroup,watches': 28,
  fullStopUpgrade: 29,
  impairedNodes: 30,
  locks: 31,
  'fullDisks,crossGroup': 32,
  ioErrors: 33,
  'ageing,oneNode': 34,
  viewSchedules: 35,
  'stoppedClocks,oneGroup': 45,
  'splits,crossGroup,watches': 37,
  'splits,rangeDeletes': 38,
  emptiedReplicas: 39,
  replicationFactor: 40,
  'lastingFaults,corruption': 41,
});

/** What the release run adds: seeds that draw their features. */
export const RELEASE_RUNS: Run[] = Array.from({ length: 100 }, (_, at) => ({ seed: 1 + at }));
