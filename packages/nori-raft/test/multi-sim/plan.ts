// The plan of a multi-group run, derived from its seed: nodes, groups, faults and client operations. Seeds differ in
// their weights, so some runs are calm and some have many faults.
import { type LinkQuality, Rng } from 'nori-testkit';
import type { MapFunction } from '../sim/replicated-map.js';
import { drawWeighted } from '../sim/weighted.js';

/** The configuration of the nodes. */
export interface MultiConfig {
  readonly nodes: number;
  /** The initial number of groups. */
  readonly groups: number;
  /** The length of the fault phase. */
  readonly faultMs: number;
  readonly keys: number;
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly callTimeoutMs: number;
  readonly network: LinkQuality;
  readonly disk: DiskSpeed;
  readonly segmentBytesMax: number;
  readonly pinnedBytesMax: number;
  /** Log retention for absent nodes. */
  readonly keepLogMs: number;
  readonly keptBytesMax: number;
  /** Above 0, each replica also has a reader that pins and follows its log. */
  readonly historyBytes: number;
  /** Whether the run has `REPAIR_FAULT_TYPES`, and state machines that apply backpressure. */
  readonly hasRepairs: boolean;
  readonly peerInflightBytesMax: number;
  readonly snapshotLagBytes: number;
  readonly durability: 'sync' | 'batch';
  readonly snapshotChunkBytes: number;
  readonly snapshotsMax: number;
  readonly unappliedBytesMax: number;
  readonly uncommittedBytesMax: number;
  /** The minimum size of a state machine's state. */
  readonly ballastBytes: number;
  /** The average interval between flushes of a state machine. */
  readonly flushEveryMs: number;
  /** The fraction of applies that are slow. */
  readonly slowApplyRate: number;
  readonly applyMaxMs: number;
  readonly paddingMax: number;
  /** How far the rates of two clocks may be apart, as a fraction. */
  readonly maxClockDrift: number;
  /** Whether each clock is the slowest or the fastest that the drift allows. */
  readonly hasExtremeClocks: boolean;
  /** Fraction of frames after which the receiver suspects their sender. */
  readonly falseHintRate: number;
  /** Whether the length of leases changes on every tick. */
  readonly variesLeases: boolean;
  /** Whether the first node has the leases and promises of an older release. */
  readonly hasOlderNode: boolean;
  /** Fraction of client requests that are delayed until after the client has dropped its connection. */
  readonly heldRate: number;
  /** The number of client sessions in a group's deduplication table. */
  readonly clientsMax: number;
  /** Whether each group has a preferred leader. */
  readonly preferred: boolean;
  /** The lasting fault that directly follows the fault phase. */
  readonly trouble: Trouble;
}

/** The latencies of disk operations, in milliseconds. */
export interface DiskSpeed {
  readonly writeMaxMs: number;
  readonly syncMaxMs: number;
}

/** A lasting fault on one node, during which all groups that can do without it must make progress. */
export type Trouble = 'none' | 'down' | 'isolated' | 'deaf' | 'mute' | 'disk-stall' | 'disk-full';

export const MULTI_FAULT_TYPES = [
  'split',
  'isolate',
  'one-way',
  'chain',
  'bridge',
  'cut-link',
  'cut-lane',
  'weather',
  'clock-rate',
  'wall-jump',
  'pause',
  'suspend',
  'kill',
  'power-failure',
  'crash-at',
  'outage',
  'disk-stall',
  'disk-stall-for-ever',
  'disk-slow',
  'disk-error',
  'disk-full',
  'disk-wiped',
  'disk-damage',
  'transfer',
  'member',
  'new-group',
  'flush',
  'apply-lag',
] as const;

/** Faults of one replica's state machine; see repairs.ts. */
export const REPAIR_FAULT_TYPES = ['corrupt', 'rebuild', 'pause-apply', 'ineligible'] as const;

export type MultiFaultType = (typeof MULTI_FAULT_TYPES)[number] | (typeof REPAIR_FAULT_TYPES)[number];

/** One fault. Its target is chosen by `aim` and `pick` when it starts. */
export interface MultiFault {
  readonly atMs: number;
  readonly type: MultiFaultType;
  /** `leader`: the node that leads the most groups. */
  readonly aim: 'leader' | 'any';
  /** 32 random bits for the fault's choices. */
  readonly pick: number;
  readonly durationMs: number;
  /** Severity, from 0 to 1. */
  readonly degree: number;
}

/** How a client reads. A `log` read goes through the log, like a write. */
export type MultiReadKind = 'lease' | 'index' | 'follower' | 'log';

