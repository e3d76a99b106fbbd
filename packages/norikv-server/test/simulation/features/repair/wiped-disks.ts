// Faults in which an empty node starts under the ID of a lost, removed or live one.

import { MemoryFileSystem } from 'nori-io/memory';
import type { Rng } from 'nori-testkit';
import { dataGroups, hasStarted, metaState, placementProblem, plannedNodes } from '../../cluster/replicas.js';
import { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import { atLeast, type Fault, type Feature } from '../feature.js';

/** A replacement must complete within this time, despite concurrent faults. */
const REPLACEMENT_MS = 120_000;
/** How long a fault waits for a cluster that can afford to lose a disk. */
const SETTLING_MS = 8000;

type Step = (sim: Simulation, rng: Rng, node: SimulatedNode) => Promise<void>;

/** The number that the meta group gave to the current member with this ID. */
const numberOf = (sim: Simulation, { nodeId }: SimulatedNode): number => metaState(sim)?.nodes.get(nodeId)?.number ?? 0;

const pickSpareNode = async (sim: Simulation, rng: Rng): Promise<SimulatedNode | undefined> => {
  const { copies } = sim.selfRepair!;
  for (let waitedMs = 0; waitedMs < SETTLING_MS; waitedMs += 250) {
    const spare = sim.loneNodes.filter((node) =>
      copies.canSpare(
        node,
        dataGroups(sim).filter((group) => plannedNodes(sim, group).includes(node)),
      ),
    );
    if (spare.length > 0 && placementProblem(sim) === undefined) return rng.pick(spare);
    await sim.pause(250);
  }
  return undefined;
};

/** Runs `step` on a node whose disk no group needs, and waits until every planned replica votes again. */
const withSpareNode =
  (step: Step): Fault =>
  async (sim, rng) => {
    const node = await pickSpareNode(sim, rng);
    if (node === undefined) return;
    const { wiped } = sim.selfRepair!.copies;
    wiped.add(node);
    await step(sim, rng, node);
    await sim.eventually(REPLACEMENT_MS, () => placementProblem(sim));
    wiped.delete(node);
  };

const concurrent =
  (step: Step): Fault =>
  (sim, rng) =>
    sim.exclusively(() => withSpareNode(step)(sim, rng));

/** Starts a node on an empty disk, without waiting for it. @returns its former disk */
const wipe = async (sim: Simulation, rng: Rng, node: SimulatedNode): Promise<MemoryFileSystem> => {
  const { copies } = sim.selfRepair!;
  sim.log(`${node.nodeId} loses its disk`);
  if (copies.corrupt.some((copy) => copy.node !== node)) sim.count('wiped while corrupt');
  if (!dataGroups(sim).every((group) => hasStarted(sim, group))) sim.count('group never started');
  node.kill(rng.chance(0.5));
  const former = node.swapDisk(new MemoryFileSystem());
  copies.remove((copy) => copy.node === node);
  // Its settings are unchanged, as those of a pod are, unless they name nodes that have been removed.
  node.isFounder &&= sim.shared.founders.every((id) => id === node.nodeId || sim.shared.nodeIds.includes(id));
  await sim.pause(rng.chance(0.5) ? rng.range(0, 100) : rng.range(100, 6000));
  sim.log(`${node.nodeId} starts empty`);
  void sim.restart(node);
  return former;
};

/** Resolves within a few milliseconds of the moment at which the meta group admits a successor. */
const admission = async (sim: Simulation, node: SimulatedNode, formerNumber: number): Promise<void> => {
  for (let waitedMs = 0; numberOf(sim, node) <= formerNumber; waitedMs += 5) {
    if (waitedMs > REPLACEMENT_MS) throw new Error(`The empty ${node.nodeId} was not admitted as a new member`);
    await sim.pause(5);
  }
  sim.log(`${node.nodeId} is admitted as member ${numberOf(sim, node)}`);
  sim.count('node replaced');
};

const wiped: Step = async (sim, rng, node) => {
  const formerNumber = numberOf(sim, node);
  await wipe(sim, rng, node);
  const admitted = admission(sim, node, formerNumber);
  for (let crashes = rng.int(3); crashes > 0; crashes--) {
    await Promise.race([admitted, sim.pause(rng.range(0, 8000))]);
    await sim.pause(rng.range(0, rng.pick([10, 1000])));
    sim.log(`${node.nodeId} is killed while it joins`);
    sim.count('killed while joining');
    node.kill(rng.chance(0.5));
    void sim.restart(node);
  }
  await admitted;
};

/** The successor loses its disk too, while its replicas are being added. */
const wipedTwice: Step = async (sim, rng, node) => {
  for (let wipes = 0; wipes < 2; wipes++) {
    const formerNumber = numberOf(sim, node);
    await wipe(sim, rng, node);
    await admission(sim, node, formerNumber);
    await sim.pause(rng.range(0, rng.pick([50, 2000])));
  }
  sim.count('wiped twice');
};

/** Takes a node other than `node` away for a few seconds: down, paused, or behind slow links. */
const takeOtherAway = async (sim: Simulation, rng: Rng, node: SimulatedNode): Promise<void> => {
  const other = rng.pick(sim.nodes.filter((each) => each !== node));
  const [way, forMs] = [rng.pick(['down', 'paused', 'behind'] as const), rng.range(2000, 12_000)];
  sim.log(`${other.nodeId} is ${way} for ${forMs} ms`);
  sim.count('other node away');
  if (way === 'down') other.kill(rng.chance(0.5));
  else if (way === 'paused') other.stop();
  else for (const { nodeId } of sim.nodes) sim.wires.hold(nodeId, other.nodeId, forMs);
  await sim.pause(forMs);
  other.resume();
  await sim.restart(other);
};

const wipedWhileOtherIsAway: Step = async (sim, rng, node) => {
  const away = sim.pause(rng.range(0, 3000)).then(() => takeOtherAway(sim, rng.fork(), node));
  await Promise.all([wiped(sim, rng, node), away]);
};

/** Runs a process that claims a member's ID, until it exits or for `forMs`. @returns whether it exited */
const runIntruder = async (sim: Simulation, intruder: SimulatedNode, forMs: number): Promise<boolean> => {
  const { intruders } = sim.selfRepair!;
  intruders.add(intruder);
  void intruder.start();
  for (let waitedMs = 0; waitedMs < forMs && intruder.failure === undefined; waitedMs += 50) await sim.pause(50);
  const { failure } = intruder;
  sim.log(`the second ${intruder.nodeId} ${failure === undefined ? 'is killed' : `exits: ${failure.message}`}`);
  intruder.kill(false);
  intruders.delete(intruder);
  return failure !== undefined;
};

const onOtherHost = (sim: Simulation, rng: Rng, node: SimulatedNode, disk?: MemoryFileSystem): SimulatedNode => {
  const { nodeId, isFounder } = node;
  return Object.assign(new SimulatedNode(nodeId, sim.shared, rng.fork(), disk), {
    host: `${nodeId}b`,
    isFounder,
    zone: node.zone,
  });
};

const checkNotDisplaced = (sim: Simulation, node: SimulatedNode, number: number): void => {
  if (numberOf(sim, node) > number) throw new Error(`${node.nodeId} was displaced by another process with its ID`);
};

/** The lost disk is found again, and is started beside its successor or in its place. */
const oldDiskReturns: Step = async (sim, rng, node) => {
  const formerNumber = numberOf(sim, node);
  const away = rng.chance(0.3) ? takeOtherAway(sim, rng.fork(), node) : undefined;
  const former = await wipe(sim, rng, node);
  await admission(sim, node, formerNumber);
  const number = numberOf(sim, node);
  await sim.pause(rng.range(0, 3000));
  const current = rng.chance(0.5) ? node.swapDisk(former) : undefined;
  sim.log(`the former disk of ${node.nodeId} starts ${current === undefined ? 'beside' : 'instead of'} the new one`);
  const intruder = current === undefined ? onOtherHost(sim, rng, node, former) : node;
  if (await runIntruder(sim, intruder, rng.range(2000, 8000))) sim.count('old disk refused');
  if (current !== undefined) node.swapDisk(current);
  await Promise.all([sim.restart(node), away]);
  checkNotDisplaced(sim, node, number);
};

/** A cluster shrinks and grows again, as a StatefulSet does. */
const removedIdReused: Step = async (sim, rng, node) => {
  const formerNumber = numberOf(sim, node);
  if (sim.hosts.length <= metaState(sim)!.settings!.replicationFactor) await sim.join();
  await sim.decommission(node);
  sim.nodes = [...sim.nodes, node];
  await wipe(sim, rng, node);
  await admission(sim, node, formerNumber);
  sim.count('removed ID reused');
};

/** Members that have no connection to a node admit its twin's, so the twin can apply for its place. */
const disconnectPartly = async (sim: Simulation, rng: Rng, node: SimulatedNode, forMs: number): Promise<void> => {
  const { nodeId } = node;
  if (rng.chance(0.5)) {
    await sim.pause(rng.range(0, 4000));
    sim.log(`${nodeId} restarts`);
    node.kill(false);
    await sim.pause(rng.range(500, 3000));
    return sim.restart(node);
  }
  const other = rng.pick(sim.nodes.filter((each) => each !== node)).nodeId;
  sim.log(`${nodeId} and ${other} cannot reach each other for ${forMs} ms`);
  sim.wires.hold(nodeId, other, forMs);
  sim.wires.hold(other, nodeId, forMs);
  sim.disconnect(nodeId, other);
};

/** An empty node starts on another host under the ID of one that runs. */
const emptyTwin: Step = async (sim, rng, node) => {
  const number = numberOf(sim, node);
  sim.log(`an empty twin of ${node.nodeId} starts`);
  const forMs = rng.range(12_000, 20_000);
  await Promise.all([runIntruder(sim, onOtherHost(sim, rng, node), forMs), disconnectPartly(sim, rng, node, forMs)]);
  checkNotDisplaced(sim, node, number);
  sim.count('empty twin ignored');
};

/** Runs an empty node without its key until it exits, sometimes while a member is away. It must never be admitted. */
const expectRefusedWithoutKey = async (sim: Simulation, rng: Rng, node: SimulatedNode): Promise<void> => {
  const { intruders } = sim.selfRepair!;
  const number = numberOf(sim, node);
  const away = rng.chance(0.4) ? takeOtherAway(sim, rng.fork(), node) : undefined;
  sim.log(`${node.nodeId} starts empty and without a key`);
  intruders.add(node);
  node.forgetsKey = true;
  void node.start();
  for (let waitedMs = 0; node.failure?.code !== 'KEY_REQUIRED'; waitedMs += 50) {
    if (numberOf(sim, node) > number) throw new Error(`${node.nodeId} was admitted without a key`);
    if (waitedMs > REPLACEMENT_MS) throw new Error(`${node.nodeId} was not refused: ${node.failure?.message}`);
    await sim.pause(50);
  }
  sim.count('keyless node refused');
  node.kill(false);
  node.forgetsKey = false;
  intruders.delete(node);
  await away;
};

const wipedWithoutKey: Step = async (sim, rng, node) => {
  const formerNumber = numberOf(sim, node);
  node.swapDisk(new MemoryFileSystem());
  await expectRefusedWithoutKey(sim, rng, node);
  await wipe(sim, rng, node);
  await admission(sim, node, formerNumber);
};

const joinedWithoutKey = (sim: Simulation, rng: Rng): Promise<void> =>
  expectRefusedWithoutKey(sim, rng, new SimulatedNode('keyless', sim.shared, rng.fork()));

export const KEYLESS_FAULTS = { wipedWithoutKey: withSpareNode(wipedWithoutKey), joinedWithoutKey };

export const wipedDisks: Feature = {
  kind: 'fault',
  needs: ['repairChecks'],
  hosts: atLeast(3),
  faults: [
    {
      wiped: concurrent(wiped),
      wipedTwice: concurrent(wipedTwice),
      wipedWhileOtherIsAway: concurrent(wipedWhileOtherIsAway),
      oldDiskReturns: concurrent(oldDiskReturns),
      removedIdReused: concurrent(removedIdReused),
    },
  ],
  // Another fault could make the node look lost, and its twin would then rightly take its place.
  isolatedFaults: { emptyTwin: withSpareNode(emptyTwin) },
  events: {
    rare: [
      ...['node replaced', 'wiped twice', 'killed while joining', 'other node away', 'group never started'],
      ...['old disk refused', 'removed ID reused', 'empty twin ignored', 'wiped while corrupt'],
    ],
  },
};
