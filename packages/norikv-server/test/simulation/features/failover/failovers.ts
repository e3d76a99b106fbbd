// Requests that outlive their leader, or the node that has forwarded them.
import { groupOf, leaderOf } from '../../cluster/replicas.js';
import { atLeast, type Fault, type Feature } from '../feature.js';

const BURST_CALLS = 12;

/** Partitions all nodes for longer than a proposal's timeout. Writes that time out may commit afterwards. */
const quorumLost: Fault = async (sim, rng) => {
  const forMs = rng.range(10_500, 12_000);
  sim.log(`all nodes are partitioned for ${forMs} ms`);
  for (const from of sim.nodes) for (const to of sim.nodes) sim.wires.hold(from.nodeId, to.nodeId, forMs);
  for (let i = 0; i < 3 * BURST_CALLS; i++) sim.background(sim.newCaller('plain').put(sim.freshKey(rng)));
  await sim.pause(forMs);
};

/** Reads wait at a paused node for keys that its successors have written meanwhile. */
const readsAtDeposedLeader: Fault = async (sim, rng) => {
  const keys = sim.families.map((family) => rng.pick(family));
  const node = leaderOf(sim, groupOf(sim, keys[0])) ?? rng.pick(sim.nodes);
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

export const failovers: Feature = {
  kind: 'fault',
  hosts: atLeast(3),
  // One sequence, because the last two need the other nodes to commit.
  faults: [{ quorumLost, readsAtDeposedLeader, restartedWhileForwarding }],
};
