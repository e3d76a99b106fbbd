// The form in which a feature declares itself. features.ts lists all, and runner/combinations.ts combines them.
import type { Rng } from 'nori-testkit';
import type { Caller, CallerKind } from '../clients/caller.js';
import type { Profile } from '../runner/profile.js';
import type { Simulation } from '../runner/simulation.js';

/** It draws its parameters from `rng` alone, and ends by itself. */
export type Fault = (sim: Simulation, rng: Rng) => Promise<void>;

export interface Workload {
  /** The seed takes the first, and some of the others. */
  readonly callers: readonly CallerKind[];
  /** Its callers wait for responses to writes, so faults of clients aim at them. */
  readonly writes?: boolean;
  /** A caller repeats it until the run is over. */
  readonly step: (sim: Simulation, caller: Caller, rng: Rng, round: number) => Promise<void>;
}

/** What a feature does in the phases of a run, in their order. A check must leave the cluster healed. */
export interface Phases {
  /** The cluster serves, and no caller has connected. */
  prepare?(): Promise<unknown>;
  /** The callers have connected, and wait. */
  fill?(): Promise<unknown>;
  /** The callers work, and no fault has begun. */
  begin?(): Promise<unknown>;
  /** Runs beside the faults. The healing waits for it. */
  script?(): Promise<unknown>;
  /** Runs from the first fault until `sim.isOver`. */
  background?(): Promise<unknown>;
  /** The faults have ended, and nothing has been healed yet. */
  beforeHealing?(): Promise<unknown>;
  /** The cluster is healed, and the callers still work. */
  settle?(): Promise<unknown>;
  /** Destroys the cluster under load. The returned check then takes the place of `check` and `end`. */
  destroy?(): Promise<() => Promise<unknown>>;
  /** The callers have stopped. @param isHealed false after `destroy` */
  drain?(isHealed: boolean): Promise<unknown>;
  /** Every key has been read, and the replicas agree. */
  check?(): Promise<unknown>;
  /** The last check, which may stop the cluster. */
  end?(): Promise<unknown>;
}

/**
 * A bug often needs several things at once that nobody has thought of combining. So each feature declares only what it
 * adds to a run, and what it cannot run with. A seed then draws any permitted combination.
 */
export interface Feature {
  /** A `script` measures rates or sizes, so it runs without general faults, and combines only with a `setting`. */
  readonly kind: 'setting' | 'workload' | 'fault' | 'script';
  /** How often a seed draws it. Default: 1. Costly features have less. */
  readonly weight?: number;
  readonly needs?: readonly string[];
  /** By the name of a feature: why the two cannot be combined. */
  readonly excludes?: Readonly<Record<string, string>>;
  /** By the name of any fault: why it must not occur. */
  readonly excludesFaults?: Readonly<Record<string, string>>;
  /**
   * The least and the most initial hosts, and Raft groups. A lower bound is what its faults need, such as a quorum
   * beside a lost host. An upper bound keeps the run short, or is the size for which a script's numbers hold.
   */
  readonly hosts?: readonly [number, number];
  readonly groups?: readonly [number, number];
  /** Changes what the seed has drawn. */
  readonly configure?: (profile: Profile, rng: Rng) => void;
  readonly workloads?: Readonly<Record<string, Workload>>;
  /** Each map feeds one sequence of faults, which runs beside all others. */
  readonly faults?: readonly Readonly<Record<string, Fault>>[];
  /** They measure how soon the cluster reacts. So the seed runs one of them after the healing, with no other fault. */
  readonly isolatedFaults?: Readonly<Record<string, Fault>>;
  /** What `sim.count` must see: the `common` events in nearly every run, and the `rare` ones in many runs. */
  readonly events?: { readonly common?: readonly string[]; readonly rare?: readonly string[] };
  /** Called before the nodes start. */
  readonly attach?: (sim: Simulation, rng: Rng) => Phases | undefined;
}

/** A range of `hosts` or `groups`. */
export const atLeast = (count: number): readonly [number, number] => [count, Number.POSITIVE_INFINITY];

/** The same reason for several names. */
export const because = (reason: string, ...names: readonly string[]): Record<string, string> =>
  Object.fromEntries(names.map((name) => [name, reason]));
