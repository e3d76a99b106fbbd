// The general faults, which any run may have. Each ends by itself within seconds, whatever other faults do.
import type { Rng } from 'nori-testkit';
import { DELAY_MAX_MS, HELD_MS_MAX } from 'nori-testkit';
import { shardOf } from '../clients/requesters.js';
import type { Fault } from '../features/feature.js';
import type { Simulation } from '../runner/simulation.js';

const killed =
  (power: boolean): Fault =>
  async (sim, rng) => {
    const node = rng.pick(sim.nodes);
    if (!node.isUp) return;
    sim.log(`${node.nodeId} ${power ? 'loses power' : 'is killed'}`);
    node.kill(power);
    await sim.pause(rng.range(50, 5000));
    await sim.restart(node);
  };

/** Starts writes whose callers get no response for `forMs` and keep retrying. Resolves when they have been applied. */
export const startUnansweredWrites = async (sim: Simulation, rng: Rng, forMs: number): Promise<void> => {
  const keys = Array.from({ length: 4 }, () => sim.freshKey(rng));
  for (const key of keys) {
    const caller = sim.newCaller('forwarded');
    for (const { nodeId } of sim.nodes) sim.wires.hold(nodeId, caller.name, forMs);
    sim.background(caller.put(key));
  }
  await sim.pause(200);
  for (const key of keys) sim.background(sim.newCaller('forwarded').get(key));
};

/** After the restart only the tables hold the results of writes, and callers retry those that got no response. */
const allRestarted: Fault = async (sim, rng) => {
  await startUnansweredWrites(sim, rng, rng.range(2000, 6000));
  for (const caller of sim.writers) {
    if (!rng.chance(0.5)) continue;
    for (const { nodeId } of sim.nodes) sim.wires.hold(nodeId, caller.name, rng.range(500, 4000));
  }
  await sim.pause(rng.range(0, 200));
  sim.log('all nodes start a flush and are killed');
  for (const node of sim.nodes) void node.flush();
  await sim.pause(rng.range(0, 300));
  const power = rng.chance(0.5);
  for (const node of sim.nodes) node.kill(power);
  await Promise.all(sim.nodes.map((node) => sim.restart(node)));
};

const stopped: Fault = async (sim, rng) => {
  const node = rng.pick(sim.nodes);
  sim.log(`${node.nodeId} is paused`);
  node.stop();
  // After a pause of a second or two, other nodes take over its leaderships.
  await sim.pause(rng.chance(0.3) ? rng.range(100, 1500) : rng.range(1500, 6000));
  node.resume();
};

/** Requests wait in a socket for longer than their caller's timeout. */
const requestsStalled: Fault = async (sim, rng) => {
  const caller = rng.pick(sim.writers);
  const node = rng.pick(sim.nodes);
  const forMs = rng.range(1000, rng.chance(0.2) ? HELD_MS_MAX : 12_000);
  sim.log(`the connection from ${caller.name} to ${node.nodeId} stalls for ${forMs} ms`);
  sim.wires.stall(caller.name, node.nodeId, forMs);
};

const clientReset: Fault = async (sim, rng) => {
  const caller = rng.pick(sim.writers);
  const node = rng.pick(sim.nodes);
  sim.log(`${caller.name} and ${node.nodeId} lose their connection`);
  sim.disconnect(caller.name, node.nodeId);
};

const peerLinkHeld: Fault = async (sim, rng) => {
  const [one, other] = rng.shuffle(sim.nodes);
  const forMs = rng.range(200, 10_000);
  const isBothWays = rng.chance(0.5);
  sim.log(`traffic from ${one!.nodeId} to ${other!.nodeId} is held for ${forMs} ms${isBothWays ? ', both ways' : ''}`);
  sim.wires.hold(one!.nodeId, other!.nodeId, forMs);
  if (isBothWays) sim.wires.hold(other!.nodeId, one!.nodeId, forMs);
};

