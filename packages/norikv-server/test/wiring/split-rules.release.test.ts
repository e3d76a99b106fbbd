// The invariants of a split (docs/rules.md, 23), on real nodes in virtual time. Each has a mutant in split-mutants.ts.
import { describe, expect, onTestFinished, test } from 'vitest';
import { AtomicFile } from '../../src/adapters/storage/atomic-file.js';
import { LsmStorage } from '../../src/adapters/storage/lsm-storage.js';
import { encodeMetaFile } from '../../src/core/meta/meta-group.js';
import { SplitParticipant } from '../../src/core/split/split-participant.js';
import { META_GROUP } from '../../src/domain/cluster/groups.js';
import { ONLY_GROUP } from '../../src/domain/cluster/split-state.js';
import { NodeError } from '../../src/domain/node-error.js';
import { get, put, scanAll, text } from '../core/fixture.js';
import { deleteOf, incrementOf, putOf, touchOf, transact } from '../core/txns.js';
import { filesBelow, filesWith, KEY_A } from '../encryption-keys.js';
import { NEW_GROUPS, SplitCluster } from './split-cluster.js';
import {
  around,
  holdBeforeCommit,
  holdBeforeSeal,
  holdFiles,
  isSealed,
  keysOn,
  leaderOf,
  storedOn,
} from './split-steps.js';
import { TransactCluster } from './transact-cluster.js';
import { isReady } from './virtual-cluster.js';
import { syncedWatcher, write } from './watcher.js';

const KEYS = Array.from({ length: 24 }, (_, i) => `key ${String(i).padStart(2, '0')}`);
const STORE = '/data/store-0';
const HOUR_MS = 3_600_000;

const start = async (size: number, options = {}, nodeOptions = {}): Promise<SplitCluster> => {
  const cluster = await SplitCluster.start(size, options, nodeOptions);
  onTestFinished(() => cluster.close());
  await cluster.put('n1', KEYS);
  return cluster;
};

const othersOf = (cluster: SplitCluster, id: string): string[] => Object.keys(cluster.nodes).filter((it) => it !== id);

const machinesOn = ({ parts: { opened } }) =>
  Array.from(opened.store.activeGroups(), (group) => opened.store.settledMachine(group));

/** Resolves with whether the call has succeeded within that time. */
const succeeds = async (cluster: SplitCluster, call: Promise<unknown>, withinMs: number): Promise<boolean> => {
  const outcomes: unknown[] = [];
  call.then((result) => outcomes.push(result)).catch(() => {});
  await cluster.clock.advanceAsync(withinMs);
  return outcomes.length > 0;
};

/** Like `untilSplit`, but a node that exits or hangs fails an assertion. */
const expectSplit = async (cluster: SplitCluster, keys = KEYS): Promise<void> => {
  await expect(cluster.untilSplit()).resolves.toBeUndefined();
  expect(Object.values(cluster.nodes).flatMap(({ failure }) => failure ?? [])).toEqual([]);
  expect(await cluster.keys('n1')).toEqual(keys);
};

const expectOnAll = async (cluster: SplitCluster, keys: readonly string[]): Promise<void> => {
  await cluster.clock.advanceAsync(1000);
  for (const node of cluster.running) expect(await cluster.settle(keysOn(node))).toEqual(keys);
};

/** Long values that do not compress. */
const bulk = (count: number) =>
  Array.from({ length: count }, (_, i) => {
    const value = Array.from({ length: 1500 }, (_, at) =>
      Math.sin(i * 1500 + at)
        .toString(36)
        .slice(-5),
    ).join('');
    return putOf(`bulk ${String(i).padStart(3, '0')}`, value);
  });

