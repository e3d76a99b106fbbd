// The faults that the simulation injects. Each draws its parameters from its own seed.
import type { Rng } from 'nori-testkit';
import { DELAY_MAX_MS, HELD_MS_MAX } from 'nori-testkit';
import type { Caller } from '../clients/caller.js';
import { shardOf } from '../clients/requesters.js';
import { cutsAtDeposedLeader, linksStutter } from '../features/backups/backups.js';
import { failoversTimed } from '../features/failover/failover-times.js';
import { IMPAIRMENT_FAULTS } from '../features/failover/impaired-nodes.js';
import { crashFeigned } from '../features/failover/leases.js';
import { disksFilled } from '../features/full-disks.js';
import { CORRUPTION_FAULTS } from '../features/repair/corruption.js';
import { WIPE_FAULTS } from '../features/repair/wiped-disks.js';
import { keyFilesDamaged, keyFilesTorn } from '../features/scans/scan-indexes.js';
import { nodeJoined } from '../features/splits/splits.js';
import { TOPOLOGY_FAULTS } from '../features/topology/topology.js';
import { WORKER_FAULTS } from '../features/topology/workers.js';
import { twoNodesDead, zoneLost } from '../features/topology/zones.js';
import { CROSS_GROUP_FAULTS } from '../features/transactions/cross-group.js';
import { writesOvertaken } from '../features/transactions/overtaken-writes.js';
import { txnsAtDeposedLeader, txnsContended } from '../features/transactions/transactions.js';
import { VIEW_FAULTS } from '../features/views/view-schedules.js';
import { linkBroken } from '../features/watch/broken-link.js';
import { consumerStalled, sweepsLate } from '../features/watch/lagging-watches.js';
import { bootedWithoutAgreement, clockWrong } from '../features/wrong-clocks.js';
import type { Simulation } from '../runner/simulation.js';

const BURST_CALLS = 12;

