// Before the faults, restored clusters take over some machines of the running one, which must stop exactly when one
// of them replaces it. It is then reinstated, and the faults and callers run on it.
import { successorClusterId } from 'norikv-protocol';
import { takeBackup } from '../../../../src/backup/take/take-backup.js';
import { toHex } from '../../../../src/domain/codec/hex.js';
import { PlainRequester } from '../../clients/requesters.js';
import { dataGroups, keyIn } from '../../cluster/replicas.js';
import { BackupArchive } from './backup-archive.js';
import { backupSource } from './backup-source.js';
import { checkKeys, ONE_HISTORY, startAll, writeKeys } from './restored-cluster.js';

/** Longer than the retry of a gossip join. */
const MEETING_MS = 12_000;
/** From the successor's first write until every node that can hear of it has stopped. */
const STOPPING_MS = 4000;
const SETTLING_MS = 60_000;
const CUT_MS = 40_000;

const isStopped = (node) => node.parts?.cluster.replacement.error !== undefined;
const namesOf = (nodes) => nodes.map(({ nodeId }) => nodeId).join(', ');

/** A client that knows only these nodes. */
const clientOf = (sim, rng, nodes) => {
  const process = { name: 'client', run: (fn) => fn(), hasEnded: false };
  const shared = { ...sim.shared, nodeIds: nodes.map(({ nodeId }) => nodeId) };
  return new PlainRequester(shared, process, rng.fork(), true);
};

const expectRefusals = async (sim, rng, nodes) => {
  for (const node of nodes) {
    const client = clientOf(sim, rng, [node]);
    const key = keyIn(sim, rng.pick(dataGroups(sim)), 'kept');
    const { kind } = await client.send({ kind: 'put', key, value: 'lost' }, { ms: 500, noRetries: true });
    const read = await node.readStale(key);
    if (kind !== 'failed' || read !== 'UNAVAILABLE' || node.service.status().ready) {
      throw new Error(`The replaced ${node.nodeId} still serves clients`);
    }
  }
};

const restart = async (nodes) => {
  for (const node of nodes) node.kill(true);
  await startAll(nodes);
};