describe('the new groups', () => {
  test('have the deletes, touches and expiries that follow the copy (rule 23)', async () => {
    const cluster = await start(1);
    const watcher = await syncedWatcher(cluster, 'n1', { prefixes: [''], expiries: true });
    await write(cluster, 'n1', putOf('touched', 'value', HOUR_MS), putOf('expiring', 'value', 3000));
    const { release } = await holdBeforeSeal(cluster);
    await write(cluster, 'n1', deleteOf(KEYS[0]), putOf(KEYS[1], 'new', HOUR_MS), touchOf('touched', 2 * HOUR_MS));
    await cluster.until(() => watcher.batches.some(({ changes }) => changes.some(({ kind }) => kind === 'expire')));
    const before = await storedOn(cluster.nodes.n1);
    release();
    await expectSplit(cluster, [...KEYS.slice(1), 'touched']);
    expect(await storedOn(cluster.nodes.n1)).toEqual(before);
  });

  test('have the keys of a snapshot that a replica installs after its copy (rule 23)', async () => {
    const cluster = await start(3, { replaceAfterMs: 0, historyBytes: 0 });
    const { release } = await holdBeforeSeal(cluster);
    const [late] = othersOf(cluster, leaderOf(cluster));
    const { group } = cluster.nodes[late].parts.opened.log.control(ONLY_GROUP);
    const receiveAgain = around(group, 'receive', () => undefined);
    const leader = cluster.nodes[leaderOf(cluster)];
    const writes = bulk(40);
    await write(cluster, leaderOf(cluster), ...writes);
    await cluster.settle(leader.service.flush());
    const raft = leader.parts.opened.log.control(ONLY_GROUP).group;
    await cluster.until(() => raft.status().firstIndex > group.status().lastIndex + 1);
    receiveAgain();
    await cluster.until(() => group.appliedIndex === raft.appliedIndex);
    release();
    const keys = [...writes.map(({ key }) => text(key)), ...KEYS];
    await cluster.untilSplit();
    await expectOnAll(cluster, keys);
  });

  test('return the results of earlier writes to their retries (rule 23)', async () => {
    const cluster = await start(1);
    const increment = (key: string, at: number) => {
      const identity = { clientId: at.toString(16).padStart(32, '0'), sequence: 1, floor: 1, ageMs: 0 };
      return transact(cluster.nodes.n1.forwarder, { writes: [incrementOf(`${key} counter`, 1n)] }, { identity });
    };
    const results = await cluster.settle(Promise.all(KEYS.map(increment)));
    await cluster.split();
    expect(await cluster.settle(Promise.all(KEYS.map(increment)))).toEqual(results);
  });

  test('keep the time and the expiry horizon (rule 23)', async () => {
    const cluster = await start(1);
    await syncedWatcher(cluster, 'n1', { prefixes: [''], expiries: true });
    await cluster.put('n1', [KEYS[0]]);
    const { commit } = await holdBeforeCommit(cluster);
    const [{ timeMs, horizonMs, expiriesSince }] = machinesOn(cluster.nodes.n1);
    const inherited: unknown[] = [];
    around(Object.getPrototypeOf(cluster.nodes.n1.parts.opened.log), 'start', (startLog, store) => {
      inherited.push(...Array.from(store.activeGroups(), (group) => store.position(group)));
      expect(inherited).toMatchObject(new Array(NEW_GROUPS).fill({ timeMs, horizonMs, expiriesSince }));
      return startLog();
    });
    await commit();
    await expectSplit(cluster);
    expect([inherited.length, horizonMs > 0]).toEqual([NEW_GROUPS, true]);
  });

  test('write in higher terms and at higher indexes, although the sealed group has elected further leaders (rule 23)', async () => {
    const cluster = await start(3);
    for (const key of KEYS) await cluster.put('n1', [key]);
    const { commit } = await holdBeforeCommit(cluster);
    const replicaOn = (id: string) => cluster.nodes[id].parts.opened.log.control(ONLY_GROUP).group;
    const { term, appliedIndex } = replicaOn('n1');
    while (replicaOn('n1').term < term + 3) {
      const leader = leaderOf(cluster);
      cluster.start(leader, { disk: cluster.nodes[leader].kill() });
      await cluster.until(() => cluster.running.every(isSealed) && leaderOf(cluster) !== undefined);
      await cluster.clock.advanceAsync(100);
    }
    const lastTerm = replicaOn('n1').term;
    await commit();
    await expectSplit(cluster);
    const versions = await cluster.settle(Promise.all(KEYS.map((key) => put(cluster.nodes.n1.forwarder, key, ''))));
    expect(versions.filter(({ term, index }) => term <= lastTerm || index <= appliedIndex)).toEqual([]);
  });

  test.each([
    ['commit a part that is decided, but not resolved', 'propose', 'resolve', ['a', 'b']],
    ['drop a part that is not decided', 'write', 'decide', []],
  ])('end transactions as a restore does: they %s (rule 23)', async (_what, method, lostStep, expected) => {
    const cluster = await TransactCluster.start(1, 1);
    onTestFinished(() => cluster.close());
    const { store } = cluster.nodes.n1.parts.opened;
    let isLost = false;
    around(store.writes, method, (propose, _group, { kind }) => {
      isLost ||= kind === lostStep;
      return kind === lostStep ? undefined : propose();
    });
    const insert = async (tx): Promise<void> => {
      if (isLost) throw new Error('Not again.');
      await tx.count();
      for (const key of ['a', 'b']) tx.put(key, '');
    };
    cluster
      .client()(insert)
      .catch(() => {});
    await cluster.until(() => isLost);
    expect(store.tableOf(ONLY_GROUP).parts.size).toBe(1);
    const begin = { type: 'begin-split', attempt: 0, groupCount: NEW_GROUPS };
    await cluster.settle(cluster.nodes.n1.parts.cluster.metaClient.propose(begin, 5000));
    await cluster.until(() => cluster.nodes.n1.parts.router?.groupCount === NEW_GROUPS && isReady(cluster.nodes.n1));
    expect(await keysOn(cluster.nodes.n1)).toEqual(expected);
    expect(machinesOn(cluster.nodes.n1).filter(({ txns }) => !txns.isEmpty)).toEqual([]);
  });

  test('halt a replica whose first entries need unreadable data', async () => {
    const cluster = await start(3, { diskReads: 'sync' });
    const { commit } = await holdBeforeCommit(cluster);
    const disk = cluster.nodes.n3.kill();
    await commit();
    await cluster.untilSplit();
    await cluster.settle(put(cluster.nodes.n1.forwarder, 'new', '', { ifAbsent: true }));
    await cluster.clock.advanceAsync(1000);
    const restore = around(LsmStorage.prototype, 'get', () => {
      restore();
      throw new NodeError('CORRUPTION', 'A block has a wrong checksum.');
    });
    cluster.start('n3', { disk });
    await cluster.untilSplit();
    await cluster.clock.advanceAsync(3000);
    await expectOnAll(cluster, [...KEYS, 'new']);
  });
});

