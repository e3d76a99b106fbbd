// Faults that corrupt tables, and then steer a read, an apply, a compaction or the scrub towards the damage.

import type { Rng } from 'nori-testkit';
import type { GroupId } from '../../../../src/domain/cluster/groups.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import { DAMAGE_KINDS, damageTable, listTables, type TableFile } from '../../cluster/table-files.js';
import type { Simulation } from '../../runner/simulation.js';
import { atLeast, type Feature } from '../feature.js';

/** The most keys of a corrupted table that a burst of operations uses. */
const BURST_KEYS_MAX = 8;

interface Target {
  readonly node: SimulatedNode;
  readonly table: TableFile;
}

/** Writes, overwrites and deletes the checked keys, with flushes between, so that older values lie in lower levels. */
export const writeGenerations = async (sim: Simulation, rng: Rng): Promise<void> => {
  const writers = sim.families.map((keys) => ({ keys, caller: sim.newCaller('forwarded') }));
  for (const share of [1, 0.5, 0.4, 0.3]) {
    const writes = writers.map(async ({ keys, caller }) => {
      for (const key of keys.filter(() => rng.chance(share))) {
        await (share < 1 && rng.chance(0.3) ? caller.delete(key) : caller.put(key));
      }
      // Each replica drops these in a compaction of its own, long after they have expired.
      await caller.send({ kind: 'put', key: `{expiring ${rng.int(64)}}`, value: '', ttlMs: rng.range(1, 4000) });
    });
    await Promise.all(writes);
    await Promise.all(sim.nodes.map((node) => node.flushTables()));
  }
};

/**
 * Corrupts one table of a node, unless all of them hold a group's last good copy.
 * @param holds a group or the effect records, if the table must hold them
 */
export const corrupt = async (
  sim: Simulation,
  rng: Rng,
  node: SimulatedNode,
  holds?: GroupId | 'effects',
): Promise<Target[]> => {
  const { copies } = sim.selfRepair!;
  const { disk, files } = node;
  // A slow read never ends if its process does.
  const listing = listTables(files);
  const tables = await (node.isUp ? Promise.race([listing, node.ended.then((): TableFile[] => [])]) : listing);
  const spare = tables
    .filter(({ groups }) => holds === undefined || (holds === 'effects' ? groups.length === 0 : groups.includes(holds)))
    .filter(({ groups }) => copies.canSpare(node, groups));
  if (spare.length === 0 || copies.wiped.has(node) || !sim.selfRepair!.mayDamage) return [];
  const table = rng.pick(spare);
  if (node.disk !== disk || (await disk.stat(table.path)) === undefined) return [];
  const kind = rng.pick(DAMAGE_KINDS);
  const content = table.groups.length === 0 ? 'effect records' : `the groups ${table.groups.join(', ')}`;
  sim.log(`${kind} in ${table.path} of ${node.nodeId}, which holds ${content}`);
  node.harmedAtMs = Number.POSITIVE_INFINITY;
  await damageTable(files, table.path, kind, rng);
  // Afterwards, because the deletion of a table ends its record.
  copies.add(node, table.path, table.groups);
  sim.count(kind);
  if (table.groups.length === 0) sim.count('effect records corrupted');
  if (!node.isUp) sim.count('corrupted while down');
  const older = new Set(tables.slice(0, tables.indexOf(table)).flatMap(({ keys }) => keys));
  if (table.keys.some((key) => older.has(key))) sim.count('corrupted over an older value');
  return [{ node, table }];
};

/** Lets the node meet the damage in one particular way, or leaves it to chance. */
const expose = async (sim: Simulation, rng: Rng, { node, table }: Target): Promise<void> => {
  const checked = new Set(sim.families.flat());
  const keys = rng.shuffle(table.keys.filter((key) => checked.has(key))).slice(0, BURST_KEYS_MAX);
  const way = rng.pick(['reads', 'stale reads', 'deletes', 'conditions', 'flushes', 'scrub', 'chance'] as const);
  sim.log(`the damage of ${node.nodeId} is left to ${way}`);
  if (way === 'scrub') void sim.selfRepair!.scrub(node);
  for (const key of way === 'scrub' || way === 'chance' ? [] : keys) {
    const caller = sim.newCaller(rng.pick(['plain', 'forwarded'] as const));
    if (way === 'reads') sim.background(caller.get(key));
    else if (way === 'stale reads') void sim.selfRepair!.readStale(node, key);
    else if (way === 'deletes') sim.background(caller.delete(key));
    else if (way === 'conditions') sim.background(caller.compareAndSet(key));
    else sim.background(caller.put(key).then(() => node.flushTables()));
    await sim.pause(rng.range(0, 30));
  }
};

