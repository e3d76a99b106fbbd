// Lasting faults of one link or one disk, and the progress that the cluster must make while they last. Each needs a
// cluster without another fault that takes a node or a link away.

import type { Rng } from 'nori-testkit';
import { META_GROUP } from '../../../../src/domain/cluster/groups.js';
import { dataGroups, hostOf, keyIn, placementProblem } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';

/** Longer than the longest time that an impairment outlasts its fault. */
const RECOVERY_MS = 120_000;
/** By then the loss of a connection is told apart from a late start, and no earlier stall lengthens the leases. */
const CONNECTED_MS = 5000;
/** By then the leaders must have left a broken link, and a slow disk. */
const LINK_MS = 6000;
const DISK_MS = 30_000;
/** Covers several of the attempts that a balancer would make to return the leaders. */
const OBSERVED_MS = 6000;
/** Less than any timeout, and than a slow sync. */
const PROMPT_MS = 250;

/** What a leading host can lose, and the time after which the other hosts must have committed in every group. */
const STALLS_MS = { 'large packets': 4000, bulk: 4000, control: 6000, responses: 1500 } as const;

const NOTHING = new Uint8Array(0);
const LARGE = new Uint8Array(2000);
const isImpaired = (node: SimulatedNode): boolean => node.parts!.cluster.fitness!.impairments.length > 0;

const leaderAmong = (sim: Simulation, nodes: readonly SimulatedNode[]): string | undefined => {
  const groups = [META_GROUP, ...dataGroups(sim)];
  const leader = nodes.find(({ parts }) => groups.some((group) => parts!.opened.log.mayLead(group)));
  return leader && `${leader.nodeId} still leads`;
};

const expectOnlyImpaired = (sim: Simulation, faulty: readonly SimulatedNode[]): void => {
  const other = sim.nodes.find((node) => node.parts !== undefined && !faulty.includes(node) && isImpaired(node));
  if (other !== undefined) throw new Error(`${other.nodeId} is impaired without a fault of its own`);
};

export const recovered = (sim: Simulation): Promise<void> =>
  sim.eventually(
    RECOVERY_MS,
    () => placementProblem(sim) ?? (sim.nodes.some(isImpaired) ? 'A node stays impaired' : undefined),
  );

/** One write to each group, in a transaction or each by itself. */
export const writeAll = (
  sim: Simulation,
  node: SimulatedNode,
  isAtomic: boolean,
  value = NOTHING,
): Promise<unknown> => {
  const puts = dataGroups(sim).map(
    (group) => ({ kind: 'put', key: Buffer.from(keyIn(sim, group, 'progress')), value, ttlMs: 0 }) as const,
  );
  const request = { identity: undefined, deadlineMs: sim.clock.monotonic() + 10_000, cancelled: false };
  const txns = (isAtomic ? [puts] : puts.map((put) => [put])).map((writes) => ({ checks: [], reads: [], writes }));
  return Promise.all(txns.map((txn) => node.forwarder!.txn({ ...request, txn })));
};

const scanAll = (sim: Simulation, node: SimulatedNode): Promise<unknown> =>
  node.forwarder!.scan({
    ...{
      prefix: Buffer.from('{progress'),
      start: undefined,
      startExclusive: false,
      end: undefined,
      endInclusive: false,
    },
    ...{ reverse: false, limit: 0, token: NOTHING, maxStalenessMs: 0, signal: undefined },
    consistency: 'linearizable',
    deadlineMs: sim.clock.monotonic() + 10_000,
  });

const expectPrompt = async (sim: Simulation, what: string, work: Promise<unknown>): Promise<void> => {
  const outcome = work.then(
    () => undefined,
    (error: Error) => error.message,
  );
  const problem = await Promise.race([outcome, sim.pause(PROMPT_MS).then(() => 'no prompt response')]);
  if (problem !== undefined) throw new Error(`${what} failed while the fault lasts: ${problem}`);
};

/** @throws Error unless all nodes serve promptly and at the first attempt, and the faulty ones lead nothing */
const expectProgress = async (sim: Simulation, faulty: readonly SimulatedNode[]): Promise<void> => {
  const untilMs = sim.clock.monotonic() + OBSERVED_MS;
  for (let turn = 0; sim.clock.monotonic() < untilMs; turn++) {
    const node = sim.nodes[turn % sim.nodes.length]!;
    await expectPrompt(sim, `A write through ${node.nodeId}`, writeAll(sim, node, false));
    await expectPrompt(sim, `A transaction through ${node.nodeId}`, writeAll(sim, node, true));
    await expectPrompt(sim, `A scan through ${node.nodeId}`, scanAll(sim, node));
    const problem = leaderAmong(sim, faulty);
    if (problem !== undefined) throw new Error(problem);
    await sim.pause(300);
  }
  expectOnlyImpaired(sim, faulty);
};

const prepare = async (sim: Simulation): Promise<void> => {
  await recovered(sim);
  await writeAll(sim, sim.nodes[0]!, true);
  await sim.pause(CONNECTED_MS);
};

