// Liveness before the healing: some faults stay, and the cluster must serve what it still can (docs/rules.md, 34).
import type { Rng } from 'nori-testkit';
import { FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import type { GroupId } from '../../../src/domain/cluster/groups.js';
import { dataGroups, groupOf, keyIn, metaState, plannedNodes, writeToEach } from '../cluster/replicas.js';
import type { SimulatedNode } from '../cluster/simulated-node.js';
import type { Simulation } from '../runner/simulation.js';
import { setMinorityWrong } from './clocks.js';
import { atLeast, type Feature } from './feature.js';
import { addBallast, fillDisk } from './full-disks.js';
import { corrupt } from './repair/corruption.js';

/** The slowest case is a repair from a full node, which follows a backoff of up to 30 s. */
const SERVING_MS = 60_000;
const FOREVER_MS = 10 * SERVING_MS;

interface Lasting {
  /** Dead, or cut off from all other hosts. */
  readonly away: readonly SimulatedNode[];
  readonly full: readonly SimulatedNode[];
}

/** What a group with these voters must serve. */
const dutiesOf = (sim: Simulation, group: GroupId, voters: readonly SimulatedNode[], { away, full }: Lasting) => {
  // A node that has used up its reserve of disk space can store no vote, and stays silent.
  const running = voters.filter((node) => !away.includes(node) && !node.parts?.opened.log.isBlocked);
  const isQuorum = (nodes: readonly SimulatedNode[]): boolean => 2 * nodes.length > voters.length;
  const reads = isQuorum(running) && running.some((node) => !sim.selfRepair?.copies.isCorrupt(node, group));
  return { reads, writes: reads && isQuorum(running.filter((node) => !full.includes(node))) };
};

const checkServes = async (sim: Simulation, group: GroupId, voters: readonly SimulatedNode[], lasting: Lasting) => {
  const caller = sim.newCaller('forwarded');
  const own = keyIn(sim, group, 'lasting');
  const unread = new Set([own, ...sim.families.flat().filter((key) => groupOf(sim, key) === group)]);
  await sim.eventually(SERVING_MS, async () => {
    const { reads, writes } = dutiesOf(sim, group, voters, lasting);
    for (const key of reads ? unread : []) {
      const { kind } = await caller.send({ kind: 'get', key, consistency: 'linearizable' });
      if (kind !== 'value' && kind !== 'absent') return `${key} of group ${group} is unreadable while the faults last`;
      unread.delete(key);
    }
    if (writes && (await caller.send({ kind: 'put', key: own, value: 'y' })).kind !== 'written') {
      return `Group ${group} takes no write while the faults last`;
    }
    sim.count(writes ? 'written despite faults' : reads ? 'only read despite faults' : 'no quorum for long');
    return undefined;
  });
};

const checkLiveness = async (sim: Simulation, rng: Rng): Promise<void> => {
  // The duties follow from each group's voters, so the faults begin when those are known.
  await sim.release();
  await sim.calm();
  await sim.eventually(SERVING_MS, () => (metaState(sim)?.level === FEATURE_LEVEL ? undefined : 'The level stays low'));
  await writeToEach(sim, dataGroups(sim), 'lasting');
  const voters = new Map(dataGroups(sim).map((group) => [group, plannedNodes(sim, group)]));
  const hostsWith = (count: number) =>
    rng
      .shuffle(sim.hosts)
      .slice(0, count)
      .flatMap((host) => sim.workersOn(host));
  const away = hostsWith(rng.pick([0, 1, 1, sim.hosts.length >> 1]));
  const full = hostsWith(rng.pick([0, 1, 1, rng.int(sim.hosts.length), sim.hosts.length]));
  const dead = rng.chance(0.5) ? away : [];
  if (rng.chance(0.3)) setMinorityWrong(sim, rng);
  await Promise.all(full.map((node) => fillDisk(sim, node)));
  await sim.pause(rng.range(0, 3000));
  sim.log(`[${away.map(({ nodeId }) => nodeId)}] stay ${dead.length > 0 ? 'down' : 'cut off'}`);
  for (const { nodeId } of dead.length > 0 ? [] : away) {
    for (const other of sim.nodes.filter((node) => !away.includes(node))) {
      sim.wires.hold(nodeId, other.nodeId, FOREVER_MS);
      sim.wires.hold(other.nodeId, nodeId, FOREVER_MS);
    }
  }
  await sim.whileDown(dead, async () => {
    if (sim.profile.has.corruption) await damageBeside(sim, rng, away);
    await sim.pause(rng.range(0, 3000));
    await Promise.all([...voters].map(([group, nodes]) => checkServes(sim, group, nodes, { away, full })));
    for (const { disk } of full) disk.capacityBytes = Number.POSITIVE_INFINITY;
  });
  for (const node of sim.nodes) node.correctClock();
};

/** Damages tables of a node, preferably a leader. The copies on the nodes that are away do not count as intact. */
const damageBeside = async (sim: Simulation, rng: Rng, away: readonly SimulatedNode[]): Promise<void> => {
  const { copies } = sim.selfRepair!;
  const running = rng.shuffle(sim.nodes.filter((node) => !away.includes(node)));
  const group = rng.pick(dataGroups(sim));
  const node = running.find(({ parts }) => parts?.opened.store.leads(group)) ?? running[0];
  for (const each of away) copies.wiped.add(each);
  if ((await corrupt(sim, rng, node, group)).length > 0) sim.count('damaged beside other faults');
  for (const each of away) copies.wiped.delete(each);
  await Promise.all(running.map((each) => sim.selfRepair!.scrub(each)));
};

export const lastingFaults: Feature = {
  kind: 'fault',
  weight: 3,
  hosts: atLeast(3),
  groups: [1, 30],
  configure: addBallast,
  attach: (sim, rng) => ({ beforeHealing: () => checkLiveness(sim, rng) }),
  events: {
    rare: ['written despite faults', 'only read despite faults', 'no quorum for long', 'damaged beside other faults'],
  },
};