/** One operation in a client's sequence. */
export interface MultiOperation {
  /** Chooses the group. */
  readonly group: number;
  readonly f: MapFunction;
  readonly key: number;
  readonly read: MultiReadKind;
  /** The delay before the operation. */
  readonly thinkMs: number;
  /** 32 random bits for the operation's choices. */
  readonly pick: number;
}

export interface MultiPlan {
  /** Seed of all randomness within the run. */
  readonly noise: number;
  readonly config: MultiConfig;
  readonly faults: readonly MultiFault[];
  /** By client. */
  readonly operations: readonly (readonly MultiOperation[])[];
}

export function makeMultiPlan(seed: number): MultiPlan {
  const rng = new Rng(seed);
  // Only the mutants of these features have recorded seeds that end in 9 or exceed 1,000.
  const historyBytes = seed % 10 === 9 ? 16_384 : 0;
  const hasRepairs = seed % 10 === 9 || (seed > 1000 && seed % 2 === 1);
  const config = {
    ...makeConfig(rng.fork()),
    ...makeKeeping(new Rng(seed + 2 ** 40)),
    ...makeLeasing(new Rng(seed + 2 ** 42)),
    historyBytes,
    hasRepairs,
  };
  const repairFaults = hasRepairs ? makeRepairFaults(new Rng(seed + 2 ** 41), config) : [];
  return {
    noise: seed,
    config,
    faults: [...makeFaults(rng.fork(), config), ...repairFaults].sort((a, b) => a.atMs - b.atMs),
    operations: makeOperations(rng.fork(), config),
  };
}

type Keeping = 'keepLogMs' | 'keptBytesMax' | 'peerInflightBytesMax' | 'snapshotLagBytes';

/** Drawn from a separate generator, so that recorded seeds keep their behaviour. */
function makeKeeping(rng: Rng): Pick<MultiConfig, Keeping> {
  return {
    keepLogMs: rng.pick([0, 0, 1000, 60_000]),
    keptBytesMax: rng.pick([16_384, 65_536, 2 ** 32]),
    peerInflightBytesMax: rng.pick([2000, 2 ** 24, 2 ** 24]),
    snapshotLagBytes: rng.pick([100, 2 ** 23, 2 ** 23]),
  };
}

type Leasing = 'hasExtremeClocks' | 'falseHintRate' | 'variesLeases' | 'hasOlderNode';

function makeLeasing(rng: Rng): Pick<MultiConfig, Leasing> {
  return {
    hasExtremeClocks: rng.chance(0.5),
    falseHintRate: rng.pick([0, 0.1, 1]),
    variesLeases: rng.chance(0.5),
    hasOlderNode: rng.chance(0.25),
  };
}

function makeConfig(rng: Rng): Omit<MultiConfig, Keeping | Leasing | 'historyBytes' | 'hasRepairs'> {
  const isSmall = rng.chance(0.4);
  const segmentBytesMax = rng.pick([4096, 8192, 8192, 16_384]);
  const electionTimeoutMs = rng.pick([500, 500, 1000]);
  return {
    nodes: rng.pick([3, 3, 3, 4, 5]),
    groups: rng.pick([2, 3, 4, 5, 6, 9]),
    faultMs: rng.range(6000, 11_000),
    keys: rng.range(2, 3),
    heartbeatMs: electionTimeoutMs / 5,
    electionTimeoutMs,
    callTimeoutMs: rng.range(500, 3000),
    network: {
      delayMinMs: 0.2,
      delayMaxMs: rng.pick([2, 2, 10, 40]),
      tailRate: rng.chance(0.3) ? 0.02 : 0,
      tailMaxMs: 400,
      lossRate: rng.chance(0.3) ? 0.004 : 0,
      duplicateRate: 0,
      ordered: true,
    },
    disk: { writeMaxMs: rng.pick([0.3, 2]), syncMaxMs: rng.pick([2, 4, 30]) },
    segmentBytesMax,
    pinnedBytesMax: rng.pick([0, segmentBytesMax, 4 * segmentBytesMax]),
    durability: rng.pick(['sync', 'batch'] as const),
    snapshotChunkBytes: rng.pick([100, 400, 100_000]),
    snapshotsMax: rng.range(1, 3),
    unappliedBytesMax: isSmall ? rng.range(100, 2000) : 1 << 26,
    uncommittedBytesMax: isSmall ? rng.range(100, 3000) : 1 << 24,
    ballastBytes: rng.pick([0, 300, 3000]),
    flushEveryMs: rng.pick([100, 400, 1500, 4000]),
    slowApplyRate: rng.pick([0, 0.1, 0.5]),
    applyMaxMs: rng.pick([1, 20, 150]),
    paddingMax: rng.pick([0, 60, 500]),
    maxClockDrift: rng.pick([0.1, 0.1, 0.3]),
    heldRate: rng.pick([0, 0.02, 0.1]),
    clientsMax: rng.pick([2, 4, 1024]),
    preferred: rng.chance(0.5),
    trouble: rng.pick(['none', 'down', 'isolated', 'deaf', 'mute', 'disk-stall', 'disk-stall', 'disk-full'] as const),
  };
}