/** Kills a node within a few milliseconds of the start of a repair. */
const killDuringRepair = async (sim: Simulation, rng: Rng, node: SimulatedNode): Promise<void> => {
  const isRepairing = () => (node.parts?.integrity.status().repair.damaged.length ?? 0) > 0;
  for (let polls = 0; polls < 100 && !isRepairing(); polls++) await sim.pause(5);
  await sim.pause(rng.range(0, 40));
  if (!isRepairing()) return;
  sim.log(`${node.nodeId} is killed during its repair`);
  sim.count('killed during repair');
  node.kill(rng.chance(0.5));
  await sim.restart(node);
};

const exposeAll = async (sim: Simulation, rng: Rng, targets: readonly Target[]): Promise<void> => {
  const exposures = targets.map((target) => expose(sim, rng.fork(), target));
  if (targets.length > 0 && rng.chance(0.3)) exposures.push(killDuringRepair(sim, rng, rng.pick(targets).node));
  await Promise.all(exposures);
};

const tableCorrupted = async (sim: Simulation, rng: Rng): Promise<void> => {
  const node = rng.pick(sim.nodes);
  const isStopped = node.isUp && rng.chance(0.35);
  if (isStopped) {
    sim.log(`${node.nodeId} is killed`);
    node.kill(rng.chance(0.5));
  }
  const targets = await corrupt(sim, rng, node);
  if (isStopped) await sim.restart(node);
  await exposeAll(sim, rng, targets);
};

/** Two replicas of one group are corrupt, so a repair may choose a source that does not know of its own damage. */
const groupCorruptedTwice = async (sim: Simulation, rng: Rng): Promise<void> => {
  const [first, ...others] = rng.shuffle(sim.nodes);
  const targets = await corrupt(sim, rng, first!);
  const groups = targets[0]?.table.groups ?? [];
  const holds = groups.length === 0 ? 'effects' : rng.pick(groups);
  for (const node of others) if (targets.length === 1) targets.push(...(await corrupt(sim, rng, node, holds)));
  if (targets.length === 2) sim.count('two replicas corrupt');
  await exposeAll(sim, rng, targets);
};

const allCorrupted = async (sim: Simulation, rng: Rng): Promise<void> => {
  const targets: Target[] = [];
  for (const node of rng.shuffle(sim.nodes)) targets.push(...(await corrupt(sim, rng, node)));
  if (targets.length >= 3) sim.count('three nodes corrupt');
  await exposeAll(sim, rng, targets);
};

/** Some nodes lose effect records while their logs keep the entries. */
const effectsCorrupted = async (sim: Simulation, rng: Rng): Promise<void> => {
  const targets: Target[] = [];
  for (const node of rng.shuffle(sim.nodes).slice(0, rng.range(1, 3))) {
    await Promise.race([node.flushTables(), sim.pause(500)]);
    targets.push(...(await corrupt(sim, rng, node, 'effects')));
  }
  await exposeAll(sim, rng, targets);
};

/** Bits flip in any part of a table, or it is truncated or deleted. No fault destroys a group's last good copy. */
export const corruption: Feature = {
  kind: 'fault',
  needs: ['smallTables', 'repairChecks'],
  hosts: atLeast(3),
  faults: [
    { tableCorrupted, groupCorruptedTwice, allCorrupted },
    { tableCorrupted, effectsCorrupted },
  ],
  events: {
    common: ['replica repaired'],
    rare: [
      ...new Set(DAMAGE_KINDS),
      ...['corrupted while down', 'corrupted over an older value', 'two replicas corrupt', 'three nodes corrupt'],
      ...['read', 'apply', 'compaction', 'snapshot', 'scrub'].map((way) => `found by ${way}`),
      ...['found at start', 'killed during repair', 'effect records corrupted'],
    ],
  },
};
