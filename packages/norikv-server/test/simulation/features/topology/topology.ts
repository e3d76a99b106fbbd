// The replication factor and the leader zones change.

import type { Rng } from 'nori-testkit';
import { type GroupId, META_GROUP } from '../../../../src/domain/cluster/groups.js';
import {
  dataGroups,
  hostOf,
  metaState,
  placementProblem,
  plannedNodes,
  raftStatus,
  writeToEach,
} from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';

const ZONES = ['a', 'b', 'c'];
/** A leader waits this long for its voters, so it cannot know of a later crash. */
const NOTICED_MS = 2500;
const SAMPLE_MS = 50;
const SETTLING_MS = 120_000;
/** Leaders must be in their zone this long after it has become healthy, and then stay for as long. */
const LEADERS_MS = 60_000;

/** Asks any node. @returns whether the change was recorded */
const request = async (sim: Simulation, rng: Rng, change): Promise<boolean> => {
  const node = rng.pick(sim.nodes);
  const response = node.service?.changeTopology(change).then(
    () => true,
    (error) => (['UNAVAILABLE', 'INVALID_ARGUMENT'].includes(error.code) ? false : Promise.reject(error)),
  );
  const isRecorded = (await Promise.race([response, sim.pause(15_000), node.ended])) === true;
  sim.log(`${node.nodeId} has ${isRecorded ? '' : 'not '}recorded ${JSON.stringify(change)}`);
  return isRecorded;
};

/** A raise is refused while a node of five is down. */
const retry = async (sim: Simulation, rng: Rng, change): Promise<boolean> => {
  for (let left = 5; left > 0; left--, await sim.pause(1000)) if (await request(sim, rng, change)) return true;
  return false;
};

const insist = (sim: Simulation, rng: Rng, change): Promise<void> =>
  sim.eventually(SETTLING_MS, async () => ((await request(sim, rng, change)) ? undefined : 'A change is refused'));

const factorOf = (sim: Simulation): number => metaState(sim)?.settings?.replicationFactor ?? 3;

const someZones = (rng: Rng): string[] => rng.shuffle(ZONES).slice(0, rng.int(ZONES.length + 1));

/**
 * A clock jump can outlast the healing, and a node whose clock differs from the majority's avoids leading.
 * This function corrects the clocks of `zone`. The others stay wrong if they are a minority.
 */
const correctClocks = (sim: Simulation, zone: string): void => {
  const wrong = sim.nodes.filter((node) => node.hasJumped);
  const isMinority = 2 * wrong.length < sim.nodes.length;
  for (const node of isMinority ? wrong.filter((node) => node.zone === zone) : wrong) {
    sim.log(`the wall clock of ${node.nodeId} is corrected`);
    node.correctClock();
  }
};

const FAULTS = {
  /** Some changes turn back before they have finished, and some meet their opposite. */
  async factorChanged(sim: Simulation, rng: Rng): Promise<void> {
    for (let left = rng.range(1, 3); left > 0; left--) {
      const factors = rng.chance(0.2) ? [3, 5] : [8 - factorOf(sim)];
      if (placementProblem(sim) !== undefined) sim.count('factor changed while unsettled');
      await Promise.all(factors.map((replicationFactor) => retry(sim, rng, { replicationFactor })));
      await sim.pause(rng.chance(0.5) ? rng.range(0, 300) : rng.range(300, 3000));
    }
  },

  /** The factor is lowered at once or later, so gossip may or may not have noticed. */
  async twoDownAndLowered(sim: Simulation, rng: Rng): Promise<void> {
    if (factorOf(sim) === 3 && (await retry(sim, rng, { replicationFactor: 5 }))) await sim.pause(rng.range(0, 3000));
    const hosts = rng.shuffle([...new Set(sim.nodes.map(({ nodeId }) => hostOf(nodeId)))]).slice(0, rng.range(1, 2));
    const victims = sim.nodes.filter((node) => hosts.includes(hostOf(node.nodeId)) && node.isUp);
    sim.log(`${hosts.join(' and ')} lose power`);
    await sim.whileDown(victims, async () => {
      await sim.pause(rng.chance(0.3) ? 0 : rng.range(NOTICED_MS, 7000));
      if (await request(sim, rng, { replicationFactor: 3 })) sim.count('lowered with nodes down');
      await sim.pause(rng.range(1000, 6000));
    });
  },

  async leaderZonesChanged(sim: Simulation, rng: Rng): Promise<void> {
    await request(sim, rng, { leaderZones: someZones(rng) });
    await sim.pause(rng.range(0, 4000));
  },
};

/** The original `changeConfig` of each build that a run in this thread has wrapped, by the prototype that has it. */
const wrapped = new Map<object, (...args: unknown[]) => unknown>();

