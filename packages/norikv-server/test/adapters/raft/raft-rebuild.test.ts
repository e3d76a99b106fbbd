// OpenedStore.rebuild on real stores, logs and tables.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { PausedReplica } from '../../../src/ports/replica-rebuild.js';
import { StoreCluster } from '../../core/store-cluster.js';

const NODES = ['n1', 'n2', 'n3'];
const [GROUP, OTHER_GROUP] = [asGroupId(1), asGroupId(2)];
const VALUE = Uint8Array.of(7);

let cluster: StoreCluster;

beforeEach(async () => {
  cluster = new StoreCluster(() => NODES);
  await cluster.start(...NODES);
  const { log } = cluster.node('n1');
  await cluster.complete(Promise.all([log.awaitLeader(GROUP), log.awaitLeader(OTHER_GROUP)]));
  for (const group of [GROUP, OTHER_GROUP]) cluster.put(group, VALUE);
  await cluster.pass(1000);
});

afterEach(() => cluster.close());

const leaderOf = (group = GROUP): string | undefined => NODES.find((id) => cluster.node(id).store.leads(group));
const indexOn = (nodeId: string): number => cluster.node(nodeId).store.position(GROUP)!.index;
const pause = async (nodeId: string): Promise<PausedReplica> =>
  (await cluster.complete(cluster.node(nodeId).rebuild.pause(GROUP)))!;

/** Stages a snapshot of one node's replica on another node. */
const copy = async (from: string, to: string): Promise<Parameters<PausedReplica['replace']>> => {
  const { store, log } = cluster.node(from);
  const { term, index } = store.position(GROUP)!;
  const position = { term, index, config: log.control(GROUP)!.config };
  const snapshot = store.snapshots.take(GROUP, position);
  const staged = await cluster.complete(cluster.node(to).store.snapshots.stage(GROUP, snapshot.read(0)));
  snapshot.release();
  return [position, staged];
};

/** Makes the next apply on a node find corruption, after it has applied `intactEntries`. */
const corruptNextApply = (nodeId: string, intactEntries = 0): void => {
  const { store } = cluster.node(nodeId);
  vi.spyOn(store.applier, 'applyAll').mockImplementationOnce((group, entries) => {
    store.applier.applyAll(group, entries.slice(0, intactEntries));
    throw new NodeError('CORRUPTION', 'A block has a wrong checksum.');
  });
};

test('a damaged replica hands over only its own group, and leads again once it is repaired', async () => {
  cluster.node('n1').rebuild.setDamaged(GROUP, true);
  cluster.node('n2').rebuild.setDamaged(GROUP, true);
  await cluster.pass(300);
  expect([leaderOf(), leaderOf(OTHER_GROUP)]).toEqual(['n3', 'n1']);
  cluster.node('n1').rebuild.setDamaged(GROUP, false);
  await cluster.pass(4000);
  expect(leaderOf()).toBe('n1');
});

test('a node is eligible only when neither its clock nor its storage rules it out', async () => {
  const { log } = cluster.node('n1');
  log.setLeaderEligible(false, 'storage');
  log.setLeaderEligible(true, 'clock');
  await cluster.pass(4000);
  expect(leaderOf()).not.toBe('n1');
  log.setLeaderEligible(true, 'storage');
  await cluster.pass(10_000);
  expect(leaderOf()).toBe('n1');
});

test('corruption halts one replica, whose write has an unknown outcome, until its state is replaced', async () => {
  const { log, rebuild } = cluster.node('n1');
  corruptNextApply('n1');
  const write = cluster.put(GROUP, VALUE);
  await cluster.pass(50);
  expect([write.outcome, rebuild.isHalted(GROUP)]).toEqual(['COMMIT_TIMEOUT', true]);
  expect(leaderOf()).not.toBe('n1');
  await expect(log.readBarrier(GROUP)).rejects.toMatchObject({ code: 'UNAVAILABLE' });
  const otherWrite = cluster.put(OTHER_GROUP, VALUE);
  await cluster.pass(10_000);
  expect([otherWrite.outcome, log.health.catchingUp, log.stalenessMs(GROUP)]).toEqual(['written', 0, Infinity]);

  const paused = await pause('n1');
  expect(await cluster.complete(paused.replace(...(await copy('n2', 'n1'))))).toBe(true);
  expect([rebuild.isHalted(GROUP), indexOn('n1')]).toEqual([false, indexOn('n2')]);
  await cluster.complete(log.readBarrier(GROUP));
});

test('a copy is refused if it is older than the entries that a failed batch has applied', async () => {
  const older = await copy('n2', 'n3');
  corruptNextApply('n3', 1);
  cluster.put(GROUP, VALUE);
  await cluster.pass(500);
  const paused = await pause('n3');
  expect(paused.appliedIndex).toBe(older[0].index + 1);
  expect(await cluster.complete(paused.replace(...older))).toBe(false);
  expect(cluster.node('n3').rebuild.isHalted(GROUP)).toBe(true);
});

test('a replica is replaced while the storage holds back its applies', async () => {
  const { store } = cluster.node('n3');
  vi.spyOn(store.applier, 'writable').mockReturnValue(new Promise(() => {}));
  cluster.put(GROUP, VALUE);
  await cluster.pass(500);
  expect(indexOn('n3')).toBeLessThan(indexOn('n1'));
  const paused = await pause('n3');
  expect(await cluster.complete(paused.replace(...(await copy('n1', 'n3'))))).toBe(true);
  expect(indexOn('n3')).toBe(indexOn('n1'));
});

test('entries that wait for a paused replica do not ask for flushes', async () => {
  const { store, log } = cluster.node('n3');
  const paused = await pause('n3');
  cluster.put(GROUP, VALUE);
  await cluster.complete(store.storage.flush());
  await cluster.pass(2000);
  expect(log.stats().neededBytes).toBe(0);
  paused.resume();
  await cluster.pass(100);
  expect(log.stats().neededBytes).toBeGreaterThan(0);
});

test('a removed replica cannot be paused, and an earlier pause installs nothing', async () => {
  const { store, log, rebuild } = cluster.node('n3');
  const paused = await pause('n3');
  const staged = await copy('n1', 'n3');
  await cluster.complete(log.retire(GROUP));
  expect(await cluster.complete(paused.replace(...staged))).toBe(false);
  expect([store.isActive(GROUP), await rebuild.pause(GROUP)]).toEqual([false, undefined]);
});
