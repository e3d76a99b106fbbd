// Scenario profiles. Each concentrates on a few faults and workloads: a bug that needs three particular things at once
// is found in a few seeds of its profile, and almost never in a uniform mix.
import type { NodeConfig } from '../../../src/config/node-config.js';
import { SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import type { MemoryLimits } from '../../../src/domain/memory-limits.js';
import type { CallerKind } from '../clients/caller.js';
import type { FaultName } from '../faults/faults.js';
import type { Scenario } from '../features/replication/slow-follower.js';

/** The workload that a caller runs in a loop. */
export type Job =
  | 'write'
  | 'watch'
  | 'scan'
  | 'scanLive'
  | 'prefix'
  | 'erase'
  | 'batch'
  | 'chain'
  | 'transact'
  | 'history'
  | 'expire'
  | 'lock'
  | 'follow'
  | 'view'
  | 'none';

export interface Profile {
  /** Cluster sizes to choose from. Default: 3. */
  readonly nodes?: readonly number[];
  /** Nodes encrypt their disks. Each start picks the key of new files, or plaintext. */
  readonly changesKeys?: boolean;
  /** Every member encrypts. */
  readonly encrypts?: boolean;
  /** Raft groups. Default: 8. */
  readonly groups?: number;
  /** Each list feeds one sequence of faults; the sequences run concurrently. A name that is repeated is more likely. */
  readonly faults: readonly (readonly FaultName[])[];
  /** Multiplies the time with faults. Default: 1. */
  readonly stretch?: number;
  /** Also how long the log is kept for a node that is down. Default: 30 s. */
  readonly replaceAfterMs?: number;
  /** Default: 0. */
  readonly ballastBytes?: number;
  /** Replaces the default of `WalStorage`. */
  readonly keptBytesMax?: number;
  readonly settings?: Partial<NodeConfig>;
  /** A node is replaced meanwhile. */
  readonly changesMembers?: boolean;
  /** All nodes crash during a first `norikv init`, and restart without one. */
  readonly interruptsInit?: boolean;
  readonly callers: Readonly<Partial<Record<Job, readonly CallerKind[]>>>;
  /** The longest pause between two operations of a writer. Default: 100. Long runs stay cheap with more. */
  readonly restMs?: number;
  /** Many writes go to keys that are written only once. */
  readonly insertsKeys?: boolean;
  /** Some values are up to 1 MiB long. */
  readonly hasLargeValues?: boolean;
  /** A minority of the clocks may be wrong by any amount, from the first boot on. */
  readonly hasWrongClocks?: boolean;
  /** Reads of tables are asynchronous, and the block cache holds almost nothing. */
  readonly hasSlowReads?: boolean;
  /** Admins change users meanwhile. */
  readonly changesUsers?: boolean;
  /** Backups and cuts are taken meanwhile. Their oracles know only the writes of the jobs `write` and `chain`. */
  readonly takesBackups?: boolean;
  /** In the end a quorum is permanently lost, and the survivors are recovered. */
  readonly losesQuorum?: boolean;
  /** Before the faults, the cluster is backed up and replaced by one that is restored from a plan. */
  readonly startsFromRestore?: boolean;
  /** Before the faults, a restored cluster replaces this one on some machines, and this one is reinstated. */
  readonly isReplacedFirst?: boolean;
  /** Consistency checks run meanwhile, and the oracles of self-repair.ts apply. */
  readonly repairsItself?: boolean;
  /** A few kilobytes fill several levels of tables, which have several blocks. The block cache holds almost nothing. */
  readonly hasSmallTables?: boolean;
  /** Every table gets a scan index, and the oracle of scan-indexes.ts applies. Needs `hasSmallTables`. */
  readonly checksScanIndexes?: boolean;
  /** The share of seeds in which nodes cannot cache their tables, or ignore their peers' requests for keys only. */
  readonly variesScanPeers?: number;
  /** The nodes are in three zones, from the bootstrap on or after a restart. */
  readonly hasZones?: boolean;
  /** The nodes are in three zones, and the oracles of topology.ts apply. */
  readonly changesTopology?: boolean;
  /** Each of the `nodes` is a host with up to three workers, and the oracle of workers.ts applies. */
  readonly hasWorkers?: boolean;
  /** Runs key-samples.ts. */
  readonly samplesKeys?: boolean;
  /** Allows the jobs of transactions.ts, and applies its oracles. */
  readonly hasTransactions?: boolean;
  /** The keys of those jobs are in several shards, and the checks of cross-group.ts apply. */
  readonly spansGroups?: boolean;
  /** Allows the job `view` for callers with an SDK, and applies the oracles of views.ts. Needs `spansGroups`. */
  readonly hasViews?: boolean;
  /** The nodes start as the latest release, and are upgraded during the faults (upgrades.ts). */
  readonly upgrades?: 'rolling' | 'fullStop';
  /** Each process draws the size of its log history from these. Default: none, or various sizes with backups. */
  readonly historyBytes?: readonly number[];
  /** The workload and the oracle of leader-placement.ts apply. */
  readonly checksLeaders?: boolean;
  /** The conditions and the oracle of leases.ts apply. */
  readonly stressesLeases?: boolean;
  /** No caller asks for `lease`, because the fault `clocksStopped` breaks its assumption. */
  readonly stopsClocks?: boolean;
  /** Months pass, with the workloads and faults of ageing.ts. Needs `hasTransactions`. */
  readonly ages?: boolean;
  /**
   * The only group is split into one of these numbers. Faults are aimed at this share of the steps of split-steps.ts.
   * With `automaticMs`, the cluster begins the split itself after that time, and otherwise an operator does.
   */
  readonly splits?: { readonly into: readonly number[]; readonly stepShare: number; readonly automaticMs?: number };
  /** Replaces the limits of admission, and adds the workload and the oracles of greedy-clients.ts. */
  readonly budgets?: Partial<MemoryLimits>;
  /** Snapshots do not fit, with the faults and oracles of emptying.ts. Needs `repairsItself` and one group. */
  readonly emptiesReplicas?: boolean;
  /** With `emptiesReplicas`: large values are overwritten throughout, and a further round fills the small disks. */
  readonly writesDuringRepair?: boolean;
  /** Runs with scaled-down size limits. */
  readonly scenario?: Scenario;
}

const MIXED: readonly FaultName[] = [
  ...(['killed', 'powerLost', 'powerLost', 'allRestarted', 'stopped', 'stopped', 'flushed', 'clockJumps'] as const),
  ...([
    'requestsStalled',
    'requestsStalled',
    'responsesHeld',
    'responsesHeld',
    'clientReset',
    'slowFlushes',
    'slowFlushes',
  ] as const),
  ...([
    'peerLinkHeld',
    'peersReset',
    'partitioned',
    'partitioned',
    'slowLink',
    'slowDisk',
    'jitter',
    'lateDuplicate',
  ] as const),
];
const CRASHES: readonly FaultName[] = ['slowFlushes', 'slowFlushes', 'allRestarted', 'powerLost'];
const WRITERS: readonly CallerKind[] = ['sdk', 'plain', 'forwarded', 'plain', 'sdk', 'plain'];
const PLAIN: readonly CallerKind[] = ['plain', 'plain', 'forwarded', 'plain', 'plain', 'plain'];
const FEW: readonly CallerKind[] = ['sdk', 'forwarded', 'plain'];
const EVERYTHING: Profile['callers'] = { write: WRITERS, watch: ['plain', 'forwarded', 'plain'], batch: ['forwarded'] };
const SCANNERS: Profile['callers'] = {
  write: ['forwarded', 'plain'],
  scan: ['forwarded', 'forwarded'],
  scanLive: ['forwarded', 'forwarded', 'forwarded'],
  prefix: ['sdk', 'sdk'],
  batch: ['forwarded'],
};

const BACKUP_FAULTS: readonly FaultName[] = [
  ...(['killed', 'powerLost', 'allRestarted', 'stopped', 'partitioned', 'peerLinkHeld', 'peersReset'] as const),
  ...(['flushed', 'slowFlushes', 'slowDisk', 'slowLink', 'clockJumps', 'cutsAtDeposedLeader'] as const),
];
const BACKUPS = {
  nodes: [3, 3, 5],
  groups: 24,
  faults: [BACKUP_FAULTS, ['linksStutter', 'linksStutter', 'paused', 'jitter']],
  callers: { write: FEW, chain: ['plain', 'forwarded'] },
  insertsKeys: true,
  takesBackups: true,
} satisfies Profile;

const CORRUPTIONS: readonly FaultName[] = ['tableCorrupted', 'tableCorrupted', 'groupCorruptedTwice', 'allCorrupted'];
const DURING_REPAIR: readonly FaultName[] = [
  ...(['killed', 'powerLost', 'allRestarted', 'stopped', 'partitioned', 'peerLinkHeld', 'peersReset'] as const),
  ...(['slowLink', 'slowLink', 'slowDisk', 'slowFlushes', 'jitter'] as const),
];
const WIPES: readonly FaultName[] = [
  'wiped',
  'wipedTwice',
  'wipedWhileOtherIsAway',
  'oldDiskReturns',
  'removedIdReused',
];

const KIB = 1024;
const TXN_CALLERS = {
  write: ['forwarded'],
  transact: FEW,
  history: FEW,
  expire: ['forwarded'],
  follow: ['sdk', 'plain', 'plain'],
} as const;
const TXNS = {
  groups: 24,
  faults: [MIXED, [...MIXED, 'txnsContended', 'txnsContended', 'txnsAtDeposedLeader']],
  callers: TXN_CALLERS,
  historyBytes: [4096 * KIB],
  restMs: 200,
  hasTransactions: true,
} satisfies Profile;
/** For profiles whose faults last long. */
const SLOW_TXNS = { ...TXNS, groups: 8, historyBytes: [0, 64 * KIB, 4096 * KIB], restMs: 600 } satisfies Profile;
const LOCKS = {
  ...TXNS,
  groups: 2,
  faults: [
    ['killed', 'powerLost', 'allRestarted', 'stopped', 'partitioned', 'peerLinkHeld', 'slowDisk'],
    ['requestsStalled', 'responsesHeld', 'clientReset', 'peersReset', 'jitter'],
  ],
  callers: { write: ['forwarded'], lock: ['sdk', 'sdk', 'sdk', 'sdk', 'forwarded'] },
} satisfies Profile;

const IMPAIRED = {
  ...SLOW_TXNS,
  groups: 6,
  faults: [['linkLost', 'linkLost', 'linkLost', 'diskSlowed', 'diskSlowed', 'hostClosed']],
  callers: { write: ['sdk'], transact: ['forwarded'], history: ['sdk'], follow: ['plain'] },
  spansGroups: true,
  checksLeaders: true,
} satisfies Profile;

const AGEING = {
  ...TXNS,
  groups: 3,
  faults: [],
  callers: { write: ['sdk', 'forwarded'], transact: ['forwarded'], expire: ['forwarded'], follow: ['plain'] },
  historyBytes: [64 * KIB],
  ages: true,
} satisfies Profile;

const BASIC = {
  mixed: { groups: 24, faults: [MIXED, MIXED], callers: EVERYTHING },
  groupPerShard: { groups: SHARD_COUNT, faults: [MIXED, MIXED], callers: EVERYTHING },
  fiveNodes: { nodes: [5], faults: [MIXED, MIXED], callers: { ...EVERYTHING, write: FEW, scan: ['forwarded'] } },
  membership: { faults: [MIXED], changesMembers: true, interruptsInit: true, callers: { write: FEW } },
  retries: {
    faults: [['requestsStalled', 'responsesHeld', 'clientReset', 'allRestarted'], ['lateDuplicate']],
    // A group of one shard keeps few enough client sessions for `lateDuplicate` to evict them.
    groups: SHARD_COUNT,
    callers: { write: FEW },
  },
  // No log is kept for other nodes, so truncation follows the tables closely.
  crashes: { replaceAfterMs: 0, faults: [CRASHES, CRASHES], callers: { write: PLAIN }, insertsKeys: true },
  failover: {
    faults: [['partitioned', 'peerLinkHeld', 'quorumLost'], ['readsAtDeposedLeader']],
    callers: { write: PLAIN },
  },
  rangeDeletes: {
    nodes: [3, 3, 5],
    groups: 4,
    faults: [MIXED, ['killed', 'stopped', 'partitioned', 'requestsStalled', 'responsesHeld', 'clientReset']],
    callers: { write: ['forwarded'], erase: ['sdk', 'sdk', 'sdk'] },
  },
  leases: {
    nodes: [3, 3, 5],
    groups: 6,
    faults: [['crashFeigned'], ['crashFeigned', 'killed', 'stopped', 'paused', 'peersReset', 'jitter', 'clockJumps']],
    callers: { write: ['plain', 'forwarded', 'plain'] },
    stressesLeases: true,
  },
  // Its only caller makes no calls before the final checks, so that the cluster can be idle.
  failoverTimes: {
    nodes: [3, 3, 5],
    groups: 6,
    faults: [['failoversTimed']],
    callers: { none: ['plain'] },
  },
  forwarding: {
    nodes: [3, 3, 5],
    faults: [['restartedWhileForwarding'], ['peersReset', 'jitter', 'paused']],
    callers: { write: ['forwarded'] },
  },
  scans: {
    nodes: [5, 5, 5, 3],
    groups: 24,
    faults: [['jitter'], ['paused'], ['paused', 'slowLink', 'peersReset', 'stopped', 'killed', 'flushed']],
    callers: { write: ['forwarded'], scan: new Array<CallerKind>(6).fill('forwarded'), batch: ['forwarded'] },
  },
  keyFiles: {
    faults: [['keyFilesDamaged'], ['keyFilesTorn'], ['keyFilesDamaged', 'slowReads', 'paused', 'killed']],
    callers: SCANNERS,
    // A node that returns may install snapshots, whose tables come without scan indexes.
    replaceAfterMs: 0,
    hasSmallTables: true,
    checksScanIndexes: true,
  },
  scanPeers: {
    nodes: [3, 3, 3, 5],
    faults: [
      ['slowDisk', 'slowLink', 'jitter'],
      ['paused', 'peersReset', 'stopped', 'killed', 'responsesHeld'],
    ],
    callers: SCANNERS,
    variesScanPeers: 1,
  },
  largeValues: {
    nodes: [3, 3, 5],
    faults: [MIXED, ['slowLink', 'jitter', 'peersReset']],
    callers: { write: FEW, scan: ['forwarded'] },
    hasLargeValues: true,
    variesScanPeers: 0.5,
  },
  clockDrift: {
    faults: [
      ['clockJumps', 'allClocksJump', 'allClocksJump'],
      ['clockJumps', 'stopped', 'killed'],
    ],
    callers: { write: ['plain'], watch: [...PLAIN, ...PLAIN] },
  },
  wrongClocks: {
    nodes: [3, 3, 5],
    faults: [
      ['clockWrong', 'clockWrong', 'bootedWithoutAgreement'],
      ['killed', 'stopped', 'partitioned', 'allRestarted', 'jitter'],
    ],
    callers: { write: ['forwarded'], watch: PLAIN, batch: ['forwarded'] },
    hasWrongClocks: true,
  },
  slowReads: {
    faults: [['coldKeysContended'], ['slowReads'], ['readsAtDeposedLeader', 'partitioned', 'powerLost', 'stopped']],
    callers: { ...EVERYTHING, scan: ['forwarded'] },
    variesScanPeers: 0.5,
    hasSlowReads: true,
  },
  slowReadsAndMoves: {
    faults: [['slowReads', 'coldKeysContended'], MIXED],
    changesMembers: true,
    callers: { write: FEW, watch: ['forwarded'] },
    hasSlowReads: true,
  },
  users: {
    nodes: [3, 3, 5],
    faults: [
      ['partitioned', 'peerLinkHeld', 'peerLinkHeld', 'stopped', 'peersReset'],
      ['powerLost', 'allRestarted', 'slowDisk', 'slowDisk', 'jitter'],
    ],
    // No log is kept for a node that is down, so it may learn the users from a snapshot.
    replaceAfterMs: 0,
    callers: { write: ['forwarded'] },
    changesUsers: true,
  },
  backups: BACKUPS,
  backupsPerShard: { ...BACKUPS, groups: SHARD_COUNT },
  // A deposed leader then needs no other node to complete a cut.
  backupsOfOneGroup: { ...BACKUPS, groups: 1, faults: [['cutsAtDeposedLeader'], BACKUP_FAULTS] },
  backupsAndMoves: { ...BACKUPS, nodes: [3], faults: [BACKUP_FAULTS], changesMembers: true },
  recovery: { ...BACKUPS, faults: [BACKUP_FAULTS], losesQuorum: true },
  restored: { nodes: [3, 3, 4, 6], faults: [MIXED, MIXED], callers: { write: FEW }, startsFromRestore: true },
  replaced: { nodes: [3, 4, 5, 5], groups: 3, faults: [MIXED], callers: { write: FEW }, isReplacedFirst: true },
  corruption: {
    nodes: [3, 3, 3, 5],
    faults: [CORRUPTIONS, DURING_REPAIR],
    callers: { write: FEW, watch: ['forwarded'], scan: ['forwarded'] },
    variesScanPeers: 0.3,
    repairsItself: true,
    hasSmallTables: true,
  },
  wipedDisks: {
    nodes: [3, 3, 5],
    // Some of them are never written to.
    groups: 16,
    // No concurrent fault makes a node look lost, so an empty twin must never take its place.
    faults: [
      [...WIPES, 'emptyTwin'],
      ['jitter', 'paused', 'flushed', 'slowDisk'],
    ],
    // A stale scan may miss keys on a successor that is catching up.
    callers: { write: FEW, scanLive: ['forwarded'] },
    restMs: 400,
    repairsItself: true,
  },
  corruptionAndWipes: {
    nodes: [3, 3, 5],
    faults: [CORRUPTIONS, [...WIPES, 'nodeReplaced'], DURING_REPAIR],
    callers: { write: FEW },
    restMs: 400,
    repairsItself: true,
    hasSmallTables: true,
    takesBackups: true,
  },
  zones: {
    nodes: [5, 6],
    groups: 12,
    faults: [['zoneLost'], ['jitter', 'paused', 'peersReset', 'flushed']],
    // Some zones are lost for long enough to be replaced.
    replaceAfterMs: 6000,
    callers: { write: ['sdk', 'forwarded'] },
    restMs: 400,
    repairsItself: true,
    hasZones: true,
  },
  thirtyNodes: {
    nodes: [30],
    groups: 30,
    faults: [['twoNodesDead'], ['jitter', 'paused', 'peersReset']],
    replaceAfterMs: 4000,
    callers: { write: ['sdk', 'forwarded'] },
    restMs: 400,
    hasZones: true,
  },
  leaders: { nodes: [3, 3, 3, 5], faults: [MIXED, MIXED], callers: EVERYTHING, checksLeaders: true },
  workers: {
    nodes: [3, 3, 4, 2],
    groups: 6,
    faults: [
      ['hostLost', 'hostLost', 'hostClockWrong', 'workerAdded', 'workerRemoved'],
      ['killed', 'powerLost', 'stopped', 'partitioned', 'peersReset', 'jitter', 'slowDisk'],
    ],
    replaceAfterMs: 6000,
    callers: { write: FEW, scanLive: ['forwarded'] },
    restMs: 400,
    hasWorkers: true,
  },
  slowFollower: { faults: [], callers: { write: ['forwarded'] }, scenario: 'overloaded' },
  returningFollower: { faults: [], callers: { write: ['forwarded'] }, scenario: 'returning' },
  rebuiltFollower: { faults: [], callers: { write: ['forwarded'] }, scenario: 'rebuilt', replaceAfterMs: 2000 },
  txnMixed: { ...TXNS, nodes: [3, 3, 5] },
  txnPerShard: { ...TXNS, groups: SHARD_COUNT, faults: [...TXNS.faults, ['writesOvertaken']] },
  txnRetries: {
    ...TXNS,
    groups: 8,
    faults: [
      ['requestsStalled', 'responsesHeld', 'clientReset', 'allRestarted', 'partitioned'],
      ['txnsContended', 'txnsAtDeposedLeader'],
    ],
    callers: { ...TXN_CALLERS, follow: ['plain'] },
  },
  // A node that returns needs snapshots, and a watch that pauses loses its history.
  txnShortHistory: {
    ...TXNS,
    groups: 4,
    faults: [CRASHES, [...MIXED, 'killed', 'flushed']],
    callers: { ...TXN_CALLERS, write: FEW },
    historyBytes: [0, 0, 32 * KIB],
    replaceAfterMs: 0,
  },
  txnUpgrade: { ...TXNS, nodes: [3, 3, 5], groups: 8, upgrades: 'rolling' },
  txnClocks: {
    ...TXNS,
    groups: 8,
    faults: [
      ['clockWrong', 'allClocksJump', 'bootedWithoutAgreement'],
      ['killed', 'stopped', 'partitioned', 'jitter'],
    ],
    hasWrongClocks: true,
  },
  txnMoves: { ...SLOW_TXNS, faults: [['slowReads'], MIXED], changesMembers: true, hasSlowReads: true },
  txnCorruption: {
    ...SLOW_TXNS,
    faults: [CORRUPTIONS, ['effectsCorrupted'], DURING_REPAIR],
    historyBytes: [4096 * KIB],
    restMs: 200,
    repairsItself: true,
    hasSmallTables: true,
  },
  txnWipes: {
    ...SLOW_TXNS,
    nodes: [3, 3, 5],
    faults: [WIPES, ['jitter', 'paused', 'flushed', 'writesOvertaken']],
    repairsItself: true,
  },
  txnBackups: { ...TXNS, faults: BACKUPS.faults, historyBytes: SLOW_TXNS.historyBytes, takesBackups: true },
  txnRecovery: { ...SLOW_TXNS, nodes: [3, 5], faults: [BACKUP_FAULTS], takesBackups: true, losesQuorum: true },
  // Frequent flushes and compactions meet keys that have expired, and nodes that return need snapshots.
  txnExpiries: {
    ...TXNS,
    groups: 2,
    faults: [
      ['killed', 'powerLost', 'allRestarted', 'partitioned', 'stopped'],
      ['slowReads'],
      ['slowDisk', 'jitter', 'slowLink'],
    ],
    callers: { write: ['forwarded'], expire: FEW, follow: TXN_CALLERS.follow },
    historyBytes: [0, 0, 32 * KIB],
    replaceAfterMs: 0,
    restMs: 60,
    hasSmallTables: true,
  },
  txnBrokenLink: {
    ...TXNS,
    nodes: [3, 3, 5],
    groups: 8,
    faults: [['linkBroken'], ['jitter', 'paused', 'flushed']],
    callers: { write: ['sdk'], expire: ['sdk', 'plain'], follow: TXN_CALLERS.follow },
  },
  txnLag: {
    ...TXNS,
    groups: 2,
    faults: [['consumerStalled'], ['sweepsLate']],
    callers: { write: ['forwarded'], follow: ['plain'] },
  },
  txnLeaders: { ...TXNS, groups: 8, checksLeaders: true },
  impaired: { ...IMPAIRED, nodes: [3, 3, 5] },
  impairedWorkers: { ...IMPAIRED, hasWorkers: true },
  stalledLeaders: { ...IMPAIRED, nodes: [3, 3, 5], faults: [['leaderStalled']] },
  stalledWorkers: { ...IMPAIRED, hasWorkers: true, faults: [['leaderStalled']] },
  keySamples: { faults: [MIXED], callers: EVERYTHING, samplesKeys: true },
  txnLocks: LOCKS,
  txnLocksUpgrade: { ...LOCKS, upgrades: 'rolling' },
  encrypted: { faults: [MIXED, MIXED, ['allRestarted']], callers: EVERYTHING, changesKeys: true },
  keylessJoins: {
    nodes: [3, 3, 5],
    groups: 6,
    callers: { write: FEW },
    restMs: 400,
    repairsItself: true,
    faults: [
      ['wipedWithoutKey', 'joinedWithoutKey'],
      ['jitter', 'paused', 'flushed', 'slowDisk'],
    ],
    encrypts: true,
  },
  fullDisks: {
    ...TXNS,
    groups: 6,
    faults: [['disksFilled']],
    spansGroups: true,
    checksLeaders: true,
    ballastBytes: 1024 * 1024,
  },
  ageing: AGEING,
  ageingOneNode: { ...AGEING, nodes: [1] },
} satisfies Record<string, Profile>;

/** A profile of transactions, with keys in several groups and with further sequences of faults. */
const across = (profile: Profile, ...faults: readonly (readonly FaultName[])[]): Profile => ({
  ...profile,
  faults: [...profile.faults, ...faults],
  spansGroups: true,
});

const largeCopy = (scenario: Scenario, leaderPlacement: 'spread' | 'gather', pacingFloorPercent = 25): Profile => ({
  faults: [],
  callers: { write: ['forwarded'] },
  scenario,
  groups: 6,
  keptBytesMax: 96 * 1024,
  settings: { leaderPlacement, pacingFloorPercent, snapshotBytesPerSecond: 20 * 1024 },
});

const LARGE_COPIES = {
  largeMove: largeCopy('moved', 'spread'),
  largeMoveGathered: largeCopy('moved', 'gather'),
  pacedMove: largeCopy('movedOnSmallDisk', 'spread'),
  pacedMoveGathered: largeCopy('movedOnSmallDisk', 'gather'),
  pacedReturn: largeCopy('returnedOnSmallDisk', 'spread'),
  slowLearner: largeCopy('slowLearner', 'spread'),
  hopelessMove: largeCopy('hopeless', 'spread', 75),
};

const CROSS_GROUP = {
  crossMixed: across(BASIC.txnMixed),
  crossSteps: across({ ...TXNS, groups: 8, faults: [] }, ['stepInterrupted'], ['decisionsDelayed']),
  crossWaits: across({ ...TXNS, groups: 8, faults: [], restMs: 50 }, ['stepsDelayed'], ['jitter', 'txnsContended']),
  crossRetries: across(BASIC.txnRetries),
  crossBackups: across(BASIC.txnBackups, ['stepsDelayed']),
  crossPerShard: across(BASIC.txnPerShard),
  crossShortHistory: across(BASIC.txnShortHistory, ['stepInterrupted']),
  crossWorkers: across({ ...BASIC.workers, callers: TXN_CALLERS, hasTransactions: true }),
  crossCorruption: across(BASIC.txnCorruption),
  crossOneGroup: across({ ...TXNS, groups: 1 }),
  crossClocks: across(BASIC.txnClocks),
  crossMoves: across(BASIC.txnMoves),
  crossUpgrade: across(BASIC.txnUpgrade),
  crossWipes: across(BASIC.txnWipes),
  crossRecovery: across(BASIC.txnRecovery),
  crossLocks: across({ ...LOCKS, groups: 8 }),
} satisfies Record<string, Profile>;

const scanWorkers = (leaderPlacement: 'spread' | 'gather', variesScanPeers: number): Profile => ({
  groups: 6,
  faults: [
    ['slowDisk', 'slowLink', 'jitter', 'workerAdded'],
    ['paused', 'partitioned', 'peersReset', 'stopped', 'killed', 'responsesHeld'],
  ],
  settings: { leaderPlacement },
  callers: SCANNERS,
  variesScanPeers,
  hasWorkers: true,
});
const SCAN_WORKERS = { scanWorkers: scanWorkers('spread', 0), scanWorkersGathered: scanWorkers('gather', 0.5) };

/** A profile with snapshots and callback transactions, and with further sequences of faults. */
const withViews = (profile: Profile, ...faults: readonly (readonly FaultName[])[]): Profile => ({
  ...across(profile, ...faults),
  groups: 6,
  callers: {
    write: ['forwarded'],
    transact: ['forwarded'],
    history: ['sdk', 'forwarded'],
    view: ['sdk', 'sdk', 'sdk'],
  },
  hasTransactions: true,
  hasViews: true,
});

const VIEWS = {
  viewMixed: withViews({ ...BASIC.txnMixed, faults: [MIXED, [...MIXED, 'txnsContended', 'quorumLost']], restMs: 400 }),
  viewSchedules: {
    ...withViews({ ...SLOW_TXNS, faults: [['viewsScheduled']], restMs: 5000 }),
    groups: 3,
    callers: { write: ['sdk'] },
  },
  viewStoppedClocks: {
    ...withViews({ ...SLOW_TXNS, faults: [['clocksStopped']], restMs: 1500 }),
    nodes: [3, 3, 5],
    groups: 3,
    stopsClocks: true,
  },
  viewSteps: withViews(
    { ...TXNS, faults: [] },
    ['stepInterrupted', 'decisionsDelayed', 'stepsDelayed'],
    ['callsDelayed', 'callsDelayed', 'linksStutter', 'paused'],
  ),
  viewWorkers: withViews({ ...BASIC.workers, restMs: 600 }),
  viewMoves: withViews({ ...BASIC.txnMoves, hasSmallTables: true }),
  viewBackups: withViews(BASIC.txnBackups),
  viewUpgrade: withViews(BASIC.txnUpgrade),
  viewRepairs: withViews({ ...BASIC.txnCorruption, faults: [CORRUPTIONS, [...WIPES, ...DURING_REPAIR]], restMs: 900 }),
  viewClocks: withViews({ ...BASIC.txnClocks, restMs: 400 }),
  viewImpaired: withViews({ ...IMPAIRED, checksLeaders: false, restMs: 1200 }),
  viewFullDisks: withViews({ ...BASIC.fullDisks, checksLeaders: false, restMs: 400 }),
} satisfies Record<string, Profile>;

const UPGRADES = {
  upgradeMixed: { ...BASIC.mixed, upgrades: 'rolling' },
  upgradeOneGroup: { ...BASIC.mixed, groups: 1, upgrades: 'rolling' },
  upgradeWorkers: { ...BASIC.workers, upgrades: 'rolling' },
  upgradeFullStop: { ...BASIC.mixed, nodes: [3, 3, 5], upgrades: 'fullStop' },
} satisfies Record<string, Profile>;

const inOneGroup = (profile: Profile): Profile => ({ ...profile, groups: 1 });

const ONE_GROUP = {
  oneGroupUpgrade: inOneGroup(VIEWS.viewUpgrade),
  oneGroup: inOneGroup(VIEWS.viewMixed),
  oneGroupStoppedClocks: inOneGroup(VIEWS.viewStoppedClocks),
  oneGroupSteps: inOneGroup(VIEWS.viewSteps),
  oneGroupMoves: inOneGroup(VIEWS.viewMoves),
  oneGroupRepairs: inOneGroup(VIEWS.viewRepairs),
  oneGroupBackups: inOneGroup(VIEWS.viewBackups),
  oneGroupWorkers: inOneGroup(VIEWS.viewWorkers),
  oneGroupLocks: inOneGroup(BASIC.txnLocks),
  oneGroupExpiries: inOneGroup(BASIC.txnExpiries),
  oneGroupShortHistory: inOneGroup(BASIC.txnShortHistory),
  oneGroupRetries: inOneGroup(BASIC.txnRetries),
  oneGroupFullDisks: inOneGroup(VIEWS.viewFullDisks),
  oneGroupLargeMove: inOneGroup(LARGE_COPIES.largeMoveGathered),
  oneGroupPacedReturn: inOneGroup(LARGE_COPIES.pacedReturn),
} satisfies Record<string, Profile>;

/** A split and its failed attempts make a run long, so it has few callers, which rest more. */
const splitting = (profile: Profile, callers = profile.callers, restMs = 400, stepShare = 0.25): Profile => ({
  ...inOneGroup(profile),
  callers,
  restMs,
  splits: { into: [2, 3, 5], stepShare },
});

const ALONE: readonly FaultName[] = [
  ...(['killed', 'powerLost', 'allRestarted', 'stopped', 'flushed', 'slowFlushes', 'slowDisk', 'clockJumps'] as const),
  ...(['requestsStalled', 'responsesHeld', 'clientReset'] as const),
];
const TWO: Profile['callers'] = { write: ['forwarded', 'plain'] };
const FEW_TXNS: Profile['callers'] = {
  ...{ write: ['forwarded'], transact: ['forwarded'], history: ['plain'] },
  ...{ expire: ['forwarded'], follow: ['plain'] },
};
const FEW_SCANS: Profile['callers'] = { ...TWO, scan: ['forwarded'], scanLive: ['forwarded'], batch: ['forwarded'] };

const SPLITS = {
  splitMixed: splitting({ ...BASIC.mixed, nodes: [3, 3, 5], insertsKeys: true }, { ...TWO, watch: ['forwarded'] }),
  splitSteps: splitting({ faults: [], callers: TWO, insertsKeys: true }, TWO, 300, 1),
  splitOneNode: splitting({ ...TXNS, nodes: [1], faults: [ALONE] }, FEW_TXNS, 300, 0.5),
  splitScans: splitting(BASIC.scans, FEW_SCANS),
  splitRangeDeletes: splitting(BASIC.rangeDeletes, BASIC.rangeDeletes.callers),
  splitRetries: splitting({ ...BASIC.retries, faults: [BASIC.retries.faults[0]!, ['responsesHeld']] }, { write: FEW }),
  splitTxns: splitting(CROSS_GROUP.crossMixed, { ...FEW_TXNS, transact: ['sdk'], follow: ['sdk', 'plain'] }, 600),
  splitViews: splitting(
    { ...VIEWS.viewMixed, nodes: [1, 3, 3], faults: [ALONE] },
    { write: ['forwarded'], history: ['forwarded'], view: ['sdk', 'sdk'] },
    600,
    0.15,
  ),
  splitLocks: splitting(CROSS_GROUP.crossLocks, { write: ['forwarded'], lock: ['sdk', 'sdk', 'forwarded'] }, 600, 0.15),
  splitExpiries: splitting(BASIC.txnExpiries, { write: ['forwarded'], expire: TWO.write!, follow: ['plain'] }),
  splitBackups: splitting({ ...BASIC.txnBackups, nodes: [3], spansGroups: true }, { ...FEW_TXNS, follow: [] }, 600),
  splitEncrypted: splitting({ ...BASIC.encrypted, faults: [MIXED, ['allRestarted']] }, TWO, 400, 0.5),
  splitWorkers: splitting({ ...BASIC.workers, nodes: [3, 3, 2] }, TWO, 600),
  splitMoves: splitting({ ...BASIC.membership, faults: [MIXED, ['nodeJoined']], replaceAfterMs: 3000 }, TWO),
  splitWipes: splitting(BASIC.wipedDisks, TWO, 600),
  splitCorruption: splitting(BASIC.corruption, TWO),
  splitAutomatic: {
    ...splitting({ nodes: [5], faults: [MIXED], callers: TWO, settings: { hasDefaultGroups: true } }, TWO, 600, 0.15),
    splits: { into: [24], stepShare: 0.15, automaticMs: 2000 },
  },
  splitFullDisks: splitting({ ...BASIC.fullDisks, checksLeaders: false }, { ...FEW_TXNS, follow: [] }, 600),
} satisfies Record<string, Profile>;

/** No fault holds a client's traffic, so a node has no reason to disconnect a client that reads. */
const GREEDY = {
  groups: 1,
  faults: [['killed', 'stopped', 'partitioned', 'peersReset', 'slowDisk']],
  callers: { write: ['sdk', 'forwarded'] },
  restMs: 400,
  budgets: {
    requestBytes: 384 * KIB,
    responseBytes: 384 * KIB,
    windowBytes: 384 * KIB,
    watchResponseBytes: 384 * KIB,
    peerOutboxBytes: 384 * KIB,
    operations: 128,
    unaryCalls: 64,
    waiters: 512,
  },
} satisfies Profile;

const EMPTIED = {
  nodes: [3, 3, 5],
  groups: 1,
  faults: [],
  callers: { ...TWO, scanLive: ['forwarded'] },
  restMs: 600,
  replaceAfterMs: 600_000,
  keptBytesMax: 64 * KIB,
  ballastBytes: 32 * KIB,
  settings: { snapshotBytesPerSecond: 512 * KIB },
  repairsItself: true,
  emptiesReplicas: true,
} satisfies Profile;

const REPLICAS = {
  nodes: [5, 5, 6, 7],
  groups: 4,
  faults: [MIXED, ['factorChanged', 'factorChanged', 'twoDownAndLowered'], ['leaderZonesChanged']],
  replaceAfterMs: 6000,
  callers: { write: FEW },
  insertsKeys: true,
  restMs: 400,
  changesTopology: true,
  stretch: 4,
} satisfies Profile;

export const PROFILES = {
  ...BASIC,
  ...CROSS_GROUP,
  ...VIEWS,
  ...ONE_GROUP,
  ...UPGRADES,
  ...LARGE_COPIES,
  ...SCAN_WORKERS,
  ...SPLITS,
  greedy: GREEDY,
  upgradedPipelines: {
    groups: 3,
    faults: [MIXED, MIXED],
    callers: { write: ['sdk', 'sdk', 'sdk', 'plain'] },
    hasLargeValues: true,
    settings: { pipelineUpgrade: 'always' },
  },
  emptied: EMPTIED,
  emptiedUnderLoad: {
    ...EMPTIED,
    nodes: [3],
    settings: { snapshotBytesPerSecond: 192 * KIB },
    writesDuringRepair: true,
  },
  emptiedTxns: { ...EMPTIED, callers: FEW_TXNS, historyBytes: [0, 32 * KIB], hasTransactions: true },
  replicas: REPLICAS,
  replicasOfOneGroup: { ...REPLICAS, groups: 1 },
};

export type ProfileName = keyof typeof PROFILES;
