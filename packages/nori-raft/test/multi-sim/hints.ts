// Hints of a crash, true and false, leases whose length changes on every tick, and the promises of older releases.
import type { Rng } from 'nori-testkit';
import type { MultiRaft, NodeId } from '../../src/index.js';
import type { GroupDriver } from '../../src/multi/group-driver.js';
import { FRAME_KIND } from '../../src/multi/wire/frame-format.js';
import { writeVarint } from '../../src/varint.js';
import type { SimMachine } from './machine.js';
import type { MultiSimulation } from './simulation.js';

/** Where the timestamp of a frame of messages begins. It is a varint of eight bytes. */
const STAMP_AT = 22;

export const isOlder = ({ number, sim }: SimMachine): boolean => number === 1 && sim.config.hasOlderNode;

/** An older release states no promise in its frames, and gives the longest for every frame that it receives. */
export function betweenReleases(frame: Uint8Array, from: SimMachine, to: SimMachine): Uint8Array {
  if (frame[1] !== FRAME_KIND.messages || !(isOlder(from) || isOlder(to))) return frame;
  const copy = frame.slice();
  if (isOlder(from)) writeVarint(copy, STAMP_AT, 2 ** 50);
  else copy[STAMP_AT]! |= 63;
  return copy;
}

export class Hints {
  readonly #sim: MultiSimulation;
  readonly #rng: Rng;

  constructor(sim: MultiSimulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
  }

  /** The other nodes see the connections of a killed process close. */
  killed(machine: SimMachine): void {
    for (const other of this.#sim.machines) if (other !== machine) this.#suspect(other, machine.name, 20);
  }

  /** A node that has just received a frame may suspect its sender, which runs. */
  delivered(at: SimMachine, from: NodeId): void {
    if (this.#sim.healed || !this.#rng.chance(this.#sim.config.falseHintRate)) return;
    this.#suspect(at, from, 0);
    // A replica may also be told long before its promise has ended, which it must keep all the same.
    if (!this.#rng.chance(0.02)) return;
    at.after(0, () => {
      for (const group of at.process?.multi?.groups ?? []) (group as GroupDriver).suspect(from);
    });
  }

  #suspect(at: SimMachine, peer: NodeId, withinMs: number): void {
    this.#sim.stats.hints++;
    at.after(this.#rng.next() * withinMs, () => at.process?.transport?.receiver?.onSuspect?.(peer, true));
  }

  /** Makes a node draw its margin on each tick, so that long and short promises alternate. */
  varyLeases(machine: SimMachine, { options }: MultiRaft): void {
    if (isOlder(machine)) {
      Object.assign(options, { leaseMarginMs: options.electionTimeoutMs });
      return;
    }
    if (!this.#sim.config.variesLeases) return;
    const get = () => options.electionTimeoutMs * this.#rng.pick([0.001, 0.01, 0.05, 0.1, 0.1, this.#rng.next()]);
    Object.defineProperty(options, 'leaseMarginMs', { get });
  }
}
