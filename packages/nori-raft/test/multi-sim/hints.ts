// Hints of a crash, true and false, and leases whose length changes on every tick.
import type { Rng } from 'nori-testkit';
import type { MultiRaft, NodeId } from '../../src/index.js';
import type { GroupDriver } from '../../src/multi/group-driver.js';
import type { SimMachine } from './machine.js';
import type { MultiSimulation } from './simulation.js';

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
  varyLeases({ options }: MultiRaft): void {
    if (!this.#sim.config.variesLeases) return;
    const get = () => options.electionTimeoutMs * this.#rng.pick([0.001, 0.01, 0.05, 0.1, 0.1, this.#rng.next()]);
    Object.defineProperty(options, 'leaseMarginMs', { get });
  }
}
