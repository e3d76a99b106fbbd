// Clocks that are wrong by hours or years on a minority of the nodes, and what must hold despite them.
import type { Rng } from 'nori-testkit';
import type { SimulatedNode } from '../cluster/simulated-node.js';
import type { Simulation } from '../runner/simulation.js';

const DAY_MS = 24 * 3_600_000;
const LONG_LIVED_KEYS = 16;
/** Nodes need this long to forget a clock that has been corrected. Only then may another one go wrong. */
const SETTLE_MS = 3_000;
/** A node with a wrong clock has given up its leaderships, and is reported, within this time. */
const DETECTION_MS = 30_000;

const offsetOf = (rng: Rng): number =>
  rng.pick([-1, 1, 1]) * Math.round(rng.pick([20_000, 3_600_000, 60 * DAY_MS, 365 * DAY_MS]) * (1 + rng.next()));

/** Sets the clocks of a minority wrong, sometimes all by the same amount. */
export const setMinorityWrong = (sim: Simulation, rng: Rng): SimulatedNode[] => {
  const nodes = rng.shuffle(sim.nodes).slice(0, rng.range(1, (sim.nodes.length - 1) >> 1));
  const sharedMs = rng.chance(0.5) ? offsetOf(rng) : undefined;
  for (const node of nodes) {
    const offsetMs = sharedMs ?? offsetOf(rng);
    sim.log(`the wall clock of ${node.nodeId} is wrong by ${offsetMs} ms`);
    node.setWrongClock(offsetMs);
  }
  return nodes;
};

/** The fault: corrects the clocks that are wrong, then makes others jump, or makes their nodes boot with them. */
export const clockWrong = async (sim: Simulation, rng: Rng): Promise<void> => {
  const wrong = sim.nodes.filter((node) => node.hasWrongClock);
  for (const node of wrong) {
    sim.log(`the wall clock of ${node.nodeId} is corrected`);
    node.setWrongClock(0);
  }
  if (wrong.length > 0) await sim.pause(SETTLE_MS);
  const nodes = setMinorityWrong(sim, rng);
  if (rng.chance(0.4)) {
    sim.log(`${nodes.map(({ nodeId }) => nodeId).join(' and ')} boot with a wrong clock`);
    for (const node of nodes) node.kill(rng.chance(0.5));
    await sim.pause(rng.range(0, 500));
    for (const node of nodes) void sim.restart(node);
  }
  await sim.pause(rng.range(200, 3000));
};

/** The fault: after a full stop a quorum returns that includes the wrong clocks, so no time has a majority in it. */
export const bootedWithoutAgreement = async (sim: Simulation, rng: Rng): Promise<void> => {
  if (!sim.nodes.some((node) => node.hasWrongClock)) setMinorityWrong(sim, rng);
  const wrong = sim.nodes.filter((node) => node.hasWrongClock);
  const right = rng.shuffle(sim.nodes.filter((node) => !node.hasWrongClock));
  const quorum = [...wrong, ...right].slice(0, (sim.nodes.length >> 1) + 1);
  sim.log('all nodes are killed');
  for (const node of sim.nodes) node.kill(false);
  await sim.pause(rng.range(3000, 8000));
  sim.log(`only ${quorum.map(({ nodeId }) => nodeId).join(', ')} return`);
  for (const node of quorum) void sim.restart(node);
  await sim.pause(3000);
  for (let i = 0; i < 6; i++) {
    sim.background(sim.newCaller('forwarded').awaitExpiry(`{after boot ${rng.uint32()}}`, 10_000));
  }
  await sim.pause(rng.range(2000, 5000));
  await Promise.all(sim.nodes.map((node) => sim.restart(node)));
};

/** Writes keys with 30 days to live. The result checks that they are all still there. */
export const writeLongLivedKeys = async (sim: Simulation): Promise<() => Promise<void>> => {
  const caller = sim.newCaller('forwarded');
  const keys = Array.from({ length: LONG_LIVED_KEYS }, (_, i) => `long-lived ${i}`);
  for (const key of keys) await caller.sendUntilDone({ kind: 'put', key, value: '', ttlMs: 30 * DAY_MS });
  return async () => {
    for (const key of keys) {
      const { kind } = await caller.sendUntilDone({ kind: 'get', key, consistency: 'linearizable' });
      if (kind !== 'value') throw new Error(`${key} expired 30 days early`);
      for (const node of sim.nodes) {
        if ((await node.holds(key)) === 'nothing') throw new Error(`${key} expired 30 days early at ${node.nodeId}`);
      }
    }
  };
};

const leads = (node: SimulatedNode): boolean => {
  const { stores, shardLeaders, shardTerms } = node.service!.cluster();
  return shardLeaders.some((at, shard) => shardTerms[shard]! > 0 && stores[at - 1]?.nodeId === node.nodeId);
};

/** In a healed cluster, a node whose clock is still wrong reports that, leads no group, and wins no election. */
export const checkWrongClocksAreIsolated = async (sim: Simulation): Promise<void> => {
  const wrong = sim.nodes.filter((node) => node.hasWrongClock);
  if (wrong.length === 0) return;
  for (const node of wrong) {
    await sim.eventually(DETECTION_MS, () => {
      if (leads(node)) return `${node.nodeId} still leads with a wrong clock`;
      const isReported = node.service!.status().problems.some(({ code }) => code === 'CLOCKS_APART');
      return isReported ? undefined : `${node.nodeId} does not report its wrong clock`;
    });
  }
  // With five nodes, a group that lost its only replica with a right clock would have to elect a wrong one.
  if (wrong.length > 1) return;
  const victim = sim.rng.pick(sim.nodes.filter((node) => !node.hasWrongClock));
  await sim.pause(SETTLE_MS);
  sim.log(`${victim.nodeId} is killed`);
  victim.kill(false);
  for (let waitedMs = 0; waitedMs < 3000; waitedMs += 50) {
    await sim.pause(50);
    if (leads(wrong[0]!)) throw new Error(`${wrong[0]!.nodeId} was elected with a wrong clock`);
  }
};
