// Upgrades the simulated hosts from the base release, whose own build runs on them at first.

import type { Rng } from 'nori-testkit';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import { hostOf } from '../cluster/replicas.js';
import type { Simulation } from '../runner/simulation.js';
import { atLeast, because, type Feature } from './feature.js';

/** The only hold below the base level that the base release accepts. */
const LOW_HOLD = BASE_LEVEL - 1;
const REFUSAL_MS = 8000;
const RISE_MS = 60_000;

/**
 * - `rolling`: the hosts are upgraded one by one. In half of the runs they hold the base level, some are rolled back,
 *   and all then release the hold.
 * - `fullStop`: the hosts hold a level below the base. One is upgraded alone, which must change nothing. Then all are
 *   stopped and upgraded, and in half of the runs one stays down until the level has risen without it.
 */
class Upgrades {
  readonly #sim: Simulation;
  readonly #rng: Rng;

  /** Call it before the nodes start. */
  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    const hold = sim.profile.has.fullStopUpgrade ? LOW_HOLD : 0;
    const { installed } = sim.shared;
    for (const host of sim.hosts) installed.set(host, { isReleased: true, hold });
    // A new host gets what another one has.
    sim.forEveryNode(({ nodeId }) => installed.getOrInsert(hostOf(nodeId), installed.get(sim.hosts[0])));
  }

  run(): Promise<void> {
    const sim = this.#sim;
    return sim.profile.has.fullStopUpgrade ? sim.whileIntact(() => this.#fullStop()) : this.#rolling();
  }

  async #rolling(): Promise<void> {
    if (this.#rng.chance(0.5)) {
      await this.#upgradeAll(BASE_LEVEL);
      const hosts = this.#rng.shuffle(this.#sim.hosts).slice(0, this.#rng.range(1, 3));
      for (const host of hosts) await this.#restart(host, true, BASE_LEVEL);
      if (this.#level() > BASE_LEVEL) throw new Error(`The feature level is ${this.#level()} in spite of a hold`);
      this.#sim.count('node rolled back');
    }
    await this.#upgradeAll(0);
  }

  /** Hosts may join meanwhile. */
  async #upgradeAll(hold: number): Promise<void> {
    const { installed } = this.#sim.shared;
    const isLeft = (host: string): boolean => installed.get(host).isReleased || installed.get(host).hold !== hold;
    for (let left: string[]; (left = [...installed.keys()].filter(isLeft)).length > 0;) {
      await this.#restart(this.#rng.pick(left), false, hold);
    }
  }

  async #fullStop(): Promise<void> {
    const sim = this.#sim;
    const [first, ...others] = this.#rng.shuffle(sim.hosts);
    const { hold } = sim.shared.installed.get(first);
    await sim.pause(this.#rng.range(500, 1500));
    await sim.eventually(RISE_MS, () => (this.#level() < hold ? 'The holds are not registered' : undefined));
    this.#install(first, false, 0);
    const nodes = sim.workersOn(first);
    const [node] = nodes;
    for (const each of nodes) each.mayExit = true;
    await Promise.race([Promise.all(nodes.map((each) => sim.restart(each))), sim.pause(REFUSAL_MS)]);
    await sim.pause(REFUSAL_MS);
    if (this.#level() > hold) throw new Error(`The feature level is ${this.#level()} beside a hold of ${hold}`);
    if (node.failure?.message.includes(`hold-feature-level ${hold}`)) sim.count('upgrade refused');
    await this.#restart(first, true, hold);
    for (const each of nodes) each.mayExit = false;

    sim.log('all hosts stop');
    for (const host of [first, ...others]) this.#install(host, false, 0);
    const lost = this.#rng.chance(0.5) ? this.#sim.workersOn(first) : [];
    await sim.whileDown(lost, async () => {
      await Promise.all(sim.nodes.map((each) => sim.restart(each)));
      await sim.eventually(RISE_MS, () => (this.#level() < BASE_LEVEL ? 'The feature level does not rise' : undefined));
    });
    sim.count(lost.length > 0 ? 'upgraded without a member' : 'upgraded together');
  }

  async #restart(host: string, isReleased: boolean, hold: number): Promise<void> {
    await this.#sim.pause(this.#rng.range(100, 600));
    this.#install(host, isReleased, hold);
    await Promise.all(this.#sim.workersOn(host).map((node) => this.#sim.restart(node)));
  }

  #install(host: string, isReleased: boolean, hold: number): void {
    this.#sim.log(`${host} gets ${isReleased ? 'the released' : 'this'} build, with the hold ${hold}`);
    for (const node of this.#sim.workersOn(host)) node.kill(false);
    this.#sim.shared.installed.set(host, { isReleased, hold });
    if (!isReleased) this.#sim.count('node upgraded');
  }

  #level(): number {
    return Math.max(...this.#sim.nodes.map(({ parts }) => parts?.cluster?.meta.state.level ?? 0));
  }

  check(): Promise<void> {
    return this.#sim.eventually(RISE_MS, () => {
      const behind = this.#sim.nodes.find(({ parts }) => parts?.cluster.meta.state.level !== FEATURE_LEVEL);
      return behind && `${behind.nodeId} does not reach feature level ${FEATURE_LEVEL}`;
    });
  }
}

const upgrade = {
  kind: 'fault',
  excludes: {
    rangeDeletes: 'The callers have the released SDK, whose range deletes are known to tear transactions',
    ...because('The released nodes cannot open what this build restores', 'restored', 'replaced'),
  },
  attach(sim, rng) {
    const upgrades = new Upgrades(sim, rng);
    return { script: () => upgrades.run(), check: () => upgrades.check() };
  },
} satisfies Feature;

export const rollingUpgrade: Feature = {
  ...upgrade,
  weight: 1.5,
  events: { common: ['node upgraded'], rare: ['node rolled back'] },
};

export const fullStopUpgrade: Feature = {
  ...upgrade,
  weight: 0.3,
  hosts: atLeast(3),
  excludes: { ...upgrade.excludes, rollingUpgrade: 'A cluster is upgraded once' },
  events: { common: ['node upgraded'], rare: ['upgrade refused', 'upgraded together', 'upgraded without a member'] },
};
