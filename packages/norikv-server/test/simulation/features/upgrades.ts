// Upgrades the simulated hosts from the base release, whose own build runs on them at first.
import type { Rng } from 'nori-testkit';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import { hostOf } from '../cluster/replicas.js';
import type { Simulation } from '../runner/simulation.js';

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
export class Upgrades {
  readonly #sim: Simulation;
  readonly #rng: Rng;

  /** Call it before the nodes start. */
  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    const hold = sim.profile.upgrades === 'fullStop' ? LOW_HOLD : 0;
    for (const host of sim.shared.founders) sim.shared.installed.set(host, { isReleased: true, hold });
  }

  run(): Promise<void> {
    return this.#sim.profile.upgrades === 'fullStop' ? this.#fullStop() : this.#rolling();
  }

  async #rolling(): Promise<void> {
    const hosts = () => this.#rng.shuffle(this.#sim.shared.founders);
    if (this.#rng.chance(0.5)) {
      for (const host of hosts()) await this.#restart(host, false, BASE_LEVEL);
      for (const host of hosts().slice(0, this.#rng.range(1, 3))) await this.#restart(host, true, BASE_LEVEL);
      if (this.#level() > BASE_LEVEL) throw new Error(`The feature level is ${this.#level()} in spite of a hold`);
      this.#sim.count('node rolled back');
    }
    for (const host of hosts()) await this.#restart(host, false, 0);
  }

  async #fullStop(): Promise<void> {
    const sim = this.#sim;
    const [first, ...others] = this.#rng.shuffle(sim.shared.founders);
    const { hold } = sim.shared.installed.get(first);
    await sim.pause(this.#rng.range(500, 1500));
    await sim.eventually(RISE_MS, () => (this.#level() < hold ? 'The holds are not registered' : undefined));
    this.#install(first, false, 0);
    const [node] = this.#nodesOn(first);
    node.mayBeRefused = true;
    await Promise.race([node.start(), sim.pause(REFUSAL_MS)]);
    await sim.pause(REFUSAL_MS);
    if (this.#level() > hold) throw new Error(`The feature level is ${this.#level()} beside a hold of ${hold}`);
    if (node.failure?.message.includes(`hold-feature-level ${hold}`)) sim.count('upgrade refused');
    await this.#restart(first, true, hold);
    node.mayBeRefused = false;

    sim.log('all hosts stop');
    for (const host of [first, ...others]) this.#install(host, false, 0);
    const lost = this.#rng.chance(0.5) ? this.#nodesOn(first) : [];
    for (const each of lost) sim.forget(each);
    await Promise.all(sim.nodes.map((each) => sim.restart(each)));
    await sim.eventually(RISE_MS, () => (this.#level() < BASE_LEVEL ? 'The feature level does not rise' : undefined));
    sim.count(lost.length > 0 ? 'upgraded without a member' : 'upgraded together');
    sim.nodes = [...sim.nodes, ...lost];
    await Promise.all(lost.map((each) => sim.restart(each)));
  }

  async #restart(host: string, isReleased: boolean, hold: number): Promise<void> {
    await this.#sim.pause(this.#rng.range(100, 600));
    this.#install(host, isReleased, hold);
    await Promise.all(this.#nodesOn(host).map((node) => this.#sim.restart(node)));
  }

  #install(host: string, isReleased: boolean, hold: number): void {
    this.#sim.log(`${host} gets ${isReleased ? 'the released' : 'this'} build, with the hold ${hold}`);
    for (const node of this.#nodesOn(host)) node.kill(false);
    this.#sim.shared.installed.set(host, { isReleased, hold });
    if (!isReleased) this.#sim.count('node upgraded');
  }

  #nodesOn(host: string) {
    return this.#sim.nodes.filter(({ nodeId }) => hostOf(nodeId) === host);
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
