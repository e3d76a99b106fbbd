// Before the faults, the cluster is backed up, and replaced by one that is restored from a plan.

import { MemoryFileSystem } from 'nori-io/memory';
import type { Rng } from 'nori-testkit';
import { takeBackup } from '../../../../src/backup/take/take-backup.js';
import { META_GROUP } from '../../../../src/domain/cluster/groups.js';
import { toHex } from '../../../../src/domain/codec/hex.js';
import type { Version } from '../../clients/requesters.js';
import { dataGroups, keyIn, metaState, placementProblem } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { runCheck } from '../repair/consistency-checks.js';
import { BackupArchive } from './backup-archive.js';
import { backupSource } from './backup-source.js';

const SETTLING_MS = 120_000;
/** Longer than the elections of a short run, of which the terms allow one per second. */
const BETWEEN_RUNS_MS = 10_000;
const MEETING_MS = 4000;

/** Gives a node a disk with its share. @returns its former disk */
type Restore = (node: SimulatedNode) => Promise<MemoryFileSystem>;

/** Writes one key in each group. */
export const writeKeys = async (sim: Simulation, prefix: string): Promise<Map<string, Version>> => {
  const caller = sim.newCaller('forwarded');
  const versions = new Map<string, Version>();
  for (const group of dataGroups(sim)) {
    const key = keyIn(sim, group, prefix);
    versions.set(key, (await caller.sendUntilDone({ kind: 'put', key, value: prefix })).version);
  }
  return versions;
};

export const checkKeys = async (sim: Simulation, versions: ReadonlyMap<string, Version>): Promise<void> => {
  const caller = sim.newCaller('forwarded');
  for (const [key, { term, index }] of versions) {
    const { version } = await caller.sendUntilDone({ kind: 'get', key, consistency: 'linearizable' });
    if (version?.term !== term || version.index !== index) throw new Error(`${key} has lost version ${term}.${index}`);
  }
};

export const startAll = (nodes: readonly SimulatedNode[]): Promise<unknown> =>
  Promise.all(nodes.map((node) => node.start()));

/** The whole cluster is wiped, and the same plan is run again. */
const runTwice = async (sim: Simulation, restore: Restore): Promise<void> => {
  await startAll(sim.nodes);
  const first = await writeKeys(sim, 'twice');
  for (const node of sim.nodes) node.kill(true);
  await sim.pause(BETWEEN_RUNS_MS);
  for (const node of sim.nodes) await restore(node);
  await startAll(sim.nodes);
  for (const [key, { term }] of await writeKeys(sim, 'twice')) {
    if (term <= first.get(key)!.term) throw new Error(`The second run of a plan writes ${key} in term ${term} again`);
  }
  sim.count('plan run twice');
};

/**
 * A member that has acknowledged writes is restored again, and starts beside one that has never run and so cannot tell.
 * These two would be a quorum without those writes.
 */
const restoreMemberAgain = async (sim: Simulation, rng: Rng, restore: Restore): Promise<Map<string, Version>> => {
  const [wiped, late, ...others] = rng.shuffle(sim.nodes);
  await startAll([wiped!, ...others]);
  const written = await writeKeys(sim, 'voted');
  const isRegistered = (): boolean => !metaState(sim)!.awaitsFirstStart(wiped!.nodeId);
  await sim.eventually(SETTLING_MS, () => (isRegistered() ? undefined : `${wiped!.nodeId} does not register`));
  wiped!.kill(true);
  await sim.pause(rng.range(0, 5000));
  const original = await restore(wiped!);
  // No replica votes just after its start. These two meet after that time, and a moment before they meet the others.
  const othersAfterMs = MEETING_MS + rng.range(0, 500);
  sim.wires.hold(late!.nodeId, wiped!.nodeId, MEETING_MS);
  for (const { nodeId } of others) for (const to of [wiped!, late!]) sim.wires.hold(nodeId, to.nodeId, othersAfterMs);
  void startAll([wiped!, late!]);
  for (let waitedMs = 0; wiped!.failure === undefined; waitedMs += 10) {
    const led = dataGroups(sim).find((group) => wiped!.parts?.opened.log.leaderOf(group) !== undefined);
    if (led !== undefined) throw new Error(`The second ${wiped!.nodeId} has joined a quorum of group ${led}`);
    if (waitedMs > SETTLING_MS) throw new Error(`The second ${wiped!.nodeId} is not refused`);
    await sim.pause(10);
  }
  if (wiped!.failure!.code !== 'DATA_OUTDATED') throw wiped!.failure;
  wiped!.swapDisk(original);
  await wiped!.start();
  // The late member has met only the second log. It rightly refuses the first until the meta group has told it which
  // one is registered, so the cluster cannot spare a third node before that.
  const isKnown = (): boolean => late!.parts?.cluster.meta.state.awaitsFirstStart(wiped!.nodeId) === false;
  await sim.eventually(SETTLING_MS, () => (isKnown() ? undefined : `${late!.nodeId} learns of no registration`));
  sim.count('second copy refused');
  return written;
};