const linkLost = async (sim: Simulation, rng: Rng): Promise<void> => {
  await prepare(sim);
  const [senders, receivers] = rng.shuffle(sim.hosts).map((host) => sim.workersOn(host));
  const how = rng.pick(['refused', 'dropped', 'held'] as const);
  const links = senders!.flatMap((from) => receivers!.map((to) => [from.nodeId, to.nodeId] as const));
  if (rng.chance(0.25)) links.push(...links.map(([from, to]) => [to, from] as const));
  for (const [from, to] of links) {
    sim.log(`traffic from ${from} to ${to} is ${how}`);
    if (how === 'held') sim.wires.hold(from, to, RECOVERY_MS);
    else sim.shared.net.block(from, to, how);
  }
  // A silent link is noticed once it is used.
  for (const node of sim.nodes)
    for (const call of [writeAll(sim, node, false), scanAll(sim, node)]) call.catch(() => {});
  await sim.pause(LINK_MS);
  await expectProgress(sim, [...senders!, ...receivers!]);
  sim.count(`progress with traffic ${how}`);
  sim.shared.net.unblock();
  for (const [from, to] of links) {
    sim.disconnect(from, to);
    sim.wires.lift(from, to);
  }
  await recovered(sim);
};

const diskSlowed = async (sim: Simulation, rng: Rng): Promise<void> => {
  await prepare(sim);
  const slow = sim.workersOn(rng.pick(sim.hosts));
  const syncMs = rng.range(300, 600);
  sim.log(`each sync of ${slow[0]!.nodeId} takes ${syncMs} ms`);
  for (const node of slow) node.delaySyncs(syncMs);
  for (const untilMs = sim.clock.monotonic() + DISK_MS; !slow.every(isImpaired) && sim.clock.monotonic() < untilMs;) {
    writeAll(sim, sim.nodes[0]!, false).catch(() => {});
    await sim.pause(500);
  }
  await sim.pause(LINK_MS);
  await expectProgress(sim, slow);
  sim.count('progress with a slow disk');
  for (const node of slow) node.delaySyncs(0);
  await recovered(sim);
};

/** A host is closed to all others, and then opens to one of them seconds before the rest. That impairs no other. */
const hostClosed = async (sim: Simulation, rng: Rng): Promise<void> => {
  await prepare(sim);
  const [host, ...others] = rng.shuffle(sim.hosts);
  const closed = sim.workersOn(host!);
  for (const hosts of [others, others.slice(1)]) {
    sim.log(`${host} is closed to ${hosts}`);
    for (const from of hosts.flatMap((other) => sim.workersOn(other))) {
      for (const to of closed) sim.shared.net.block(from.nodeId, to.nodeId, 'refused');
    }
    await sim.pause(5000);
    expectOnlyImpaired(sim, closed);
    sim.shared.net.unblock();
  }
  sim.count('host closed');
};

/** A leading host loses a part of its traffic. The others must take over within a bound, and keep the leaderships. */
const leaderStalled = async (sim: Simulation, rng: Rng): Promise<void> => {
  await prepare(sim);
  const group = rng.pick(dataGroups(sim));
  const leader = sim.nodes.find(({ parts }) => parts!.opened.log.mayLead(group)) ?? sim.nodes[0]!;
  const faulty = sim.workersOn(hostOf(leader.nodeId));
  const healthy = sim.nodes.filter((node) => !faulty.includes(node));
  const lost = rng.pick(Object.keys(STALLS_MS) as (keyof typeof STALLS_MS)[]);
  sim.log(`${hostOf(leader.nodeId)} loses ${lost}`);
  for (const { nodeId } of faulty) {
    for (const other of healthy) {
      if (lost === 'responses') sim.shared.net.block(other.nodeId, nodeId, 'dropped');
      else sim.shared.net.lose(nodeId, other.nodeId, lost);
    }
  }
  const startMs = sim.clock.monotonic();
  await writeAll(sim, rng.pick(healthy), false, LARGE);
  const gapMs = Math.round(sim.clock.monotonic() - startMs);
  if (gapMs > STALLS_MS[lost]) throw new Error(`The healthy majority took ${gapMs} ms to commit`);
  await sim.pause(2000);
  // Beyond the time after which a blocked connection is replaced.
  for (let turn = 0; turn < 10; turn++) {
    const node = healthy[turn % healthy.length]!;
    await expectPrompt(sim, `A write through ${node.nodeId}`, writeAll(sim, node, false, LARGE));
    await sim.pause(1000);
  }
  const problem = leaderAmong(sim, faulty);
  if (problem !== undefined) throw new Error(problem);
  sim.count(`progress without ${lost}`);
  sim.count('stalled leader replaced');
  sim.shared.net.unblock();
  await recovered(sim);
};

export const impairedNodes: Feature = {
  kind: 'fault',
  hosts: [3, 7],
  groups: [1, 24],
  isolatedFaults: { linkLost, diskSlowed, hostClosed, leaderStalled },
  events: {
    rare: [
      ...['refused', 'dropped', 'held'].map((how) => `progress with traffic ${how}`),
      ...Object.keys(STALLS_MS).map((lost) => `progress without ${lost}`),
      ...['progress with a slow disk', 'host closed'],
    ],
  },
};