type Fault = (sim: Simulation, rng: Rng) => Promise<void>;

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
const startUnansweredWrites = async (sim: Simulation, rng: Rng, forMs: number): Promise<void> => {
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

/** Partitions all nodes for longer than a proposal's timeout. Writes that time out may commit afterwards. */
const quorumLost: Fault = async (sim, rng) => {
  const forMs = rng.range(10_500, 12_000);
  sim.log(`all nodes are partitioned for ${forMs} ms`);
  for (const from of sim.nodes) for (const to of sim.nodes) sim.wires.hold(from.nodeId, to.nodeId, forMs);
  for (let i = 0; i < 3 * BURST_CALLS; i++) sim.background(sim.newCaller('plain').put(sim.freshKey(rng)));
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

/** Reads wait at a paused node for keys that its successors have written meanwhile. */
const readsAtDeposedLeader: Fault = async (sim, rng) => {
  const node = rng.pick(sim.nodes);
  const keys = sim.families.map((family) => rng.pick(family));
  sim.log(`${node.nodeId} is paused, and resumes with reads waiting`);
  node.stop();
  await sim.pause(rng.range(2000, 3000));
  const writes = Promise.all(keys.map((key) => sim.newCaller('forwarded').put(key)));
  sim.background(writes);
  await Promise.race([writes, sim.pause(2000)]);
  // Each has its own connection. With many of them, some are read before those of the peers.
  for (let i = 0; i < 6 * keys.length; i++) {
    const caller = sim.newCaller('plain');
    const key = keys[i % keys.length]!;
    caller.prefer(key, node.nodeId);
    sim.background(caller.get(key, rng.pick(['lease', 'linearizable'])));
  }
  await sim.pause(rng.range(5, 100));
  node.resume();
};

/** A node joins, and another one is decommissioned. */
const nodeReplaced: Fault = async (sim, rng) => {
  await sim.changeMembers(async () => {
    await startUnansweredWrites(sim, rng, 10_000);
    const newcomer = await sim.join();
    const leaver = rng.pick(sim.nodes.filter((node) => node !== newcomer));
    await sim.decommission(leaver);
  });
};

/** A node loses its disk, and is replaced by a node with a new id. */
const diskReplaced: Fault = async (sim, rng) => {
  await sim.changeMembers(async () => {
    await startUnansweredWrites(sim, rng, 10_000);
    const node = rng.pick(sim.nodes);
    sim.log(`${node.nodeId} loses its disk`);
    node.kill(true);
    sim.forget(node);
    await sim.join();
    await sim.decommission(node);
  });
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

/**
 * A crash loop of a node that forwards writes. The leaders' disks are slow, so they respond to the calls of one process
 * while the next one, which has made equally few calls, is waiting for its own.
 */
const restartedWhileForwarding: Fault = async (sim, rng) => {
  const [node, ...others] = rng.shuffle(sim.nodes);
  const { nodeId } = node!;
  sim.log(`${nodeId} is killed, and stays down until others lead its groups`);
  node!.kill(false);
  await sim.pause(2500);
  const syncMs = rng.range(200, 450);
  for (const other of others) other.delaySyncs(syncMs);
  for (let restarts = rng.range(2, 4); restarts > 0; restarts--) {
    node!.kill(false);
    sim.log(`${nodeId} restarts and forwards ${BURST_CALLS} writes`);
    await sim.restart(node!);
    await sim.pause(rng.range(20, 150));
    for (let i = 0; i < BURST_CALLS; i++) {
      const caller = sim.newCaller('forwarded');
      const key = rng.pick(sim.families.flat());
      caller.prefer(key, nodeId);
      sim.background(caller.put(key).then(() => caller.get(key)));
    }
    await sim.pause(rng.range(10, 80));
  }
  await sim.pause(1000);
  for (const other of others) other.delaySyncs(0);
};

/** One node's reads are slow enough to span an election, an expiry or the move of a replica. */
const slowReads: Fault = async (sim, rng) => {
  const node = rng.pick(sim.nodes);
  const readMs = rng.pick([20, 200, 1500]);
  sim.log(`each table read of ${node.nodeId} takes up to ${readMs} ms`);
  for (let flushes = rng.range(2, 6); flushes > 0; flushes--) {
    await Promise.race([node.flushTables(), sim.pause(500)]);
    node.delayReads(readMs);
    await sim.pause(rng.range(100, 600));
  }
  node.delayReads(0);
};

/** Several callers read and write a few keys that are only in tables, while the first reads wait for the disk. */
const coldKeysContended: Fault = async (sim, rng) => {
  const family = rng.pick(sim.families);
  const keys = rng.shuffle(family).slice(0, 3);
  const callers = Array.from({ length: BURST_CALLS }, () => sim.newCaller('plain'));
  const keyOf = (i: number): string => keys[i % keys.length]!;
  await Promise.all(keys.map((key, i) => callers[i]!.put(key)));
  // Each caller learns the leader and the version.
  await Promise.all(callers.map((caller, i) => caller.get(keyOf(i))));
  await Promise.race([Promise.all(sim.nodes.map((node) => node.flushTables())), sim.pause(2000)]);
  const readMs = rng.range(50, 400);
  sim.log(`${keys.join(', ')} are contended, and table reads take up to ${readMs} ms`);
  for (const node of sim.nodes) node.delayReads(readMs);
  const contend = async (caller: Caller, key: string, first: number): Promise<void> => {
    if (first === 0) await caller.get(key);
    else if (first === 1) await caller.put(key);
    else if (first === 2) await caller.delete(key);
    else await caller.compareAndSet(key);
    await caller.get(key);
  };
  // Conditional writes hold back the later entries of their group, so half of the bursts have none.
  const kinds = rng.pick([2, 5]);
  const burst = Promise.all(callers.map((caller, i) => contend(caller, keyOf(i), rng.int(kinds))));
  sim.background(burst);
  await Promise.race([burst, sim.pause(2000)]);
  for (const node of sim.nodes) node.delayReads(0);
};

export const FAULTS = {
  killed: killed(false),
  powerLost: killed(true),
  allRestarted,
  restartedWhileForwarding,
  stopped,
  paused,
  flushed,
  clockJumps,
  allClocksJump,
  clockWrong,
  bootedWithoutAgreement,
  lateDuplicate,
  readsAtDeposedLeader,
  cutsAtDeposedLeader,
  txnsAtDeposedLeader,
  txnsContended,
  writesOvertaken,
  consumerStalled,
  sweepsLate,
  requestsStalled,
  responsesHeld,
  slowFlushes,
  slowDisk,
  slowReads,
  coldKeysContended,
  clientReset,
  peerLinkHeld,
  linkBroken,
  linksStutter,
  peersReset,
  partitioned,
  quorumLost,
  crashFeigned,
  failoversTimed,
  slowLink,
  jitter,
  nodeReplaced,
  diskReplaced,
  nodeJoined,
  ...CORRUPTION_FAULTS,
  keyFilesDamaged,
  keyFilesTorn,
  ...IMPAIRMENT_FAULTS,
  ...WIPE_FAULTS,
  zoneLost,
  twoNodesDead,
  disksFilled,
  ...WORKER_FAULTS,
  ...TOPOLOGY_FAULTS,
  ...CROSS_GROUP_FAULTS,
  ...VIEW_FAULTS,
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;