/** Partitions a node from its peers, in one or both directions. Callers still reach it. */
const partitioned: Fault = async (sim, rng) => {
  const node = rng.pick(sim.nodes);
  // A proposal times out after 10 s.
  const forMs = rng.chance(0.25) ? rng.range(10_000, 14_000) : rng.range(500, 5000);
  const way = rng.pick(['outbound', 'inbound', 'both ways'] as const);
  sim.log(`${node.nodeId} is partitioned from its peers (${way}) for ${forMs} ms`);
  for (const { nodeId } of sim.nodes) {
    if (nodeId === node.nodeId) continue;
    if (way !== 'inbound') sim.wires.hold(node.nodeId, nodeId, forMs);
    if (way !== 'outbound') sim.wires.hold(nodeId, node.nodeId, forMs);
  }
  await sim.pause(forMs);
};

const peersReset: Fault = async (sim, rng) => {
  const [one, other] = rng.shuffle(sim.nodes);
  sim.log(`${one!.nodeId} and ${other!.nodeId} lose their connections`);
  sim.disconnect(one!.nodeId, other!.nodeId);
};

const clockJumps: Fault = async (sim, rng) => {
  const node = rng.pick(sim.nodes);
  const jumpMs = rng.range(-1000, 1000) * rng.pick([2, 30]);
  sim.log(`the wall clock of ${node.nodeId} jumps by ${jumpMs} ms`);
  node.jumpWallTime(jumpMs);
  if (rng.chance(0.3)) return;
  await sim.pause(rng.range(100, 4000));
  sim.log(`the wall clock of ${node.nodeId} is corrected`);
  node.jumpWallTime(-jumpMs);
};

/** The time server is wrong for a while, so no majority can mask it. */
const allClocksJump: Fault = async (sim, rng) => {
  const jumpMs = rng.pick([-1, 1]) * rng.range(3000, 20_000);
  await sim.pause(rng.range(0, 3000));
  sim.log(`all wall clocks jump by ${jumpMs} ms`);
  for (const node of sim.nodes) node.jumpWallTime(jumpMs);
  await sim.pause(rng.range(2000, 5000));
  sim.log('all wall clocks jump back');
  for (const node of sim.nodes) node.jumpWallTime(-jumpMs);
  await sim.pause(2000);
};

/** Slows flushes down, so that sealed memtables pile up. The node is then usually killed. */
const slowFlushes: Fault = async (sim, rng) => {
  const node = rng.pick(sim.nodes);
  const tableMs = rng.range(500, 3000);
  sim.log(`each flush or compaction of ${node.nodeId} is delayed by ${tableMs} ms`);
  node.delayTables(tableMs);
  await sim.pause(rng.range(1000, 8000));
  if (rng.chance(0.7)) {
    sim.log(`${node.nodeId} is killed`);
    node.kill(rng.chance(0.5));
  }
  node.delayTables(0);
  await sim.restart(node);
};

/** Holds the responses to some callers: their writes are applied, and they retry them. */
const responsesHeld: Fault = async (sim, rng) => {
  const callers = sim.writers.filter(() => rng.chance(0.5));
  const forMs = rng.range(1000, 10_000);
  sim.log(`${callers.map(({ name }) => name).join(', ')} receive no responses for ${forMs} ms`);
  for (const { name } of callers) for (const { nodeId } of sim.nodes) sim.wires.hold(nodeId, name, forMs);
};

const flushed: Fault = async (sim, rng) => {
  const node = rng.pick(sim.nodes);
  sim.log(`${node.nodeId} flushes its memtables`);
  void node.flush();
};