describe('the commit', () => {
  const expectNoCommit = async (cluster: SplitCluster): Promise<void> => {
    const { meta } = cluster.nodes.n1.parts.cluster;
    await cluster.until(() => meta.state.split.phase === 'done' || cluster.running.every(isSealed), 5);
    await cluster.clock.advanceAsync(1000);
    expect(meta.state.split.phase).toBe('copying');
  };

  test.each([
    ['its copy', `${STORE}/split/`],
    ['its seal', '/data/NORIKV'],
  ])('waits until every replica has stored %s (rule 23)', async (_what, prefix) => {
    const cluster = await start(3);
    const { release } = await holdBeforeSeal(cluster);
    const resume = holdFiles(cluster.nodes.n3, ({ kind, path }) => kind === 'datasync' && path.startsWith(prefix));
    release();
    await expectNoCommit(cluster);
    resume();
    await expectSplit(cluster);
  });

  test('waits until every replica has the attempt in its meta file', async () => {
    const cluster = await start(3);
    const resume = holdFiles(cluster.nodes.n3, ({ path }) => path.startsWith(`${STORE}/meta`));
    await cluster.begin();
    await expectNoCommit(cluster);
    resume();
    await expectSplit(cluster);
  });

  test('needs one position: a write between the seals ends the attempt (rule 23)', async () => {
    const cluster = await start(3);
    const { release } = await holdBeforeSeal(cluster);
    const { forwarder, parts } = cluster.nodes[leaderOf(cluster)];
    // As a new leader would, which knows nothing of the attempt.
    around(parts.opened.store.writes, 'pause', () => () => {});
    let seals = 0;
    around(SplitParticipant.prototype, 'seal', (seal) =>
      ++seals === 3 ? put(forwarder, 'late', '').then(seal) : seal(),
    );
    release();
    await cluster.untilSplit();
    await expectOnAll(cluster, [...KEYS, 'late']);
    expect(cluster.splitOf().failedAttempts).toBe(1);
  });

  test('waits while the group has a member that the placement lacks', async () => {
    const cluster = await start(3);
    const control = cluster.nodes[leaderOf(cluster)].parts.opened.log.control(ONLY_GROUP);
    await cluster.settle(control.add([9], 'learner'));
    await cluster.begin();
    await cluster.clock.advanceAsync(2000);
    expect(cluster.splitOf().phase).toBe('copying');
    await cluster.settle(control.remove(9));
    await expectSplit(cluster);
  });
});

