// Runs the consistency check: during the faults, when it must find nothing, and on a replica that was made to diverge.
import type { Rng } from 'nori-testkit';
import { META_GROUP } from '../../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../../src/domain/node-error.js';
import type { CheckRequest, GroupCheck } from '../../../../src/ports/check.js';
import { checkReplicasEqual, dataGroups, keyIn, plannedNodes } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';

/** The damage revision of each store after a repair that this file has provoked. */
export const repairedRevisions = new WeakMap<object, number>();

/** Resolves with the results that `node` has reported when the check or its process ends. */
export const runCheck = async (node: SimulatedNode, request: CheckRequest): Promise<GroupCheck[]> => {
  const integrity = node.parts?.integrity;
  const results: GroupCheck[] = [];
  if (integrity === undefined) return results;
  const consume = async (): Promise<void> => {
    try {
      for await (const event of integrity.check(request, new AbortController().signal)) {
        if (event.type === 'result') results.push(event);
      }
    } catch (error) {
      if (!(error instanceof NodeError && error.code === 'UNAVAILABLE')) throw error;
    }
  };
  await Promise.race([new Promise((resolve) => node.run(() => resolve(consume()))), node.ended]);
  return results;
};

/** Checks a few groups at a time through any node. @throws Error if a check reports a difference */
export const checkRepeatedly = async (sim: Simulation, rng: Rng): Promise<void> => {
  while (!sim.isOver) {
    const groups = rng.shuffle([META_GROUP, ...dataGroups(sim)]).slice(0, 3);
    // Slow hashes meet more faults.
    const request = { groups, bytesPerSecond: rng.pick([0, 0, 64 * 1024]), repair: false };
    for (const result of await runCheck(rng.pick(sim.nodes), request)) {
      if (result.verdict === 'diverged')
        throw new Error(`A check reports a false divergence: ${JSON.stringify(result)}`);
      if (result.verdict === 'equal') sim.count('check passed');
    }
    await sim.pause(rng.range(200, 3000));
  }
};

/**
 * Changes one replica of a healed cluster behind the back of Raft, on a key that no caller uses.
 * @throws Error unless a check names exactly that replica, and a second one rebuilds it
 */
export const divergeAndRepair = async (sim: Simulation, rng: Rng): Promise<void> => {
  const group = rng.pick(dataGroups(sim));
  const key = keyIn(sim, group, 'diverged');
  await sim.newCaller('forwarded').sendUntilDone({ kind: 'put', key, value: 'right' });
  await checkReplicasEqual(sim, group);

  const node = rng.pick(plannedNodes(sim, group));
  const { storage } = node.parts!.opened.store;
  const stored = Buffer.from(key);
  const { value, term, index } = storage.get(group, stored)!;
  const change = rng.pick(['key', 'extra key', 'value', 'version', 'expiry'] as const);
  sim.log(`group ${group} diverges on ${node.nodeId}: ${change}`);
  if (change === 'key') storage.stageDelete(group, stored);
  else if (change === 'extra key') storage.stagePut(group, Buffer.from(`${key}+`), value, term, index, 0);
  else if (change === 'value') storage.stagePut(group, stored, Buffer.from('wrong'), term, index, 0);
  else if (change === 'version') storage.stagePut(group, stored, value, term, index - 1, 0);
  else storage.stagePut(group, stored, value, term, index, sim.clock.now() + 3_600_000);
  storage.commit();
  if (rng.chance(0.5)) await node.flushTables();

  const request = { groups: [group], bytesPerSecond: 0, repair: false };
  const [found] = await runCheck(rng.pick(sim.nodes), request);
  const minority = found?.replicas.filter(({ verdict }) => verdict === 'minority').map(({ nodeId }) => nodeId);
  if (minority?.join() !== node.nodeId) throw new Error(`A check misses the divergence: ${JSON.stringify(found)}`);
  const [repaired] = await runCheck(rng.pick(sim.nodes), { ...request, repair: true });
  if (repaired?.verdict !== 'equal' || (await node.holds(key)) !== `right (${term}.${index})`) {
    throw new Error(`A check does not repair the divergence: ${JSON.stringify(repaired)}`);
  }
  await checkReplicasEqual(sim, group);
  const { store } = node.parts!.opened;
  repairedRevisions.set(store, store.damage.revision);
  sim.count('divergence repaired');
};
