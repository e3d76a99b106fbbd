// What befalls the world: each is drawn from the seed, and takes itself back after a while.
import type { Rng } from 'nori-testkit';
import { shardOf } from './askers.js';
import { DELAY_MAX_MS, HELD_MS_MAX } from './wires.js';
import type { World } from './world.js';
import { bootedWithoutAgreement, clockWrong } from './wrong-clocks.js';

const BURST_CALLS = 12;

type Fault = (world: World, rng: Rng) => Promise<void>;

const killed =
  (power: boolean): Fault =>
  async (world, rng) => {
    const node = rng.pick(world.nodes);
    if (!node.isUp) return;
    world.tell(`${node.nodeId} is killed${power ? ', its machine, too' : ''}`);
    node.kill(power);
    await world.pause(rng.range(50, 5000));
    await world.bringBack(node);
  };

/** Starts writes whose callers get no response for `forMs` and keep retrying. Resolves when they have been applied. */
const startUnansweredWrites = async (world: World, rng: Rng, forMs: number): Promise<void> => {
  const keys = Array.from({ length: 4 }, () => world.freshKey(rng));
  for (const key of keys) {
    const caller = world.newCaller('anybody');
    for (const { nodeId } of world.nodes) world.wires.hold(nodeId, caller.name, forMs);
    world.background(caller.put(key));
  }
  await world.pause(200);
  for (const key of keys) world.background(world.newCaller('anybody').get(key));
};

/** Afterwards only the tables hold the results of writes, and callers retry those that they have no response to. */
const allRestarted: Fault = async (world, rng) => {
  await startUnansweredWrites(world, rng, rng.range(2000, 6000));
  for (const caller of world.writers) {
    if (!rng.chance(0.5)) continue;
    for (const { nodeId } of world.nodes) world.wires.hold(nodeId, caller.name, rng.range(500, 4000));
  }
  await world.pause(rng.range(0, 200));
  world.tell('all nodes write their memory to tables, and are killed');
  for (const node of world.nodes) void node.flush();
  await world.pause(rng.range(0, 300));
  const power = rng.chance(0.5);
  for (const node of world.nodes) node.kill(power);
  await Promise.all(world.nodes.map((node) => world.bringBack(node)));
};

const stopped: Fault = async (world, rng) => {
  const node = rng.pick(world.nodes);
  world.tell(`${node.nodeId} is stopped`);
  node.stop();
  // Beyond a second or two others lead what it led.
  await world.pause(rng.chance(0.3) ? rng.range(100, 1500) : rng.range(1500, 6000));
  node.goOn();
};

/** Bytes on their way wait in a socket, for longer than their sender does. */
const callsHeldBack: Fault = async (world, rng) => {
  const caller = rng.pick(world.writers);
  const node = rng.pick(world.nodes);
  const forMs = rng.range(1000, rng.chance(0.2) ? HELD_MS_MAX : 12_000);
  world.tell(`the connection from ${caller.name} to ${node.nodeId} stalls for ${forMs} ms`);
  world.wires.stall(caller.name, node.nodeId, forMs);
};

const answersLost: Fault = async (world, rng) => {
  const caller = rng.pick(world.writers);
  const node = rng.pick(world.nodes);
  world.tell(`${caller.name} and ${node.nodeId} lose their connection`);
  world.disconnect(caller.name, node.nodeId);
};

const peersHeldBack: Fault = async (world, rng) => {
  const [one, other] = rng.shuffle(world.nodes);
  const forMs = rng.range(200, 10_000);
  const isBothWays = rng.chance(0.5);
  world.tell(
    `what ${one!.nodeId} sends to ${other!.nodeId} is held back for ${forMs} ms${isBothWays ? ', both ways' : ''}`,
  );
  world.wires.hold(one!.nodeId, other!.nodeId, forMs);
  if (isBothWays) world.wires.hold(other!.nodeId, one!.nodeId, forMs);
};

/** Callers still reach it, and sometimes it the others, or they it. */
const cutOff: Fault = async (world, rng) => {
  const node = rng.pick(world.nodes);
  // A node gives up what it cannot finish after 10 s.
  const forMs = rng.chance(0.25) ? rng.range(10_000, 14_000) : rng.range(500, 5000);
  const way = rng.pick(['speaks to', 'hears', 'speaks to or hears'] as const);
  world.tell(`${node.nodeId} no longer ${way} the other nodes, for ${forMs} ms`);
  for (const { nodeId } of world.nodes) {
    if (nodeId === node.nodeId) continue;
    if (way !== 'hears') world.wires.hold(node.nodeId, nodeId, forMs);
    if (way !== 'speaks to') world.wires.hold(nodeId, node.nodeId, forMs);
  }
  await world.pause(forMs);
};