describe('a sealed replica', () => {
  test('has first applied all that was acknowledged (rule 23)', async () => {
    const cluster = await start(3);
    const { participants } = await holdBeforeSeal(cluster);
    const [slow] = othersOf(cluster, leaderOf(cluster));
    const stall = new Promise((resolve) => cluster.clock.setTimer(300, () => resolve(catchUp())));
    const catchUp = around(cluster.nodes[slow].parts.opened.store.applier, 'writable', () => stall);
    const { index } = await cluster.settle(put(cluster.nodes[leaderOf(cluster)].forwarder, 'late', ''));
    const { attempt } = cluster.splitOf();
    const sealAndReport = (member) => member.seal(attempt).then(() => member.report(attempt));
    const reports = await cluster.settle(Promise.allSettled(participants.map(sealAndReport)));
    expect(reports.filter(({ value }) => value?.index < index)).toEqual([]);
    expect(reports.some(({ value }) => value?.index === index)).toBe(true);
  });

  test('is not sealed by the late call of an attempt that has ended', async () => {
    const cluster = await start(1);
    const { participants } = await holdBeforeSeal(cluster);
    const { attempt } = cluster.splitOf();
    await cluster.propose({ type: 'abort-split', attempt, reason: '', isFinal: false });
    await expect(cluster.settle(participants[0].seal(attempt))).rejects.toMatchObject({ code: 'UNAVAILABLE' });
    expect(isSealed(cluster.nodes.n1)).toBe(false);
  });

  test('serves no cut, and no read but an unbounded stale one, although it leads and is cut off (rule 23)', async () => {
    const cluster = await start(3);
    await holdBeforeCommit(cluster);
    // A leader that pauses first tries to hand over, and has no lease meanwhile.
    await cluster.clock.advanceAsync(2500);
    const leader = leaderOf(cluster);
    const { service, backup } = cluster.nodes[leader];
    cluster.partition(leader, othersOf(cluster, leader));
    const calls = {
      lease: get(service, KEYS[0]),
      scan: scanAll(service),
      txn: transact(service, { reads: [KEYS[0]] }),
      cut: backup.cut(),
      bounded: get(service, KEYS[0], 'stale_ok', 5000),
      stale: get(service, KEYS[0], 'stale_ok'),
    };
    const served: string[] = [];
    for (const [kind, call] of Object.entries(calls)) call.then(() => served.push(kind)).catch(() => {});
    await cluster.clock.advanceAsync(200);
    expect([served, leaderOf(cluster)]).toEqual([['stale'], leader]);
  });

  test('stays sealed after its timeout, until the meta group has decided (rule 23)', async () => {
    const cluster = await start(3);
    const { commit } = await holdBeforeCommit(cluster);
    await cluster.clock.advanceAsync(4000);
    expect(await succeeds(cluster, put(cluster.nodes.n1.forwarder, KEYS[0], ''), 1000)).toBe(false);
    expect(await commit()).toBe(true);
    await expectSplit(cluster);
  });

  test.each([1, 3])('stays sealed after a power loss of all nodes (%i) (rule 23)', async (size) => {
    const cluster = await start(size);
    const { commit } = await holdBeforeCommit(cluster);
    for (const [id, node] of Object.entries(cluster.nodes)) cluster.start(id, { disk: node.kill() });
    await cluster.clock.advanceAsync(6000);
    expect(await succeeds(cluster, put(cluster.nodes.n1.forwarder, KEYS[0], ''), 1000)).toBe(false);
    expect(await commit()).toBe(true);
    await expectSplit(cluster);
  });

  test('ends the attempt itself if its coordinator is gone', async () => {
    const cluster = await start(3);
    const { participants } = await holdBeforeSeal(cluster);
    const { attempt } = cluster.splitOf();
    await cluster.settle(Promise.allSettled(participants.map((member) => member.seal(attempt))));
    await cluster.clock.advanceAsync(4000);
    expect([cluster.splitOf().failedAttempts, cluster.running.filter(isSealed).length]).toEqual([1, 0]);
    await cluster.put('n1', [KEYS[0]]);
  });
});

