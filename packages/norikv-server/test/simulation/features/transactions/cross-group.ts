// The faults and final checks of transactions that span Raft groups.

import type { Rng } from 'nori-testkit';
import type { GroupId } from '../../../../src/domain/cluster/groups.js';
import { dataGroups, leaderOf } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { COUNTERS, SPREAD, STOCKS } from './txn-invariants.js';

/** After healing, the last transaction has ended everywhere within this time. */
const SETTLE_MS = 60_000;
const STEP_WAIT_MS = 1_000;
const DELAYS = 8;
const CONTENDERS = 12;
const ROUNDS_MAX = 5;
const ORDERERS = 6;
const ORDERS_EACH = 4;

/** Right after a step of the protocol is applied, the leader of that group or of the home crashes or is cut off. */
const stepInterrupted = async (sim: Simulation, rng: Rng): Promise<void> => {
  const kind = rng.pick(['prepare', 'decide', 'resolve', 'forget'] as const);
  const groups = await Promise.race([sim.transactions!.nextStep(kind), sim.pause(STEP_WAIT_MS)]);
  const node = groups && leaderOf(sim, rng.pick(groups));
  if (!node) return;
  const forMs = rng.range(300, 4000);
  sim.count(`interrupted after a ${kind}`);
  if (rng.chance(0.5)) {
    sim.log(`${node.nodeId} crashes after a ${kind}`);
    node.kill(rng.chance(0.5));
    await sim.pause(forMs);
    return sim.restart(node);
  }
  sim.log(`${node.nodeId} is partitioned after a ${kind}, for ${forMs} ms`);
  const [isOutbound, isInbound] = rng.pick([
    [true, true],
    [true, false],
    [false, true],
  ]);
  for (const { nodeId } of sim.nodes.filter((other) => other !== node)) {
    if (isOutbound) sim.wires.hold(node.nodeId, nodeId, forMs);
    if (isInbound) sim.wires.hold(nodeId, node.nodeId, forMs);
  }
};

/** Decisions wait in a node's proposal queue, as behind a stalled storage, while it loses and regains its groups. */
const decisionsDelayed = async (sim: Simulation, rng: Rng): Promise<void> => {
  const node = rng.pick(sim.nodes);
  const opened = node.parts?.opened;
  if (opened === undefined) return;
  const led = dataGroups(sim).filter((group) => opened.store.leads(group));
  const transfer = (from: SimulatedNode | undefined, group: GroupId, to: SimulatedNode): void => {
    const replicaId = to.parts?.opened.log.control(group)?.group.replicaId;
    const replica = from?.parts?.opened.log.control(group)?.group;
    if (replicaId !== undefined && replica?.role === 'leader') replica.transferLeader(replicaId);
  };
  sim.log(`${node.nodeId} holds its proposals, and loses and regains its leaderships`);
  const resume = opened.store.writes.pause();
  const { invariants } = sim.transactions!;
  for (const accounts of SPREAD.banks) {
    sim.background(invariants.transfer(sim.newCaller('forwarded'), rng.fork(), rng.shuffle(accounts).slice(0, 2)));
  }
  for (const key of COUNTERS) sim.background(invariants.increment(sim.newCaller('forwarded'), rng.fork(), key));
  await sim.pause(rng.range(50, 200));
  for (const group of led) transfer(node, group, rng.pick(sim.nodes.filter((other) => other !== node)));
  await sim.pause(rng.range(200, 600));
  for (const group of led) transfer(leaderOf(sim, group), group, node);
  await sim.pause(rng.range(100, 300));
  if (node.parts?.opened === opened) resume();
};

/** Right after a prepare or a decision, all nodes hold their proposals, so that keys stay locked while reads go on. */
const stepsDelayed = async (sim: Simulation, rng: Rng): Promise<void> => {
  for (let left = DELAYS; left > 0; left--) {
    const kind = rng.pick(['prepare', 'decide', 'decide'] as const);
    await Promise.race([sim.transactions!.nextStep(kind), sim.pause(STEP_WAIT_MS)]);
    const forMs = rng.range(20, 300);
    sim.log(`all nodes hold their proposals after a ${kind}, for ${forMs} ms`);
    const paused = sim.nodes.map((node) => ({
      node,
      parts: node.parts,
      resume: node.parts?.opened.store.writes.pause(),
    }));
    await sim.pause(forMs);
    for (const { node, parts, resume } of paused) if (node.parts === parts) resume?.();
  }
};

/** A counter is busy on one node and not on the others, so that retries change their home. Meanwhile a leader fails. */
const counterContended = async (sim: Simulation, rng: Rng): Promise<void> => {
  const [key, node] = [rng.pick(STOCKS), rng.pick(sim.nodes)];
  sim.log(`${node.nodeId} gets a burst of transactions that increment ${key}`);
  const keepOrdering = async (own: Rng): Promise<void> => {
    const caller = sim.newCaller('forwarded');
    for (let left = ORDERS_EACH; left > 0; left--) {
      caller.prefer(key, node.nodeId);
      await sim.transactions!.invariants.order(caller, own, key);
    }
  };
  for (let left = ORDERERS; left > 0; left--) sim.background(keepOrdering(rng.fork()));
  await sim.pause(rng.range(5, 100));
  if (rng.chance(0.5)) await stepInterrupted(sim, rng);
};

/** For a healed cluster. @throws Error unless all of many transfers on the same accounts get their result */
export const checkContention = async (sim: Simulation, rng: Rng): Promise<void> => {
  const transfer = async (): Promise<boolean> => {
    const { kind } = await sim.transactions!.invariants.transfer(
      sim.newCaller('forwarded'),
      rng.fork(),
      SPREAD.banks[0]!,
    );
    return kind === 'committed' || kind === 'rejected';
  };
  // Leaders may still be moving, which can fail a call.
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const ended = await Promise.all(Array.from({ length: CONTENDERS }, transfer));
    if (!ended.includes(false)) return sim.count('contention checked');
    await sim.pause(2000);
  }
  throw new Error('Transfers on the same accounts keep failing after healing');
};

/** For a healed cluster without callers. @throws Error if any replica keeps a lock, a commit record or a waiter */
export const checkSettled = (sim: Simulation): Promise<void> =>
  sim.eventually(SETTLE_MS, () => {
    for (const { nodeId, parts } of sim.nodes) {
      if (parts === undefined) continue;
      const { store } = parts.opened;
      if (store.waits.size > 0) return `${store.waits.size} requests wait for keys on ${nodeId} after healing`;
      for (const group of store.activeGroups()) {
        const { parts: prepared, records } = store.tableOf(group)!;
        if (prepared.size + records.size === 0) continue;
        return `Group ${group} has ${prepared.size} parts and ${records.size} records on ${nodeId} after healing`;
      }
    }
    return undefined;
  });

/** The keys of each bank, roster and history are in several shards. */
export const crossGroup: Feature = {
  kind: 'workload',
  weight: 2,
  needs: ['transactions'],
  faults: [{ stepInterrupted, decisionsDelayed, stepsDelayed, counterContended }],
  events: {
    common: ['contention checked'],
    rare: [
      ...['part committed', 'part aborted', 'request met a lock', 'expired while locked', 'lock shared'],
      ...['scan in a history', 'part prepared again', 'decision void', 'home below a participant'],
      ...['prepare', 'decide', 'resolve', 'forget'].map((kind) => `interrupted after a ${kind}`),
    ],
  },
};