/** No node hears another for longer than a proposal may take. Writes that time out may commit afterwards. */
const quorumLost: Fault = async (world, rng) => {
  const forMs = rng.range(10_500, 12_000);
  world.tell(`no node hears another for ${forMs} ms`);
  for (const from of world.nodes) for (const to of world.nodes) world.wires.hold(from.nodeId, to.nodeId, forMs);
  for (let i = 0; i < 3 * BURST_CALLS; i++) world.background(world.newCaller('plain').put(world.freshKey(rng)));
  await world.pause(forMs);
};

const peersReset: Fault = async (world, rng) => {
  const [one, other] = rng.shuffle(world.nodes);
  world.tell(`${one!.nodeId} and ${other!.nodeId} lose their connections`);
  world.disconnect(one!.nodeId, other!.nodeId);
};

const clockJumps: Fault = async (world, rng) => {
  const node = rng.pick(world.nodes);
  const jumpMs = rng.range(-1000, 1000) * rng.pick([2, 30]);
  world.tell(`the wall clock of ${node.nodeId} jumps by ${jumpMs} ms`);
  node.jumpWallTime(jumpMs);
  if (rng.chance(0.3)) return;
  await world.pause(rng.range(100, 4000));
  world.tell(`the wall clock of ${node.nodeId} is set right`);
  node.jumpWallTime(-jumpMs);
};

/** The time server is wrong for a while, so no majority can mask it. */
const allClocksJump: Fault = async (world, rng) => {
  const jumpMs = rng.pick([-1, 1]) * rng.range(3000, 20_000);
  await world.pause(rng.range(0, 3000));
  world.tell(`all wall clocks jump by ${jumpMs} ms`);
  for (const node of world.nodes) node.jumpWallTime(jumpMs);
  await world.pause(rng.range(2000, 5000));
  world.tell('all wall clocks jump back');
  for (const node of world.nodes) node.jumpWallTime(-jumpMs);
  await world.pause(2000);
};

/** Other work has the processors: what was written waits in memory, and that gets more and more, until they are free or the node is killed. */
const tablesDelayed: Fault = async (world, rng) => {
  const node = rng.pick(world.nodes);
  const tableMs = rng.range(500, 3000);
  world.tell(`${node.nodeId} has to wait ${tableMs} ms for each table`);
  node.delayTables(tableMs);
  await world.pause(rng.range(1000, 8000));
  if (rng.chance(0.7)) {
    world.tell(`${node.nodeId} is killed`);
    node.kill(rng.chance(0.5));
  }
  node.delayTables(0);
  await world.bringBack(node);
};

/** Callers are heard, and hear nothing: what they ask for is done, and they ask again. */
const deaf: Fault = async (world, rng) => {
  const callers = world.writers.filter(() => rng.chance(0.5));
  const forMs = rng.range(1000, 10_000);
  world.tell(`${callers.map(({ name }) => name).join(', ')} hear nothing for ${forMs} ms`);
  for (const { name } of callers) for (const { nodeId } of world.nodes) world.wires.hold(nodeId, name, forMs);
};

const flushed: Fault = async (world, rng) => {
  const node = rng.pick(world.nodes);
  world.tell(`${node.nodeId} writes its memory to tables`);
  void node.flush();
};

/** The first attempt of a write arrives long after its retry, when its client has moved on or has been evicted. */
const lateCopy: Fault = async (world, rng) => {
  const caller = world.newCaller('plain');
  const key = world.freshKey(rng);
  await caller.get(key);
  const forMs = rng.range(5000, 8000);
  world.tell(`all connections of ${caller.name} stall for ${forMs} ms`);
  for (const { nodeId } of world.nodes) world.wires.stall(caller.name, nodeId, forMs);
  const arrival = world.pause(forMs);
  await caller.put(key);
  if (rng.chance(0.5)) await caller.put(key);
  else {
    world.tell(`a crowd of clients writes to ${shardOf(key)}`);
    await caller.bringCrowd(`${shardOf(key)} crowd`);
  }
  await arrival;
};

/** Reads wait at a paused node for keys that its successors have written meanwhile. */
const readsAtDeposedLeader: Fault = async (world, rng) => {
  const node = rng.pick(world.nodes);
  const keys = world.families.map((family) => rng.pick(family));
  world.tell(`${node.nodeId} is stopped, and resumes with reads waiting`);
  node.stop();
  await world.pause(rng.range(2000, 3000));
  const writes = Promise.all(keys.map((key) => world.newCaller('anybody').put(key)));
  world.background(writes);
  await Promise.race([writes, world.pause(2000)]);
  // Each has its own connection. With many of them, some are read before those of the peers.
  for (let i = 0; i < 6 * keys.length; i++) {
    const caller = world.newCaller('plain');
    const key = keys[i % keys.length]!;
    caller.prefer(key, node.nodeId);
    world.background(caller.get(key, rng.pick(['lease', 'linearizable'])));
  }
  await world.pause(rng.range(5, 100));
  node.goOn();
};

