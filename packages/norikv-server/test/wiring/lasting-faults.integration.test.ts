// Pairs of faults that do not end, on real nodes in virtual time. The fittest replica must lead (docs/rules.md, 34).
import { afterEach, describe, expect, test } from 'vitest';
import { groupIdAt } from '../../src/domain/cluster/groups.js';
import { filesBelow } from '../encryption-keys.js';
import { VirtualCluster } from './virtual-cluster.js';
import { put, write } from './watcher.js';

const GROUP = groupIdAt(0);
const KEYS = Array.from({ length: 8 }, (_, i) => `key ${i}`);
const VALUE_BYTES = 16 * 1024;
/** Uncompressed, so that a value can be found in its table. Spread leaders do not follow the load reports. */
const OPTIONS = { compression: 'none', diskReads: 'sync', ballastBytes: 256 * 1024, leaderPlacement: 'spread' };

let cluster: VirtualCluster;
afterEach(() => cluster.close());

const pass = (ms) => cluster.clock.advanceAsync(ms);
const opened = (id) => cluster.nodes[id].parts.opened;
const valueFor = (key) => key.padEnd(VALUE_BYTES, '.');
const leader = () =>
  Object.keys(cluster.nodes).find((id) => cluster.nodes[id].isRunning && opened(id).store.leads(GROUP));

/** Resolves with the leader and its followers. */
const start = async (options = {}) => {
  cluster = new VirtualCluster(3, 1, OPTIONS);
  await cluster.bootstrap({ n1: options, n2: options, n3: options });
  for (const key of KEYS) await write(cluster, 'n1', put(key, valueFor(key)));
  await pass(3000);
  for (const { service } of Object.values(cluster.nodes)) await cluster.settle(service.flush());
  return [leader(), ...Object.keys(cluster.nodes).filter((id) => id !== leader())];
};