/** Base frequency of each fault, before a seed varies it. */
const WEIGHTS: Readonly<Record<(typeof MULTI_FAULT_TYPES)[number], number>> = {
  split: 2,
  isolate: 3,
  'one-way': 2,
  chain: 1,
  bridge: 1,
  'cut-link': 2,
  'cut-lane': 2,
  weather: 3,
  'clock-rate': 1,
  'wall-jump': 1,
  pause: 3,
  suspend: 2,
  kill: 4,
  'power-failure': 7,
  'crash-at': 9,
  outage: 2,
  'disk-stall': 3,
  'disk-stall-for-ever': 1,
  'disk-slow': 2,
  'disk-error': 4,
  'disk-full': 2,
  'disk-wiped': 0.7,
  'disk-damage': 0.7,
  transfer: 4,
  member: 12,
  'new-group': 1,
  flush: 3,
  'apply-lag': 2,
};

function makeFaults(rng: Rng, { faultMs }: MultiConfig): MultiFault[] {
  const weights = MULTI_FAULT_TYPES.map((type) => (rng.chance(0.2) ? 0 : WEIGHTS[type] * -Math.log(1 - rng.next())));
  const total = weights.reduce((sum, weight) => sum + weight, 0);
  // From one fault every two seconds to seven per second.
  const meanMs = 2000 * 0.07 ** rng.next();
  const faults: MultiFault[] = [];
  for (let atMs = 300 + 700 * rng.next(); atMs < faultMs && total > 0; atMs += meanMs * -Math.log(1 - rng.next())) {
    const durationMs = Math.min(rng.chance(0.2) ? 800 + 2500 * rng.next() : 20 + 700 * rng.next(), faultMs - atMs);
    const fault: MultiFault = {
      atMs,
      type: drawWeighted(rng, MULTI_FAULT_TYPES, weights, total),
      aim: rng.chance(0.4) ? 'leader' : 'any',
      pick: rng.uint32(),
      durationMs,
      degree: rng.next(),
    };
    faults.push(fault);
    // Faults tend to come in bursts.
    for (let afterMs = 0; rng.chance(0.3);) {
      afterMs += rng.next() * rng.pick([2, 20, 700]);
      faults.push({
        ...fault,
        atMs: atMs + afterMs,
        type: drawWeighted(rng, MULTI_FAULT_TYPES, weights, total),
        degree: rng.next(),
      });
    }
  }
  return faults.filter((fault) => fault.atMs < faultMs).sort((a, b) => a.atMs - b.atMs);
}

function makeRepairFaults(rng: Rng, { faultMs }: MultiConfig): MultiFault[] {
  return Array.from({ length: rng.range(10, 50) }, () => {
    const atMs = 300 + (faultMs - 300) * rng.next();
    return {
      atMs,
      type: rng.pick([...REPAIR_FAULT_TYPES, 'rebuild'] as const),
      aim: rng.chance(0.4) ? 'leader' : 'any',
      pick: rng.uint32(),
      durationMs: Math.min(rng.pick([20, 300, 2000]) * rng.next(), faultMs - atMs),
      degree: rng.next(),
    };
  });
}

/** More operations than a client can complete in a run. */
const OPERATIONS_MAX = 400;

function makeOperations(rng: Rng, { keys }: MultiConfig): MultiOperation[][] {
  const clients = rng.range(4, 8);
  const thinkMs = 5 + 40 * rng.next();
  const writes = 0.4 + 0.4 * rng.next();
  return Array.from({ length: clients }, () =>
    Array.from({ length: OPERATIONS_MAX }, () => ({
      // The load is skewed: some groups are busy, and others are mostly idle.
      group: Math.floor(rng.next() ** 2 * 1000),
      f: rng.chance(writes) ? rng.pick(['put', 'put', 'delete', 'cas', 'cas'] as const) : 'get',
      key: rng.int(keys),
      read: rng.pick(['lease', 'lease', 'lease', 'index', 'follower', 'follower', 'log'] as const),
      thinkMs: -Math.log(1 - rng.next()) * thinkMs,
      pick: rng.uint32(),
    })),
  );
}