/** The first attempt of a write arrives long after its retry, when its client has moved on or has been evicted. */
const lateDuplicate: Fault = async (sim, rng) => {
  const caller = sim.newCaller('plain');
  const key = sim.freshKey(rng);
  await caller.get(key);
  const forMs = rng.range(5000, 8000);
  sim.log(`all connections of ${caller.name} stall for ${forMs} ms`);
  for (const { nodeId } of sim.nodes) sim.wires.stall(caller.name, nodeId, forMs);
  const arrival = sim.pause(forMs);
  await caller.put(key);
  if (rng.chance(0.5)) await caller.put(key);
  else {
    sim.log(`a crowd of clients writes to ${shardOf(key)}`);
    await caller.evictSessions(`${shardOf(key)} crowd`);
  }
  await arrival;
};

/** Long enough for a scan to send a hedged read, too short for an election. */
const paused: Fault = async (sim, rng) => {
  sim.log('nodes pause briefly, one after the other');
  for (let i = 0; i < 12; i++) {
    const node = rng.pick(sim.nodes);
    node.stop();
    await sim.pause(rng.range(20, 120));
    node.resume();
  }
};

const jitter: Fault = async (sim, rng) => {
  const delayMaxMs = rng.range(15, 60);
  sim.log(`messages take up to ${delayMaxMs} ms`);
  sim.wires.quality = { delayMaxMs };
  await sim.pause(rng.range(500, 2500));
  sim.wires.quality = { delayMaxMs: DELAY_MAX_MS };
};

const slowLink: Fault = async (sim, rng) => {
  const [node, ...others] = rng.shuffle(sim.nodes);
  const bytesPerSecond = rng.pick([16, 64, 256]) * 1024;
  const isInbound = rng.chance(0.7);
  sim.log(`connections ${isInbound ? 'to' : 'from'} ${node!.nodeId} carry ${bytesPerSecond} bytes/s`);
  const limit = (rate: number) => {
    for (const { nodeId } of others) {
      if (isInbound) sim.wires.limit(nodeId, node!.nodeId, rate);
      else sim.wires.limit(node!.nodeId, nodeId, rate);
    }
  };
  limit(bytesPerSecond);
  await sim.pause(rng.range(1000, 4000));
  limit(Number.POSITIVE_INFINITY);
};

const slowDisk: Fault = async (sim, rng) => {
  const node = rng.pick(sim.nodes);
  const syncMs = rng.range(20, 600);
  sim.log(`each sync of ${node.nodeId} takes ${syncMs} ms`);
  node.delaySyncs(syncMs);
  await sim.pause(rng.range(500, 3000));
  node.delaySyncs(0);
};

/** Single links stall briefly, so the steps of a cut reach the leaders far apart while all groups keep committing. */
const linksStutter = async (sim: Simulation, rng: Rng): Promise<void> => {
  sim.log('links between nodes stall briefly, one after the other');
  for (let i = 0; i < 12; i++) {
    const [from, to] = rng.shuffle(sim.nodes);
    const forMs = rng.chance(0.2) ? rng.range(250, 400) : rng.range(20, 100);
    sim.wires.hold(from!.nodeId, to!.nodeId, forMs);
    await sim.pause(forMs);
  }
};

export const GENERAL_FAULTS = {
  ...{ killed: killed(false), powerLost: killed(true), allRestarted, stopped, paused },
  ...{ flushed, slowFlushes, slowDisk, clockJumps, allClocksJump },
  ...{ requestsStalled, responsesHeld, clientReset, lateDuplicate },
  ...{ peerLinkHeld, peersReset, partitioned, linksStutter, slowLink, jitter },
} satisfies Record<string, Fault>;

/** The faults that need two nodes. */
export const FAULTS_OF_PEERS: ReadonlySet<string> = new Set([
  ...['peerLinkHeld', 'peersReset', 'partitioned', 'linksStutter', 'slowLink'],
  ...['cutsAtDeposedLeader', 'txnsAtDeposedLeader', 'decisionsDelayed', 'callsDelayed', 'linkBroken'],
]);

/** Some general faults, for a feature that wants them more often. */
export const someFaults = (...names: readonly (keyof typeof GENERAL_FAULTS)[]): Record<string, Fault> =>
  Object.fromEntries(names.map((name) => [name, GENERAL_FAULTS[name]]));
