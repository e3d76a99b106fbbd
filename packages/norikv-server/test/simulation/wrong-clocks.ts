// Clocks that are wrong by hours or years on a minority of the nodes, and what must hold despite them.
import type { Rng } from 'nori-testkit';
import type { World } from './world.js';
import type { WorldNode } from './world-node.js';

const DAY_MS = 24 * 3_600_000;
const LONG_LIVED_KEYS = 16;
/** Nodes need this long to forget a clock that has been corrected. Only then may another one go wrong. */
const SETTLE_MS = 3_000;
/** A node with a wrong clock has given up its leaderships, and is reported, within this time. */
const DETECTION_MS = 30_000;

const offsetOf = (rng: Rng): number =>
  rng.pick([-1, 1, 1]) * Math.round(rng.pick([20_000, 3_600_000, 60 * DAY_MS, 365 * DAY_MS]) * (1 + rng.next()));

/** Sets the clocks of a minority wrong, sometimes all by the same amount. */
export const setMinorityWrong = (world: World, rng: Rng): WorldNode[] => {
  const nodes = rng.shuffle(world.nodes).slice(0, rng.range(1, (world.nodes.length - 1) >> 1));
  const sharedMs = rng.chance(0.5) ? offsetOf(rng) : undefined;
  for (const node of nodes) {
    const offsetMs = sharedMs ?? offsetOf(rng);
    world.tell(`the wall clock of ${node.nodeId} is wrong by ${offsetMs} ms`);
    node.setWrongClock(offsetMs);
  }
  return nodes;
};

/** The fault: corrects the clocks that are wrong, then makes others jump, or makes their nodes boot with them. */
export const clockWrong = async (world: World, rng: Rng): Promise<void> => {
  const wrong = world.nodes.filter((node) => node.hasWrongClock);
  for (const node of wrong) {
    world.tell(`the wall clock of ${node.nodeId} is corrected`);
    node.setWrongClock(0);
  }
  if (wrong.length > 0) await world.pause(SETTLE_MS);
  const nodes = setMinorityWrong(world, rng);
  if (rng.chance(0.4)) {
    world.tell(`${nodes.map(({ nodeId }) => nodeId).join(' and ')} boot with a wrong clock`);
    for (const node of nodes) node.kill(rng.chance(0.5));
    await world.pause(rng.range(0, 500));
    for (const node of nodes) void world.bringBack(node);
  }
  await world.pause(rng.range(200, 3000));
};

/** The fault: after a full stop a quorum returns that includes the wrong clocks, so no time has a majority in it. */
export const bootedWithoutAgreement = async (world: World, rng: Rng): Promise<void> => {
  if (!world.nodes.some((node) => node.hasWrongClock)) setMinorityWrong(world, rng);
  const wrong = world.nodes.filter((node) => node.hasWrongClock);
  const right = rng.shuffle(world.nodes.filter((node) => !node.hasWrongClock));
  const quorum = [...wrong, ...right].slice(0, (world.nodes.length >> 1) + 1);
  world.tell('all nodes are killed');
  for (const node of world.nodes) node.kill(false);
  await world.pause(rng.range(3000, 8000));
  world.tell(`only ${quorum.map(({ nodeId }) => nodeId).join(', ')} return`);
  for (const node of quorum) void world.bringBack(node);
  await world.pause(3000);
  for (let i = 0; i < 6; i++) {
    world.background(world.newCaller('anybody').awaitExpiry(`{after boot ${rng.uint32()}}`, 10_000));
  }
  await world.pause(rng.range(2000, 5000));
  await Promise.all(world.nodes.map((node) => world.bringBack(node)));
};

/** Writes keys with 30 days to live. The result checks that they are all still there. */
export const writeLongLivedKeys = async (world: World): Promise<() => Promise<void>> => {
  const caller = world.newCaller('anybody');
  const keys = Array.from({ length: LONG_LIVED_KEYS }, (_, i) => `long-lived ${i}`);
  for (const key of keys) await caller.insist({ kind: 'put', key, value: '', ttlMs: 30 * DAY_MS });
  return async () => {
    for (const key of keys) {
      const { kind } = await caller.insist({ kind: 'get', key, consistency: 'linearizable' });
      if (kind !== 'value') throw new Error(`${key} expired 30 days early`);
      for (const node of world.nodes) {
        if ((await node.holds(key)) === 'nothing') throw new Error(`${key} expired 30 days early at ${node.nodeId}`);
      }
    }
  };
};

const leads = (node: WorldNode): boolean => {
  const { stores, shardLeaders, shardTerms } = node.service!.cluster();
  return shardLeaders.some((at, shard) => shardTerms[shard]! > 0 && stores[at - 1]?.nodeId === node.nodeId);
};

/** In a healed cluster, a node whose clock is still wrong reports that, leads no shard, and wins no election. */
export const checkWrongClocksAreIsolated = async (world: World): Promise<void> => {
  const wrong = world.nodes.filter((node) => node.hasWrongClock);
  if (wrong.length === 0) return;
  for (const node of wrong) {
    await world.eventually(DETECTION_MS, () => {
      if (leads(node)) return `${node.nodeId} still leads with a wrong clock`;
      const isReported = node.service!.status().problems.some(({ code }) => code === 'CLOCKS_APART');
      return isReported ? undefined : `${node.nodeId} does not report its wrong clock`;
    });
  }
  // With five nodes, a group that lost its only replica with a right clock would have to elect a wrong one.
  if (wrong.length > 1) return;
  const victim = world.rng.pick(world.nodes.filter((node) => !node.hasWrongClock));
  await world.pause(SETTLE_MS);
  world.tell(`${victim.nodeId} is killed`);
  victim.kill(false);
  for (let waitedMs = 0; waitedMs < 3000; waitedMs += 50) {
    await world.pause(50);
    if (leads(wrong[0]!)) throw new Error(`${wrong[0]!.nodeId} was elected with a wrong clock`);
  }
};