/** Another program takes all free space, and only the log can use the ballast's. */
const fill = async (...ids) => {
  for (const id of ids) {
    const { disk } = cluster.nodes[id];
    disk.capacityBytes = 2 ** 40;
    disk.capacityBytes -= await disk.freeBytes('/data');
    opened(id).log.releaseBallast();
    disk.inject({ on: 'create', path: '.sst', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  }
  await pass(1000);
  // The ballast does not return, whatever the node deletes.
  for (const id of ids) cluster.nodes[id].disk.freeBytes = async () => 0;
};

const damage = async (id) => {
  const { disk } = cluster.nodes[id];
  const [path, bytes] = [...(await filesBelow(disk, '/data'))].find(
    ([name, bytes]) => name.endsWith('.sst') && bytes.includes(valueFor(KEYS[0])),
  );
  const file = disk.openSync(path, 'write');
  file.writeSync(new Uint8Array(8), bytes.indexOf(valueFor(KEYS[0])) + VALUE_BYTES / 2);
  file.closeSync();
  expect(() => opened(id).store.storage.get(GROUP, Buffer.from(KEYS[0]))).toThrow();
};

const skew = async (id) => {
  cluster.nodes[id].clock.jumpWallTime(3_600_000);
  await cluster.until(() => cluster.nodes[id].service.status().problems.some(({ code }) => code === 'CLOCKS_APART'));
};

/** Within `ms`, one of these nodes leads. It then keeps its term, and serves every key. */
const expectLeader = async (ids, ms = 2000) => {
  await pass(ms);
  const id = leader();
  expect(ids).toContain(id);
  const term = opened(id).log.leaderTerm(GROUP);
  await pass(20_000);
  expect(opened(id).log.leaderTerm(GROUP)).toBe(term);
  expect((await cluster.keys(id)).filter((key) => KEYS.includes(key))).toEqual(KEYS);
};

describe('lasting faults', { timeout: 60_000 }, () => {
  test('a damaged leader hands over to a full disk (rule 34)', async () => {
    const [first, ...others] = await start();
    await fill(first, ...others);
    await damage(first);
    await expectLeader(others);
  });

  test('a damaged leader hands over to a wrong clock on the only other node (rule 34)', async () => {
    const [first, second, third] = await start();
    await skew(second);
    cluster.nodes[third].kill();
    await fill(first);
    await damage(first);
    await expectLeader([second]);
  });

  test('a damaged leader hands over to a full disk that lacks a link (rule 34)', async () => {
    const [first, second, third] = await start();
    await fill(first, second, third);
    cluster.partition(second, [third]);
    await pass(12_000);
    await damage(first);
    await expectLeader([second, third]);
  });

  test('a full leader hands over to a wrong clock, which takes writes (rule 34)', async () => {
    const [first, second, third] = await start();
    await skew(second);
    opened(third).log.rebuild.setDamaged(GROUP, true);
    await fill(first);
    await expectLeader([second]);
    await cluster.put(first, ['later']);
  });

  test('after the leader dies, a full disk leads and not a damaged replica (rule 34)', async () => {
    const [first, second, third] = await start();
    await fill(first, second, third);
    await damage(second);
    // Only the damaged replica can win the election.
    cluster.partition(first, [third]);
    await cluster.settle(
      opened(first)
        .log.control(GROUP)
        .add([opened(first).log.control(GROUP).group.replicaId], 'voter'),
    );
    cluster.nodes[first].kill();
    await expectLeader([third], 8000);
  });

  test('a leader that stops hands over to a full disk (rule 34)', async () => {
    const [first, ...others] = await start();
    await fill(first, ...others);
    expect(await cluster.settle(opened(first).log.transferLeaderships())).toMatchObject({ kept: 0 });
    await expectLeader(others, 100);
  });

  test('a leader whose flushes fail hands over (rule 34)', async () => {
    const [first, ...others] = await start();
    const times = Number.POSITIVE_INFINITY;
    cluster.nodes[first].disk.inject({ on: 'write', path: '/tables/', code: 'IO_FAILED', times });
    for (let i = 0; opened(first).store.storage.refusal === undefined; i++) {
      void write(cluster, first, put(`later ${i}`, valueFor(''))).catch(() => {});
      await pass(200);
    }
    await expectLeader(others);
    await cluster.put(others[0], ['last']);
  });

  test('a full leader sends a snapshot to the replica that its quorum needs (rule 34)', async () => {
    const [first, second, third] = await start();
    const disk = cluster.nodes[third].kill();
    await pass(3000);
    await cluster.put(first, ['missed']);
    await cluster.settle(cluster.nodes[first].service.flush());
    // A full disk drops the log that it has kept for the absent node.
    await fill(first);
    cluster.nodes[second].kill();
    await pass(5000);
    cluster.start(third, { disk });
    await expectLeader([first, third], 15_000);
  });

  test('a diverged leader hands over to a damaged replica, and takes over from none (rule 34)', async () => {
    const [first, ...others] = await start();
    for (const id of others) opened(id).log.rebuild.setDamaged(GROUP, true);
    opened(first).log.rebuild.setDamaged(GROUP, true, 'diverged');
    await expectLeader(others);
    for (const id of others) await cluster.settle(opened(id).log.transferLeaderships());
    expect(others).toContain(leader());
  });

  test('below feature level 16, full disks neither take over nor serve a repair (rule 30)', async () => {
    const [first, ...others] = await start({ config: { holdFeatureLevel: 15 } });
    await fill(first, ...others);
    await damage(first);
    await pass(5000);
    expect(leader()).toBe(first);
    expect(cluster.nodes[first].logs.at(-1)).toContain('out of disk space');
  });

  test('a full disk with the only intact replica repairs the others, which then take writes (rule 34)', async () => {
    const [first, ...others] = await start();
    await fill(first);
    // This key gets into no table of the full disk.
    await cluster.put(others[0], ['unflushed']);
    for (const id of others) await damage(id);
    await expectLeader(others, 12_000);
    await cluster.put(first, ['later']);
    expect(await cluster.keys(first)).toEqual([...KEYS, 'later', 'unflushed']);
  });
});