/** Checks rule 27 for every configuration change that the leader of a data group proposes. */
class TopologyChanges {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #downSinceMs = new Map<SimulatedNode, number>();

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    for (const [i, node] of rng.shuffle(sim.nodes).entries()) node.zone = ZONES[i % ZONES.length]!;
  }

  async start(): Promise<void> {
    const sim = this.#sim;
    // What this run checks must not depend on the builds that an earlier run has seen.
    for (const [replicas, changeConfig] of wrapped) Object.assign(replicas, { changeConfig });
    wrapped.clear();
    for (const node of sim.nodes) this.#observe(node);
    sim.shared.observers.push({ onStarted: (node) => this.#observe(node) });
    sim.background(this.#watchNodes());
    if (this.#rng.chance(0.5)) await insist(sim, this.#rng, { replicationFactor: 5 });
  }

  /** A node may start with another build than before. */
  #observe({ parts }: SimulatedNode): void {
    const replica = parts?.opened?.log.control(META_GROUP)?.group;
    if (replica === undefined) return;
    const replicas = Object.getPrototypeOf(replica);
    if (wrapped.has(replicas)) return;
    const { changeConfig } = replicas;
    wrapped.set(replicas, changeConfig);
    const checkStep = this.#checkStep.bind(this);
    replicas.changeConfig = function (change, options) {
      checkStep(this, change.steps);
      return changeConfig.call(this, change, options);
    };
  }

  async #watchNodes(): Promise<void> {
    for (const sim = this.#sim; !sim.isOver; await sim.pause(SAMPLE_MS)) {
      for (const node of sim.nodes) {
        if (node.isUp) this.#downSinceMs.delete(node);
        else if (!this.#downSinceMs.has(node)) this.#downSinceMs.set(node, sim.clock.monotonic());
      }
    }
  }

  #checkStep(replica, steps): void {
    const sim = this.#sim;
    const group: GroupId = replica.groupId;
    const leader = sim.nodes.find(({ parts }) => parts?.opened.log.control(group)?.group === replica);
    if (leader === undefined || group === META_GROUP) return;
    const isLive = (id: number): boolean => {
      const downSinceMs = this.#downSinceMs.get(sim.shared.nodeOf(replica.nodeOf(id))!);
      return downSinceMs === undefined || sim.clock.monotonic() - downSinceMs < NOTICED_MS;
    };
    const survived = (voters: number[]): number => voters.filter(isLive).length - Math.floor(voters.length / 2) - 1;
    const before: number[] = replica.config.voters;
    const after = new Set(before);
    for (const { type, id } of steps) after[type === 'add-voter' ? 'add' : 'delete'](id);
    if (after.size < before.length)
      sim.count(before.every(isLive) ? 'voters removed' : 'voters removed beside a dead one');
    if (after.size > before.length) sim.count('voters added');
    if (survived([...after]) >= Math.min(1, survived(before))) return;
    const down = before.filter((id) => !isLive(id));
    sim.fail(
      new Error(`Group ${group} goes from voters ${before} to ${[...after]} while [${down}] are down (rule 27)`),
    );
  }

  /** After healing, the cluster reaches a last choice, and its leaders then stay. */
  async check(): Promise<void> {
    const [sim, rng] = [this.#sim, this.#rng];
    const leaderZones = rng.shuffle(ZONES);
    correctClocks(sim, leaderZones[0]!);
    const groups = dataGroups(sim);
    // A group starts with its first write.
    await writeToEach(sim, groups, 'topology');
    await insist(sim, rng, { leaderZones });
    await insist(sim, rng, { replicationFactor: rng.pick([3, 5]) });
    const zoneProblem = (group: GroupId): string | undefined => {
      const zones = plannedNodes(sim, group).map(({ zone }) => zone);
      return new Set(zones).size === ZONES.length ? undefined : `Group ${group} is in the zones ${zones}`;
    };
    await sim.eventually(SETTLING_MS, () => placementProblem(sim) ?? groups.map(zoneProblem).find(Boolean));
    const leaderOf = (group: GroupId) => sim.nodes.find((node) => raftStatus(node, group)?.role === 'leader');
    const misplaced = () => groups.filter((group) => leaderOf(group)?.zone !== leaderZones[0]);
    await sim.eventually(LEADERS_MS, () =>
      misplaced().length === 0 ? undefined : `Groups ${misplaced()} are led elsewhere`,
    );
    const terms = () => groups.map((group) => raftStatus(leaderOf(group) ?? sim.nodes[0]!, group)?.term).join();
    // Within their zone, leaders may still be spread or gathered, and replicas balanced.
    await sim.pause(LEADERS_MS);
    const settled = terms();
    await sim.pause(LEADERS_MS / 4);
    if (terms() !== settled) throw new Error(`Leaders have moved at rest: the terms ${settled} became ${terms()}`);
    const { failureTolerance, settledGroups } = await sim.nodes[0]!.service!.topology();
    if (settledGroups !== groups.length || failureTolerance !== (factorOf(sim) - 1) / 2) {
      throw new Error(`${settledGroups} groups are reported as settled, and ${failureTolerance} failures as survived`);
    }
  }
}

export const replicationFactor: Feature = {
  kind: 'fault',
  weight: 0.4,
  hosts: [5, 7],
  groups: [1, 8],
  configure(profile) {
    profile.stretch = 2;
  },
  faults: [
    {
      factorChanged: FAULTS.factorChanged,
      twoDownAndLowered: (sim, rng) => sim.exclusively(() => FAULTS.twoDownAndLowered(sim, rng)),
    },
    { leaderZonesChanged: FAULTS.leaderZonesChanged },
  ],
  attach(sim, rng) {
    const changes = new TopologyChanges(sim, rng);
    return { begin: () => changes.start(), check: () => changes.check() };
  },
  events: {
    rare: [
      ...['voters added', 'voters removed', 'voters removed beside a dead one'],
      ...['factor changed while unsettled', 'lowered with nodes down'],
    ],
  },
};