/** A node comes, and another one leaves for good. */
const nodeReplaced: Fault = async (world, rng) => {
  await world.changeMembers(async () => {
    await startUnansweredWrites(world, rng, 10_000);
    const newcomer = await world.join();
    const leaver = rng.pick(world.nodes.filter((node) => node !== newcomer));
    await world.decommission(leaver);
  });
};

/** A node comes back without its data, under a new name. */
const diskReplaced: Fault = async (world, rng) => {
  await world.changeMembers(async () => {
    await startUnansweredWrites(world, rng, 10_000);
    const node = rng.pick(world.nodes);
    world.tell(`${node.nodeId} loses its disk`);
    node.kill(true);
    world.forget(node);
    await world.join();
    await world.decommission(node);
  });
};

/** Long enough for a scan to ask a second node, too short for an election. */
const paused: Fault = async (world, rng) => {
  world.tell('nodes pause briefly, one after the other');
  for (let i = 0; i < 12; i++) {
    const node = rng.pick(world.nodes);
    node.stop();
    await world.pause(rng.range(20, 120));
    node.goOn();
  }
};

const jitter: Fault = async (world, rng) => {
  const delayMaxMs = rng.range(15, 60);
  world.tell(`messages take up to ${delayMaxMs} ms`);
  world.wires.quality = { delayMaxMs };
  await world.pause(rng.range(500, 2500));
  world.wires.quality = { delayMaxMs: DELAY_MAX_MS };
};

const slowLink: Fault = async (world, rng) => {
  const [node, ...others] = rng.shuffle(world.nodes);
  const bytesPerSecond = rng.pick([16, 64, 256]) * 1024;
  const isInbound = rng.chance(0.7);
  world.tell(`connections ${isInbound ? 'to' : 'from'} ${node!.nodeId} carry ${bytesPerSecond} bytes/s`);
  const limit = (rate: number) => {
    for (const { nodeId } of others) {
      if (isInbound) world.wires.limit(nodeId, node!.nodeId, rate);
      else world.wires.limit(node!.nodeId, nodeId, rate);
    }
  };
  limit(bytesPerSecond);
  await world.pause(rng.range(1000, 4000));
  limit(Number.POSITIVE_INFINITY);
};

const slowDisk: Fault = async (world, rng) => {
  const node = rng.pick(world.nodes);
  const syncMs = rng.range(20, 600);
  world.tell(`each sync of ${node.nodeId} takes ${syncMs} ms`);
  node.delaySyncs(syncMs);
  await world.pause(rng.range(500, 3000));
  node.delaySyncs(0);
};

/**
 * A crash loop of a node that forwards writes. The leaders' disks are slow, so they respond to the calls of one process
 * while the next one, which has made equally few calls, is waiting for its own.
 */
const restartedWhileForwarding: Fault = async (world, rng) => {
  const [node, ...others] = rng.shuffle(world.nodes);
  const { nodeId } = node!;
  world.tell(`${nodeId} is killed, and stays down until others lead its groups`);
  node!.kill(false);
  await world.pause(2500);
  const syncMs = rng.range(200, 450);
  for (const other of others) other.delaySyncs(syncMs);
  for (let restarts = rng.range(2, 4); restarts > 0; restarts--) {
    node!.kill(false);
    world.tell(`${nodeId} restarts and forwards ${BURST_CALLS} writes`);
    await world.bringBack(node!);
    await world.pause(rng.range(20, 150));
    for (let i = 0; i < BURST_CALLS; i++) {
      const caller = world.newCaller('anybody');
      const key = rng.pick(world.families.flat());
      caller.prefer(key, nodeId);
      world.background(caller.put(key).then(() => caller.get(key)));
    }
    await world.pause(rng.range(10, 80));
  }
  await world.pause(1000);
  for (const other of others) other.delaySyncs(0);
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
  lateCopy,
  readsAtDeposedLeader,
  callsHeldBack,
  deaf,
  tablesDelayed,
  slowDisk,
  answersLost,
  peersHeldBack,
  peersReset,
  cutOff,
  quorumLost,
  slowLink,
  jitter,
  nodeReplaced,
  diskReplaced,
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;