const replaceAndReinstate = async (sim, rng) => {
  const { clock, wires } = sim;
  const archive = new BackupArchive(sim, rng.fork());
  const clusterId = toHex(sim.nodes[0].service.cluster().clusterId);
  archive.clusterId = clusterId;
  const randomBytes = (length) => rng.bytes(length);
  const backUp = (nodes) => {
    const source = backupSource({ clock, wires, nodes }, rng, { name: 'backup' });
    return archive.write((writer) => takeBackup({ source, writer, clusterId, clock, randomBytes }));
  };
  const { backup } = await backUp(sim.nodes);
  const kept = await writeKeys(sim, 'kept');

  // Of five nodes, two are left without a quorum. Of three or four, all but one are left with one.
  const shuffled = rng.shuffle(sim.nodes);
  const taken = shuffled.slice(0, sim.nodes.length === 5 ? 3 : 1);
  const left = shuffled.slice(taken.length);
  const disks = new Map();
  const restore = async (nodes, members, more) => {
    const planned = members.map(({ nodeId }) => ({ id: nodeId, zone: '', workers: 1 }));
    const plan = await archive.plan(backup.id, planned, sim.groups, more);
    for (const node of nodes) {
      const former = node.swapDisk(await archive.restore(plan, node.nodeId));
      if (!disks.has(node)) disks.set(node, former);
    }
    // A cluster of one does not start for the first time beside another cluster.
    const isPowerCut = members.length === 1 || rng.chance(0.5);
    if (isPowerCut) for (const node of left) node.kill(true);
    await startAll(nodes);
    return async () => {
      await sim.pause(rng.range(0, 3000));
      if (isPowerCut) await startAll(left);
    };
  };
  const idOf = (node) => node.parts.cluster.clusterId;

  for (const [what, nodes, members, more] of [
    ['An abandoned restore', taken.slice(0, 1), shuffled.slice(0, 3), {}],
    ['A copy', taken, taken, { replaces: false }],
  ]) {
    await (await restore(nodes, members, more))();
    await sim.pause(MEETING_MS);
    if (left.some(isStopped)) throw new Error(`${what} has stopped ${namesOf(left.filter(isStopped))}`);
  }

  // One node can hear of the successor only from the other members.
  const [distant] = left;
  const links = rng.pick(['hearsay', 'hearsay', 'direct']);
  for (const { nodeId } of links === 'hearsay' ? taken : []) {
    wires.hold(nodeId, distant.nodeId, CUT_MS);
    if (rng.chance(0.5)) wires.hold(distant.nodeId, nodeId, CUT_MS);
  }
  const skipped = rng.chance(0.5) && {
    newestClusterId: successorClusterId(clusterId, clusterId),
    replacedClusterId: clusterId,
  };
  const returnLeft = await restore(taken, taken, skipped ? { predecessors: skipped } : {});
  const successor = clientOf(sim, rng, taken);
  const put = () => successor.send({ kind: 'put', key: 'new', value: 'new' }, { ms: SETTLING_MS, noRetries: false });
  if ((await put()).kind !== 'written') throw new Error('The successor takes no write');
  const successorId = idOf(taken[0]);
  await returnLeft();
  const unstopped = () => left.find((node) => !isStopped(node));
  await sim.eventually(STOPPING_MS, () => unstopped() && `${unstopped().nodeId} has not stopped (${links})`);
  await expectRefusals(sim, rng, left);
  sim.count(links === 'hearsay' ? 'stopped by a member' : 'stopped by the successor');
  wires.release();
  for (const one of taken) for (const other of left) sim.disconnect(one.nodeId, other.nodeId);

  // The successor restarts beside the replaced nodes, serves, and reports them.
  await restart(taken);
  const reports = (node) => node.parts?.cluster.succession.predecessors.some((each) => each.isStopped);
  await sim.eventually(SETTLING_MS, () => (taken.some(reports) ? undefined : 'The successor reports no predecessor'));
  if (taken.some(isStopped) || (await put()).kind !== 'written') throw new Error('The successor has stopped');

  // The state is durable without the successor, and reaches the members that return later.
  for (const node of [...taken, ...left]) node.kill(true);
  await startAll(left);
  await expectRefusals(sim, rng, left);
  const successorDisks = taken.map((node) => node.swapDisk(disks.get(node)));
  await startAll(taken);
  await sim.eventually(STOPPING_MS, () => (taken.every(isStopped) ? undefined : 'A former member has not stopped'));
  const saved = await backUp(sim.nodes);
  const missing = await archive.missingKeys(saved.backup.id, [...kept.keys()]);
  if (missing.length > 0) throw new Error(`The backup of the replaced cluster lacks ${missing}`);

  // One member is told. Another is down, and must not stop the others again when it returns.
  const [told, absent] = left;
  absent.kill(true);
  await backupSource({ clock, wires, nodes: [told] }, rng, { name: 'admin' })
    .node(told.nodeId)
    .reinstate(successorId);
  await restart([told, absent]);
  await sim.eventually(SETTLING_MS, () => (sim.nodes.some(isStopped) ? 'A member is not reinstated' : undefined));
  if (taken.length === 1) {
    // The successor does not stop the cluster again, and reports that it serves.
    const own = taken[0].swapDisk(successorDisks[0]);
    await taken[0].start();
    const serves = () => taken[0].parts?.cluster.succession.predecessors.some((each) => !each.isStopped);
    await sim.eventually(SETTLING_MS, () => (serves() ? undefined : 'The successor misses the reinstated cluster'));
    await sim.pause(STOPPING_MS);
    if (left.some(isStopped)) throw new Error('The successor has stopped a reinstated node');
    taken[0].swapDisk(own);
    await taken[0].start();
    sim.count('replaced with a quorum');
  } else sim.count('replaced without a quorum');
  await checkKeys(sim, kept);
  sim.count('reinstated');
};

export const replaced = {
  kind: 'fault',
  weight: 0.3,
  hosts: [3, 5],
  groups: [1, 24],
  excludes: { ...ONE_HISTORY, restored: 'Its successors derive their IDs from a cluster without a predecessor' },
  attach: (sim, rng) => ({ prepare: () => replaceAndReinstate(sim, rng) }),
  events: {
    common: ['reinstated'],
    rare: ['stopped by the successor', 'stopped by a member', 'replaced with a quorum', 'replaced without a quorum'],
  },
};
