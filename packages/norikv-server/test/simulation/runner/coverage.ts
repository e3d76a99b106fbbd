// The rare events that some profiles exist to reach. A run counts them, so that a profile which no longer
// reaches one fails instead of passing without testing anything.

import { SPLIT_STEPS, STEP_FAULTS } from '../features/splits/split-steps.js';
import type { ProfileName } from './profiles.js';

/** From this many seeds of a profile on, its rare events must have occurred too. */
const MANY_SEEDS = 100;

const AGEING = {
  common: [
    ...(['months lived', 'replay checked', 'space returned', 'poll skipped tombstones'] as const),
    ...(['client came and went', 'idle without writes'] as const),
  ],
  rare: [],
} as const;

/** `common` events occur in nearly every seed. A name that ends with `*` stands for all profiles with that prefix. */
const REQUIRED = {
  keyFiles: {
    common: [
      ...([
        'scan index deleted',
        'scan index stale',
        'scan index flipped',
        'scan index zeroed',
        'scan index truncated',
      ] as const),
      ...(['scan index torn', 'key block used', 'scan index discarded', 'scan index built'] as const),
      ...(['exact entries checked', 'exact keys checked', 'exact count checked', 'prefix deleted'] as const),
    ],
    rare: ['scan index damaged while down', 'entries in the history', 'keys in the history', 'count in the history'],
  },
  membership: { common: [], rare: ['init interrupted'] },
  keySamples: { common: ['keys sampled'], rare: ['sample lacked a member'] },
  rangeDeletes: { common: ['range deleted', 'range deleted beside writes'], rare: ['small range seen whole'] },
  scanPeers: {
    common: ['exact entries checked', 'exact count checked', 'prefix deleted'],
    rare: [],
  },
  corruption: {
    common: ['replica repaired', 'check passed'],
    rare: [
      ...(['data flipped', 'index flipped', 'filter flipped', 'properties flipped', 'footer flipped'] as const),
      ...(['table truncated', 'table deleted', 'corrupted while down', 'corrupted over an older value'] as const),
      ...(['two replicas corrupt', 'three nodes corrupt', 'stale read checked', 'divergence repaired'] as const),
      ...(['found by read', 'found by apply', 'found by compaction', 'found by snapshot'] as const),
      ...(['found by scrub', 'found at start', 'killed during repair'] as const),
    ],
  },
  wipedDisks: {
    common: ['check passed'],
    rare: [
      ...(['node replaced', 'wiped twice', 'killed while joining', 'other node away', 'group never started'] as const),
      ...(['old disk refused', 'removed ID reused', 'empty twin ignored', 'value erased'] as const),
    ],
  },
  replaced: {
    common: ['reinstated'],
    rare: ['stopped by the successor', 'stopped by a member', 'replaced with a quorum', 'replaced without a quorum'],
  },
  restored: {
    common: ['check passed'],
    rare: [
      'started without snapshots',
      'member starts late',
      'member starts empty',
      'plan run twice',
      'second copy refused',
    ],
  },
  leases: { common: ['false hint', 'read confirmation'], rare: ['deposed leader checked'] },
  failoverTimes: {
    common: ['leaders kept', 'failover after a crash', 'failover after a crash when idle', 'failover after a freeze'],
    rare: [],
  },
  keylessJoins: { common: ['keyless node refused'], rare: ['node replaced', 'other node away'] },
  corruptionAndWipes: { common: ['check passed'], rare: ['replica repaired', 'node replaced', 'wiped while corrupt'] },
  zones: { common: ['zone lost'], rare: ['zones at bootstrap', 'zones added', 'zone re-replicated'] },
  'replicas*': {
    common: [],
    rare: [
      ...(['voters added', 'voters removed', 'voters removed beside a dead one'] as const),
      ...(['factor changed while unsettled', 'lowered with nodes down'] as const),
    ],
  },
  thirtyNodes: { common: ['two nodes replaced'], rare: ['group left without a quorum'] },
  workers: {
    common: [],
    rare: ['host lost', 'host re-replicated', 'host clock wrong', 'worker added', 'worker removed'],
  },
  txnMixed: {
    common: ['transaction committed', 'transaction rejected', 'change checked', 'watch resumed'],
    rare: ['transaction unknown', 'initial state checked'],
  },
  txnRetries: { common: ['transaction repeated'], rare: [] },
  txnPerShard: { common: [], rare: ['overtaken writes completed'] },
  txnShortHistory: { common: ['change checked'], rare: ['watch compacted'] },
  upgradeFullStop: {
    common: ['node upgraded'],
    rare: ['upgrade refused', 'upgraded together', 'upgraded without a member'],
  },
  txnUpgrade: { common: ['node upgraded'], rare: ['node rolled back', 'transaction committed', 'change checked'] },
  txnCorruption: { common: ['change checked'], rare: ['effect records corrupted', 'replica repaired'] },
  txnExpiries: {
    common: ['expired by a sweep', 'read after an event'],
    rare: ['expiry checked', 'expired by a request', 'absolute expiry stored', 'written before the activation'],
  },
  txnBrokenLink: { common: ['progress without a link'], rare: ['link broken one way'] },
  impaired: {
    common: [],
    rare: [
      ...(['progress with traffic refused', 'progress with traffic dropped', 'progress with traffic held'] as const),
      ...(['progress with a slow disk', 'host closed'] as const),
    ],
  },
  stalledLeaders: {
    common: ['stalled leader replaced'],
    rare: [
      ...(['progress without large packets', 'progress without bulk'] as const),
      ...(['progress without control', 'progress without responses'] as const),
    ],
  },
  txnLocks: { common: ['lock acquired', 'lock order checked'], rare: ['lock lost', 'lock not acquired'] },
  txnBackups: { common: ['restored total checked'], rare: ['expired after a restore'] },
  txnRecovery: { common: ['restored total checked'], rare: [] },
  crossMixed: {
    common: ['part committed', 'part aborted', 'contention checked', 'change checked'],
    rare: [
      ...([
        'request met a lock',
        'expired while locked',
        'lock shared',
        'scan in a history',
        'part prepared again',
      ] as const),
      ...(['part delivered at its decision', 'watched total checked', 'initial state continued'] as const),
    ],
  },
  crossSteps: {
    common: ['part committed'],
    rare: [
      ...(['interrupted after a prepare', 'interrupted after a decide', 'interrupted after a resolve'] as const),
      ...(['interrupted after a forget', 'decision void'] as const),
    ],
  },
  crossBackups: { common: ['restored total checked'], rare: ['part committed by a restore'] },
  viewMixed: {
    common: ['snapshot read', 'callback committed with a range', 'callback rerun', 'aborted read checked'],
    rare: [
      'callback read after its writes',
      'callback committed beside a leaderless group',
      ...(['callback committed', 'callback unknown', 'snapshot lost', 'snapshot outlived a leader'] as const),
      'snapshot outlived its idle time',
      ...(['peer call Enter', 'peer call GiveWay', 'peer call AnnounceQueues'] as const),
      ...(['prefix snapshot read', 'prefix snapshot without other groups'] as const),
    ],
  },
  viewSchedules: { common: ['schedule completed'], rare: [] },
  viewStoppedClocks: { common: ['lease outlived a pause'], rare: [] },
  oneGroupStoppedClocks: { common: ['lease outlived a pause'], rare: [] },
  viewWorkers: {
    common: ['snapshot read'],
    rare: ['snapshot outlived a replica', 'prefix snapshot read', 'prefix snapshot without other groups'],
  },
  viewUpgrade: { common: ['snapshot read'], rare: [] },
  greedy: {
    common: ['waited for operations', 'waited for responses', 'stalled client disconnected'],
    rare: ['waited for requests', 'refused as overloaded'],
  },
  upgradedPipelines: { common: ['pipeline upgraded'], rare: [] },
  'emptied*': {
    common: ['emptied while behind', 'emptied while corrupt'],
    rare: [
      ...(['crash while emptied', 'source lost while emptied', 'one-way link while emptied'] as const),
      ...(['other fault while emptied', 'started emptied', 'report requested twice'] as const),
    ],
  },
  emptiedUnderLoad: {
    common: ['emptied while full', 'append refused for a snapshot'],
    rare: ['full and corrupt', 'unapplied log deleted'],
  },
  ageing: AGEING,
  ageingOneNode: AGEING,
  'split*': {
    common: ['split committed'],
    rare: [
      ...([
        'split cancelled',
        'split committed during the faults',
        'started sealed',
        'node down at the commit',
      ] as const),
      ...(['attempt ended by a move', 'watch ended by the split', 'watch continued across the split'] as const),
    ],
  },
  splitSteps: {
    common: SPLIT_STEPS.map((step) => `fault at ${step}` as const),
    rare: SPLIT_STEPS.flatMap((step) => STEP_FAULTS.map((fault) => `${fault} at ${step}` as const)),
  },
  splitFullDisks: { common: [], rare: ['split given up'] },
} as const satisfies Partial<
  Record<ProfileName | 'emptied*' | 'replicas*' | 'split*', Record<'common' | 'rare', readonly string[]>>
