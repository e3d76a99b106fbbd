// The configuration of one run. The seed draws it, and each of the run's features may then change it.
import type { LsmOptions } from 'nori-lsm';
import type { Rng } from 'nori-testkit';
import type { NodeConfig } from '../../../src/config/node-config.js';
import type { MemoryLimits } from '../../../src/domain/memory-limits.js';
import type { CallerKind } from '../clients/caller.js';
import { FEATURES } from '../features/features.js';
import { drawConstants } from '../limits/constants.js';
import { rangeOf } from './combinations.js';

const KIB = 1024;
const HOSTS = [2, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5];
const MORE_HOSTS = [5, 5, 6, 7];
const MANY_HOSTS = [12, 12, 12, 12, 15, 30];
const GROUPS = [2, 3, 4, 4, 6, 6, 8, 8, 12, 24];
/** The cost of a run is the product of its cluster's size and its features' work. Many features get a small cluster. */
const CROWDED = { features: 6, hosts: [3, 3, 3, 3, 3, 3, 3, 3, 3, 5], groups: [2, 2, 3, 3, 3, 4, 4, 4, 6, 8] };

export interface Profile {
  /** By the name of a feature. */
  readonly has: Readonly<Record<string, boolean>>;
  /** At the bootstrap. */
  hosts: number;
  groups: number;
  settings: Partial<NodeConfig>;
  limits: Partial<MemoryLimits>;
  /** Values of the source's constants (limits/constants.ts). */
  constants: Record<string, number>;
  /** Options of nori-lsm that the server has no setting for. */
  tables: Partial<LsmOptions>;
  /** Each process draws the size of its log history from these. */
  historyBytes: readonly number[];
  /** Divides the byte limits of the replication path (limits/scaled-sizes.ts). */
  sizeDivisor: number;
  /** Replaces the default of `WalStorage`. */
  keptBytesMax?: number;
  /** Default: unlimited. */
  diskBytes?: number;
  /** Tables are read asynchronously, and flushed often. */
  hasColdReads: boolean;
  /** The nodes check their health, which costs processor time. */
  checksHealth: boolean;
  /** All nodes crash during a first `norikv init`, and restart without one. */
  interruptsInit: boolean;
  /** The callers that get, put and delete the checked keys. */
  writers: readonly CallerKind[];
  /** The share of their writes that go to keys which are written only once. */
  insertShare: number;
  /** The longest pause between two operations of a caller. */
  restMs: number;
  /** The longest padding of a value. */
  paddingMax: number;
  /** How many sequences of general faults run at once. */
  faultSequences: number;
  /** The longest pause between two faults of a sequence. */
  faultPauseMs: number;
  /** Multiplies the time with faults. */
  stretch: number;
  /** What else a feature has drawn, by its name. */
  readonly choices: Record<string, unknown>;
}

const drawWithin = (rng: Rng, { least, most }: ReturnType<typeof rangeOf>, ...lists: number[][]): number => {
  const fitting = lists.map((list) => list.filter((count) => least <= count && count <= most));
  return rng.pick(fitting.find(({ length }) => length > 0) ?? [least]);
};

export const drawProfile = (features: readonly string[], rng: Rng): Profile => {
  const hosts = rangeOf(features, 'hosts');
  const usual = features.length >= CROWDED.features ? CROWDED : { hosts: HOSTS, groups: GROUPS };
  const profile: Profile = {
    has: Object.fromEntries(features.map((name) => [name, true])),
    hosts: drawWithin(rng, hosts, hosts.least < MORE_HOSTS[0] ? usual.hosts : [], MORE_HOSTS, MANY_HOSTS),
    groups: drawWithin(rng, rangeOf(features, 'groups'), usual.groups, GROUPS),
    settings: {
      leaderPlacement: rng.pick(['spread', 'spread', 'auto', 'gather'] as const),
      // It is also how long the log is kept for a node that is down.
      replaceAfterMs: rng.pick([1000, 6000, 30_000, 30_000]),
      memtableBytes: rng.pick([32, 64, 64, 256]) * KIB,
      blockCacheBytes: rng.pick([32, 256]) * KIB,
      // Smaller than a memtable, so that premature log truncation loses data.
      logSegmentBytes: rng.pick([16, 16, 24]) * KIB,
      ballastBytes: 0,
    },
    limits: {},
    constants: drawConstants(rng),
    tables: {},
    historyBytes: rng.pick([[0], [0, 0, 32 * KIB], [0, 64 * KIB, 4096 * KIB], [4096 * KIB], [4096 * KIB]]),
    sizeDivisor: 1,
    hasColdReads: false,
    checksHealth: rng.chance(0.2),
    interruptsInit: rng.chance(0.05),
    // The more features work, the fewer plain writers do.
    writers: rng.shuffle<CallerKind>(['sdk', 'forwarded', 'plain', 'plain']).slice(0, features.length > 3 ? 2 : 3),
    insertShare: rng.pick([0, 0.05, 0.3]),
    restMs: rng.pick(features.length > 3 ? [300, 600, 900] : [100, 300, 600]),
    paddingMax: rng.pick([1, 4, 16]) * KIB,
    faultSequences: rng.pick([1, 1, 2, 2, 3]),
    faultPauseMs: rng.pick([400, 800, 1500, 1500]),
    stretch: 1,
    choices: {},
  };
  for (const name of features) FEATURES[name].configure?.(profile, rng);
  return profile;
};