describe('the layouts', () => {
  test('a node keeps its replica and starts no new one until its meta file has the commit (rule 23)', async () => {
    const cluster = await start(3);
    const { commit } = await holdBeforeCommit(cluster);
    const { n3 } = cluster.nodes;
    const { log } = n3.parts.opened;
    holdFiles(n3, ({ path }) => path.startsWith(`${STORE}/meta`));
    await commit();
    await cluster.until(() => ['n1', 'n2'].every((id) => cluster.nodes[id].parts.router?.groupCount === NEW_GROUPS));
    await cluster.clock.advanceAsync(4000);
    expect(Array.from(log.localReplicas(), ({ group }) => group)).toEqual([META_GROUP, ONLY_GROUP]);
    cluster.start('n3', { disk: n3.kill() });
    await expectSplit(cluster);
    await expectOnAll(cluster, KEYS);
  });

  test('a member that has not learned of the commit gets no part of a scan from the new groups (rule 23)', async () => {
    const cluster = await start(4);
    const { replicas } = cluster.nodes.n1.parts.cluster.meta.state.descriptorOf(ONLY_GROUP);
    const [id] = Object.keys(cluster.nodes).filter((each) => !replicas.some(({ nodeId }) => nodeId === each));
    const { forwarder, parts } = cluster.nodes[id];
    const { group } = parts.opened.log.control(META_GROUP);
    const { commit } = await holdBeforeCommit(cluster);
    const learnAgain = around(group, 'receive', () => undefined);
    await commit(replicas[0].nodeId);
    await cluster.clock.advanceAsync(4000);
    const scan = scanAll(forwarder, { deadlineMs: cluster.clock.monotonic() + 2000 });
    expect([await succeeds(cluster, scan, 2500), parts.cluster.meta.state.split.phase]).toEqual([false, 'copying']);
    learnAgain();
    await expectSplit(cluster);
    expect(await cluster.keys(id)).toEqual(KEYS);
  });

  test('a member without a replica that was down throughout gets the new groups', async () => {
    const cluster = await start(4);
    const { replicas } = cluster.nodes.n1.parts.cluster.meta.state.descriptorOf(ONLY_GROUP);
    const [id] = Object.keys(cluster.nodes).filter((each) => !replicas.some(({ nodeId }) => nodeId === each));
    const disk = cluster.nodes[id].kill();
    await cluster.begin(NEW_GROUPS, replicas[0].nodeId);
    await expect(cluster.untilSplit()).resolves.toBeUndefined();
    const node = cluster.start(id, { disk });
    await expectSplit(cluster);
    await cluster.until(() => machinesOn(node).length === NEW_GROUPS - 1);
    expect(await cluster.keys(id)).toEqual(KEYS);
  });

  test('a node with the new layout does not serve by a meta state from before the commit (rule 23)', async () => {
    const cluster = await start(3);
    const before = cluster.nodes.n3.parts.cluster.meta;
    const bytes = encodeMetaFile(before.position(), before.state);
    await cluster.split();
    const disk = cluster.nodes.n3.kill();
    await cluster.settle(new AtomicFile(disk, `${STORE}/meta`).save(bytes));
    const node = cluster.start('n3', { disk });
    await cluster.until(() => node.parts.router !== undefined);
    expect(node.parts.router.groupCount).toBe(NEW_GROUPS);
    expect(await cluster.keys('n3')).toEqual(KEYS);
  });

  test('a node that joins between the seal and the commit gets the new groups', async () => {
    const cluster = await start(3);
    const { commit } = await holdBeforeCommit(cluster);
    const node = cluster.start('n4', { config: { expect: 1 } });
    await cluster.until(() => node.parts.router !== undefined);
    expect(await commit()).toBe(true);
    await expectSplit(cluster);
    await cluster.until(() => machinesOn(node).length === NEW_GROUPS - 1);
    expect(await cluster.keys('n4')).toEqual(KEYS);
  });

  test('a node that is replaced after its copy ends the attempt, and its successor makes another', async () => {
    const cluster = await start(3);
    const { release } = await holdBeforeSeal(cluster);
    const { attempt } = cluster.splitOf();
    cluster.nodes.n3.kill();
    cluster.start('n3');
    await cluster.until(() => cluster.nodes.n1.parts.cluster.meta.state.nodes.get('n3').number > 3);
    expect(await cluster.propose({ type: 'commit-split', attempt })).toMatchObject({ ok: false });
    release();
    await expectSplit(cluster);
    await expectOnAll(cluster, KEYS);
  });

  test('the old one leaves no timer and no open file', async () => {
    const cluster = await start(3, {}, { encryptionKeys: [KEY_A] });
    const node = cluster.start('n1', { disk: cluster.nodes.n1.kill(), encryptionKeys: [KEY_A] });
    /** The paths of the open files, and the callbacks of the timers. */
    const open = new Map<object, string>();
    const untilCalled = (object, methods: readonly string[], what: string) => {
      for (const method of methods) {
        const original = object[method].bind(object);
        object[method] = () => {
          open.delete(object);
          return original();
        };
      }
      open.set(object, what);
      return object;
    };
    around(node.disk, 'open', async (openFile, path) => untilCalled(await openFile(), ['close', 'closeSync'], path));
    around(node.disk, 'openSync', (openFile, path) => untilCalled(openFile(), ['close', 'closeSync'], path));
    const setTimer = node.clock.setTimer.bind(node.clock);
    node.clock.setTimer = (delayMs, fn, options) => {
      const fire = (): void => {
        open.delete(timer);
        fn();
      };
      const timer = untilCalled(setTimer(delayMs, fire, options), ['cancel'], `${delayMs} ms: ${fn}`);
      return timer;
    };
    await cluster.until(() => isReady(node));
    await syncedWatcher(cluster, 'n1', { prefixes: [''], expiries: true });
    await write(cluster, 'n1', putOf(KEYS[0], '', HOUR_MS));
    await cluster.keys('n1');
    const { commit } = await holdBeforeCommit(cluster);
    const { parts } = node;
    expect(open.size).toBeGreaterThan(10);
    // The new layout takes the lock before it sets any timer.
    holdFiles(node, ({ kind }) => kind === 'lock');
    await commit('n2');
    await cluster.until(() => node.parts !== parts);
    await cluster.clock.advanceAsync(5000);
    expect([...open.values()]).toEqual([]);
  });
});