/**
 * Backs up the running cluster, and replaces it by a restored one. One member may still be absent afterwards.
 * @returns the final check
 */
const startFromRestore = async (sim: Simulation, rng: Rng): Promise<() => Promise<void>> => {
  const { clock } = sim;
  const archive = new BackupArchive(sim, rng.fork());
  const clusterId = toHex(sim.nodes[0]!.service!.cluster().clusterId);
  archive.clusterId = clusterId;
  const kept = await writeKeys(sim, 'kept');
  const source = backupSource(sim, rng, { name: 'backup' });
  const randomBytes = (length: number): Uint8Array => rng.bytes(length);
  const { backup } = await archive.write((writer) => takeBackup({ source, writer, clusterId, clock, randomBytes }));

  const hasZones = rng.chance(0.5) && !sim.profile.has.zones;
  for (const [at, node] of sim.nodes.entries()) {
    node.kill(true);
    node.zone ||= hasZones ? `zone${at % 3}` : '';
  }
  const members = sim.nodes.map(({ nodeId, zone }) => ({ id: nodeId, zone, workers: 1 }));
  const plan = await archive.plan(backup.id, members, sim.groups);
  const restore: Restore = async (node) => node.swapDisk(await archive.restore(plan, node.nodeId));
  for (const node of sim.nodes) {
    await restore(node);
    await sim.pause(rng.range(0, 1500));
  }

  const start = rng.pick(['together', 'late', 'empty', 'twice', 'member again'] as const);
  sim.log(`${backup.id} is restored into ${members.length} nodes, and started: ${start}`);
  if (start === 'twice') await runTwice(sim, restore);
  else if (start === 'member again') for (const each of await restoreMemberAgain(sim, rng, restore)) kept.set(...each);
  else if (start === 'together') {
    await startAll(sim.nodes);
    await checkKeys(sim, kept);
    await sim.pause(5000);
    const copying = sim.nodes.find(
      (node) => node.metric('raft_snapshots_installed_total') + node.snapshotsInstalled > 0,
    );
    if (copying !== undefined) throw new Error(`The restored ${copying.nodeId} has installed a snapshot`);
    sim.count('started without snapshots');
  } else {
    const [absent, ...others] = rng.shuffle(sim.nodes);
    if (start === 'empty') absent!.swapDisk(new MemoryFileSystem());
    await startAll(others);
    sim.background(sim.pause(rng.range(0, 4000)).then(() => sim.restart(absent!)));
    sim.count(`member starts ${start}`);
  }

  return async () => {
    await checkKeys(sim, kept);
    await sim.eventually(SETTLING_MS, () => placementProblem(sim));
    const groups = [META_GROUP, ...dataGroups(sim)];
    const results = await runCheck(rng.pick(sim.nodes), { groups, bytesPerSecond: 0, repair: false });
    const unequal = groups.find((group) => results.find((each) => each.group === group)?.verdict !== 'equal');
    if (unequal !== undefined) throw new Error(`The check of the restored group ${unequal} does not report equal`);
    sim.count('check passed');
  };
};

export const ONE_HISTORY = { appliedLog: 'The applied log models one cluster, which begins with an empty store' };

export const restored: Feature = {
  kind: 'fault',
  weight: 0.5,
  hosts: [3, 7],
  groups: [1, 24],
  excludes: ONE_HISTORY,
  attach(sim, rng) {
    let checkRestored: () => Promise<void>;
    return { prepare: async () => (checkRestored = await startFromRestore(sim, rng)), check: () => checkRestored() };
  },
  events: {
    common: ['check passed'],
    rare: [
      ...['started without snapshots', 'member starts late', 'member starts empty'],
      ...['plan run twice', 'second copy refused'],
    ],
  },
};
