// Clocks that jump, or are wrong by hours or years on a minority of the hosts, and what must hold despite them.

import type { Rng } from 'nori-testkit';
import { dataGroups, plannedNodes } from '../cluster/replicas.js';
import type { SimulatedNode } from '../cluster/simulated-node.js';
import { someFaults } from '../faults/faults.js';
import type { Simulation } from '../runner/simulation.js';
import { atLeast, type Fault, type Feature } from './feature.js';

const DAY_MS = 24 * 3_600_000;
const LONG_LIVED_KEYS = 16;
/** Nodes need this long to forget a clock that has been corrected. Only then may another one go wrong. */
const SETTLE_MS = 3_000;
/** A node with a wrong clock has given up its leaderships, and is reported, within this time. */
const DETECTION_MS = 30_000;

const offsetOf = (rng: Rng): number =>
  rng.pick([-1, 1, 1]) * Math.round(rng.pick([20_000, 3_600_000, 60 * DAY_MS, 365 * DAY_MS]) * (1 + rng.next()));

const withWrongClocks = (sim: Simulation): SimulatedNode[] =>
  sim.nodes.filter(({ wrongClockMs }) => wrongClockMs !== 0);

/** Sets the clocks of a minority of the hosts wrong, sometimes all by the same amount. */
export const setMinorityWrong = (sim: Simulation, rng: Rng): SimulatedNode[] => {
  const sharedMs = rng.chance(0.5) ? offsetOf(rng) : undefined;
  for (const host of rng.shuffle(sim.hosts).slice(0, rng.range(1, (sim.hosts.length - 1) >> 1))) {
    const offsetMs = sharedMs ?? offsetOf(rng);
    sim.log(`the wall clock of ${host} is wrong by ${offsetMs} ms`);
    for (const node of sim.workersOn(host)) node.setWrongClock(offsetMs);
  }
  return withWrongClocks(sim);
};

export const correctWrongClocks = async (sim: Simulation): Promise<void> => {
  const wrong = withWrongClocks(sim);
  for (const node of wrong) {
    sim.log(`the wall clock of ${node.nodeId} is corrected`);
    node.setWrongClock(0);
  }
  if (wrong.length > 0) await sim.pause(SETTLE_MS);
};

/** Corrects the clocks that are wrong, then makes others jump, or makes their nodes boot with them. */
const clockWrong: Fault = (sim, rng) =>
  sim.exclusively(async () => {
    await correctWrongClocks(sim);
    const nodes = setMinorityWrong(sim, rng);
    if (rng.chance(0.4)) {
      sim.log(`${nodes.map(({ nodeId }) => nodeId).join(' and ')} boot with a wrong clock`);
      for (const node of nodes) node.kill(rng.chance(0.5));
      await sim.pause(rng.range(0, 500));
      for (const node of nodes) void sim.restart(node);
    }
    await sim.pause(rng.range(200, 3000));
  });

/** After a full stop, a quorum returns that includes the wrong clocks, so no time has a majority in it. */
const bootedWithoutAgreement: Fault = (sim, rng) =>
  sim.exclusively(async () => {
    if (withWrongClocks(sim).length === 0) setMinorityWrong(sim, rng);
    const right = rng.shuffle(sim.mainWorkers.filter(({ wrongClockMs }) => wrongClockMs === 0));
    const late = right.slice(0, (sim.hosts.length - 1) >> 1).flatMap(({ nodeId }) => sim.workersOn(nodeId));
    const quorum = sim.nodes.filter((node) => !late.includes(node));
    sim.log('all nodes are killed');
    await sim.whileDown(late, async () => {
      for (const node of quorum) node.kill(false);
      await sim.pause(rng.range(3000, 8000));
      sim.log(`only ${quorum.map(({ nodeId }) => nodeId).join(', ')} return`);
      for (const node of quorum) void sim.restart(node);
      await sim.pause(3000);
      for (let i = 0; i < 6; i++) {
        sim.background(sim.newCaller('forwarded').awaitExpiry(`{after boot ${rng.uint32()}}`, 10_000));
      }
      await sim.pause(rng.range(2000, 5000));
    });
  });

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

/** Whether the node leads a group that has a replica with a right clock. */
const leads = (sim: Simulation, node: SimulatedNode): boolean =>
  dataGroups(sim).some(
    (group) =>
      node.parts?.opened.store.leads(group) && plannedNodes(sim, group).some(({ wrongClockMs }) => wrongClockMs === 0),
  );

/** In a healed cluster, a node whose clock is still wrong reports that, leads no group, and wins no election. */
const checkWrongClocksAreIsolated = async (sim: Simulation, rng: Rng): Promise<void> => {
  const wrong = withWrongClocks(sim);
  if (wrong.length === 0) return;
  for (const node of sim.nodes) node.undoJumps();
  for (const node of wrong) {
    await sim.eventually(DETECTION_MS, () => {
      if (leads(sim, node)) return `${node.nodeId} still leads with a wrong clock`;
      const isReported = node.service!.status().problems.some(({ code }) => code === 'CLOCKS_APART');
      return isReported ? undefined : `${node.nodeId} does not report its wrong clock`;
    });
  }
  // With more wrong nodes, a group that lost its only replica with a right clock would have to elect a wrong one.
  if (wrong.length === 1) {
    const victim = rng.pick(sim.nodes.filter((node) => !wrong.includes(node)));
    await sim.pause(SETTLE_MS);
    sim.log(`${victim.nodeId} loses power`);
    await sim.whileDown([victim], async () => {
      for (let waitedMs = 0; waitedMs < 3000; waitedMs += 50) {
        await sim.pause(50);
        if (leads(sim, wrong[0])) throw new Error(`${wrong[0].nodeId} was elected with a wrong clock`);
      }
    });
  }
  await correctWrongClocks(sim);
};

/** Callers check the expiry of keys in shards whose time few other writes advance. */
export const expiryPolls: Feature = {
  kind: 'workload',
  faults: [someFaults('clockJumps', 'allClocksJump')],
  workloads: {
    expiryPolls: {
      callers: ['plain', 'forwarded', 'plain', 'plain', 'forwarded', 'plain'],
      async step(sim, caller, rng, round) {
        const key = `{quiet ${rng.int(8)}} burns ${caller.name}.${round}`;
        if (rng.chance(0.5)) await caller.checkExpiry(key, () => sim.isOver);
        else await caller.lock(key);
        await sim.pause(rng.range(0, 50));
      },
    },
  },
};

/** A minority of the clocks is wrong by up to two years, at boot or after a jump. */
export const wrongClocks: Feature = {
  kind: 'fault',
  hosts: atLeast(3),
  configure(profile) {
    profile.checksHealth = true;
  },
  faults: [{ clockWrong, bootedWithoutAgreement }],
  attach(sim, rng) {
    if (rng.chance(0.3)) setMinorityWrong(sim, rng);
    let checkKeys: () => Promise<void>;
    return {
      fill: async () => (checkKeys = await writeLongLivedKeys(sim)),
      settle: () => checkWrongClocksAreIsolated(sim, rng),
      check: () => checkKeys(),
    };
  },
};