describe('the copy', () => {
  test('is encrypted like the first tree (rule 23)', async () => {
    const cluster = await start(1, {}, { encryptionKeys: [KEY_A] });
    const { commit } = await holdBeforeCommit(cluster);
    const { disk } = cluster.nodes.n1;
    expect([...(await filesBelow(disk, `${STORE}/split`)).keys()]).toContainEqual(expect.stringMatching(/\.sst$/));
    expect(await filesWith(disk, '/data', 'key ')).toEqual([]);
    await commit();
    await expectSplit(cluster);
  });

  const fill = async ({ disk }, freeBytes = 0): Promise<void> => {
    disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    disk.capacityBytes -= (await disk.freeBytes('/')) - freeBytes;
  };

  test('is deleted, and the split stops, when the disk fills', async () => {
    const cluster = await start(3);
    await write(cluster, 'n1', ...bulk(80));
    await holdBeforeSeal(cluster);
    await fill(cluster.nodes.n3, 24 * 1024);
    await cluster.clock.advanceAsync(2000);
    expect(cluster.splitOf()).toMatchObject({ phase: 'stopped', reason: expect.stringMatching(/n3: .* disk has/) });
    for (const { disk } of cluster.running) expect(await disk.stat(`${STORE}/split`)).toBeUndefined();
    await cluster.put('n3', [KEYS[0]]);
  });

  test.each([1, 3])('does not keep the group sealed if the disk fills at the seal (%i)', async (size) => {
    const cluster = await start(size);
    await write(cluster, 'n1', ...bulk(4));
    const restore = around(SplitParticipant.prototype, 'seal', async (seal) => {
      restore();
      await fill(cluster.nodes.n1, 8192);
      return seal();
    });
    await cluster.begin();
    await cluster.clock.advanceAsync(6000);
    expect([cluster.splitOf().phase, cluster.running.filter(isSealed).length]).toEqual(['stopped', 0]);
    expect(await cluster.settle(get(cluster.nodes.n1.forwarder, KEYS[0]))).toBeDefined();
  });
});