>;

export type CoveredEvent = (typeof REQUIRED)[keyof typeof REQUIRED]['common' | 'rare'][number];
export type Coverage = Partial<Record<CoveredEvent, number>>;

interface CoveredRun {
  readonly profile: ProfileName;
  readonly coverage: Coverage;
}

export const totalCoverage = (runs: readonly CoveredRun[]): Coverage => {
  const total: Coverage = {};
  for (const [event, count] of runs.flatMap(({ coverage }) => Object.entries(coverage)).sort()) {
    total[event as CoveredEvent] = (total[event as CoveredEvent] ?? 0) + count;
  }
  return total;
};

const isInFamily = (profile: ProfileName, name: string): boolean =>
  name.endsWith('*') && profile.startsWith(name.slice(0, -1));

/** The events that the runs of a profile should have reached, and have not. */
export const missingCoverage = (runs: readonly CoveredRun[]): string[] =>
  Object.entries(REQUIRED).flatMap(([profile, { common, rare }]) => {
    const own = runs.filter((run) => run.profile === profile || isInFamily(run.profile, profile));
    const total = totalCoverage(own);
    const required = [...(own.length > 0 ? common : []), ...(own.length >= MANY_SEEDS ? rare : [])];
    return required.filter((event) => total[event] === undefined).map((event) => `${profile}: ${event}`);
  });
