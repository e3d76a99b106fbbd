// Scans over real stores in virtual time: from local replicas after read indexes, and from other nodes' parts.

import { Lsm } from 'nori-lsm';
import { loadKeyHasher } from 'norikv-protocol';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { InitRequests } from '../../../src/core/cluster/init-requests.js';
import { Sweeper } from '../../../src/core/expiry/sweeper.js';
import { Router } from '../../../src/core/requests/router.js';
import { serveReadIndexes } from '../../../src/core/scan/read-index-server.js';
import { type PartContext, ScanPartServer } from '../../../src/core/scan/scan-part.js';
import { KvService } from '../../../src/core/service/kv-service.js';
import { sleep } from '../../../src/core/time/waiting.js';
import { evenRanges, type GroupId, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { decodePartResponse } from '../../../src/domain/peer-calls/scan-part.js';
import type { GroupPeers } from '../../../src/ports/group-peers.js';
import type { ScanQuery } from '../../../src/ports/kv.js';
import { locatorOf, locksOf, type PutOptions, put, scanQuery, text, utf8 } from '../fixture.js';
import { StoreCluster } from '../store-cluster.js';

const GROUPS = 15;
const KEYS = Array.from({ length: 300 }, (_, i) => `k${String(i).padStart(3, '0')}`);

let running: StoreCluster | undefined;
afterEach(() => {
  vi.restoreAllMocks();
  return running?.close();
});

/** Nodes n1, n2 and so on, with all of {@link KEYS}. Node n1 coordinates the scans. */
const start = async (nodeCount: number, isSweeping = true, { workers = 1, gatheredOn = 0 } = {}) => {
  const idOf = (node: number, worker: number) => `n${(node % nodeCount) + 1}${worker === 0 ? '' : `~${worker}`}`;
  const nodeIds = Array.from({ length: nodeCount * workers }, (_, i) => idOf(i, Math.floor(i / nodeCount)));
  const membersOf = (group: GroupId): string[] =>
    [0, 1, 2].slice(0, nodeCount).map((i) => idOf((gatheredOn > 0 ? gatheredOn - 1 : group) + i, group % workers));
  const cluster = new StoreCluster(membersOf);
  running = cluster;
  if (!isSweeping) vi.spyOn(Sweeper.prototype, 'schedule').mockReturnValue();
  await cluster.start(...nodeIds);
  const { clock } = cluster;
  const router = new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, GROUPS));
  const calls = { indexes: 0, parts: 0, shippedEntries: 0 };
  /** They run after a node has read its indexes or its part, and before the caller gets them. */
  const hooks = {
    onIndexes: async (_nodeId: string): Promise<void> => {},
    onPart: async (_nodeId: string): Promise<void> => {},
  };
  const peersOf = (self: string): GroupPeers => ({
    nodeId: self,
    reachable: () => nodeIds.filter((nodeId) => nodeId !== self),
    membersOf,
    initialMembersOf: membersOf,
    forward: () => Promise.reject(new Error('nothing is forwarded here')),
    readIndexes: async (nodeId, request) => {
      calls.indexes++;
      const response = await serveReadIndexes(request, contextOf(nodeId));
      await hooks.onIndexes(nodeId);
      return response;
    },
    scanPart: async (nodeId, request) => {
      calls.parts++;
      const response = await partServers.get(nodeId)!.handle(request);
      await hooks.onPart(nodeId);
      calls.shippedEntries += decodePartResponse(response).entries.length;
      return response;
    },
  });
  const contextOf = (nodeId: string): PartContext => {
    return { router, clock, store: cluster.node(nodeId).store, peers: peersOf(nodeId) };
  };
  const partServers = new Map(nodeIds.map((id) => [id, new ScanPartServer(contextOf(id))]));
  const unused = (): never => {
    throw new Error('not part of this test');
  };
  const services = new Map(
    nodeIds.map((id) => [id, new KvService({ clock, init: new InitRequests(clock), status: unused, cluster: unused })]),
  );
  for (const [nodeId, service] of services)
    service.open({
      ...contextOf(nodeId),
      leaders: locatorOf(peersOf(nodeId), cluster.node(nodeId).log, clock),
      locks: locksOf(cluster.node(nodeId).store, clock),
      watch: unused,
      decommission: unused,
      check: unused,
    });
  const complete = async <T>(work: Promise<T>): Promise<T> => {
    let isDone = false;
    const done = (): boolean => (isDone = true);
    work.then(done, done);
    while (!isDone) await cluster.pass(1);
    return work;
  };
  const leaderOf = (key: string): string => membersOf(router.groupOf(utf8(key)))[0]!;
  const write = (keys: readonly string[], value: string, options?: PutOptions) =>
    complete(Promise.all(keys.map((key) => put(services.get(leaderOf(key))!, key, value, options))));
  const page = (query: Partial<ScanQuery>) => services.get('n1')!.scan(scanQuery(query));
  const scan = async (query: Partial<ScanQuery>): Promise<string[]> => {
    const { entries } = await page(query);
    return entries.map(({ key, value }) => `${text(key)}=${text(value)}`);
  };
  await write(KEYS, 'old');
  await cluster.pass(1000);
  const remoteKey = KEYS.find((key) => leaderOf(key) === idOf(1, workers - 1))!;
  /** Reads {@link remoteKey} or its successor, with a scan of all groups. */
  const scanRemote = (query: Partial<ScanQuery> = {}) => scan({ start: utf8(remoteKey), limit: 1, ...query });
  return { cluster, calls, hooks, complete, leaderOf, write, page, scan, remoteKey, scanRemote };
};

const rowsOf = (keys: readonly string[]): string[] => keys.map((key) => `${key}=old`);

describe('a scan with expiry', () => {
  test('reports the expiry of local and remote keys, and a plain scan does not', async () => {
    const { cluster, calls, complete, write, page } = await start(5);
    const beforeMs = cluster.clock.now();
    await write(KEYS.slice(0, 40), 'new', { ttlMs: 60_000 });
    const { entries } = await complete(page({ limit: 80, withExpiry: true }));
    expect(calls.shippedEntries).toBeGreaterThan(0);
    for (const { expiresAtMs } of entries.slice(0, 40)) {
      expect(expiresAtMs).toBeGreaterThanOrEqual(beforeMs + 60_000);
      expect(expiresAtMs).toBeLessThanOrEqual(cluster.clock.now() + 60_000);
    }
    expect(entries.slice(40).map(({ expiresAtMs }) => expiresAtMs)).toEqual(new Array(40).fill(0));
    expect((await complete(page({ limit: 80 }))).entries.filter((entry) => 'expiresAtMs' in entry)).toEqual([]);
  });
});

describe('a node with a replica of every group', () => {
  test.each(['lease', 'linearizable'] as const)('serves a %s scan without parts', async (consistency) => {
    const { calls, complete, scan } = await start(3);
    expect(await complete(scan({ limit: 50, consistency }))).toEqual(rowsOf(KEYS.slice(0, 50)));
    expect(calls).toEqual({ indexes: 2, parts: 0, shippedEntries: 0 });
  });

  test.each([
    [200, { indexes: 2, parts: 0 }],
    [2000, { indexes: 0, parts: 2 }],
  ])('chooses between its replicas and parts when its tables have %i MiB', async (mib, expected) => {
    const { cluster, calls, complete, scan } = await start(3);
    const { storage } = cluster.node('n1').store;
    vi.spyOn(storage, 'stats').mockReturnValue({ ...storage.stats(), tableBytes: mib * 2 ** 20 });
    expect(await complete(scan({ limit: 50 }))).toEqual(rowsOf(KEYS.slice(0, 50)));
    expect(calls).toMatchObject(expected);
  });

  test('does not rely on the page cache for a while after slow reads', async () => {
    const { cluster } = await start(3);
    const { storage } = cluster.node('n1').store;
    vi.spyOn(storage, 'stats').mockReturnValue({ ...storage.stats(), tableBytes: 200 * 2 ** 20 });
    const isSlow = vi.spyOn(Lsm.prototype, 'diskIsSlow', 'get').mockReturnValue(true);
    expect([storage.exceedsCache, storage.exceedsMemory]).toEqual([true, false]);
    isSlow.mockRestore();
    await cluster.pass(2000);
    expect(storage.exceedsCache).toBe(true);
    const later = vi.spyOn(cluster.clock, 'monotonic').mockReturnValue(cluster.clock.monotonic() + 600_000);
    expect(storage.exceedsCache).toBe(false);
    later.mockRestore();
  });

  test('catches up with a write whose commit it has not heard of', async () => {
    const { calls, complete, write, remoteKey, scanRemote } = await start(3);
    await write([remoteKey], 'new');
    expect(await complete(scanRemote({ consistency: 'stale_ok' }))).toEqual([`${remoteKey}=old`]);
    expect(await complete(scanRemote())).toEqual([`${remoteKey}=new`]);
    expect(calls.parts).toBe(0);
  });

  test('requests a group from its leader if the replica stays behind', async () => {
    const { cluster, calls, complete, write, remoteKey, scanRemote } = await start(3);
    cluster.bandwidths.set('n1', 100);
    await write([remoteKey], 'new');
    expect(await complete(scanRemote())).toEqual([`${remoteKey}=new`]);
    expect(calls.shippedEntries).toBe(1);
  });

  test('shares a round among the scans that began before it, and only among those (rule 10)', async () => {
    const { cluster, calls, hooks, complete, write, remoteKey, scanRemote } = await start(3);
    hooks.onIndexes = () => new Promise((resolve) => cluster.clock.setTimer(20, resolve));
    const first = scanRemote();
    await write([remoteKey], 'new');
    const later = await complete(Promise.all(Array.from({ length: 10 }, () => scanRemote())));
    expect(later.flat()).toEqual(new Array(10).fill(`${remoteKey}=new`));
    expect(await first).toHaveLength(1);
    expect(calls).toMatchObject({ indexes: 4, parts: 0 });
  });

  test('shares a round among the scans that arrive together', async () => {
    const { calls, complete, scanRemote } = await start(3);
    await complete(Promise.all([scanRemote(), scanRemote(), scanRemote()]));
    expect(calls).toMatchObject({ indexes: 2, parts: 0 });
  });

  test('asks only the leader for read indexes', async () => {
    const { calls, complete, scanRemote } = await start(3, undefined, { gatheredOn: 2 });
    for (let i = 0; i < 3; i++) await complete(scanRemote());
    expect(calls).toMatchObject({ indexes: 3, parts: 0 });
  });

  test('meets a deadline although a leader sends no read indexes', async () => {
    const { cluster, hooks, complete, scan } = await start(3);
    hooks.onIndexes = () => new Promise(() => {});
    const deadlineMs = cluster.clock.monotonic() + 100;
    expect(await complete(scan({ limit: 50, deadlineMs }))).toEqual(rowsOf(KEYS.slice(0, 50)));
  });

  test('leaves an expiry that is not committed to the leader (rule 10)', async () => {
    // A sweep would commit the expiry first.
    const { cluster, calls, complete, write, remoteKey, scanRemote } = await start(3, false);
    await write([remoteKey], 'brief', { ttlMs: 500 });
    expect(await complete(scanRemote())).toEqual([`${remoteKey}=brief`]);
    expect(calls.parts).toBe(0);
    await cluster.pass(500);
    const successor = rowsOf([KEYS[KEYS.indexOf(remoteKey) + 1]!]);
    expect(await complete(scanRemote())).toEqual(successor);
    expect(calls.parts).toBe(2);
    expect(await complete(scanRemote())).toEqual(successor);
    expect(calls.parts).toBe(2);
  });
});

describe.each([3, 5])('without values, on %i nodes', (nodeCount) => {
  test('pages of keys and of counts cover the live keys once', async () => {
    const { cluster, complete, write, page } = await start(nodeCount, false);
    await write(KEYS.slice(200), 'brief', { ttlMs: 100 });
    await cluster.pass(200);
    const pagesOf = async (query: Partial<ScanQuery>) => {
      const pages = [await complete(page(query))];
      while (pages.at(-1)!.nextToken.length > 0) {
        pages.push(await complete(page({ ...query, token: pages.at(-1)!.nextToken })));
      }
      return pages;
    };
    for (const limit of [0, 70]) {
      const counts = await pagesOf({ limit, countOnly: true, reverse: true });
      expect(counts.map(({ count }) => count)).toEqual(limit === 0 ? [200] : [70, 70, 60]);
      expect(counts.flatMap(({ entries }) => entries)).toEqual([]);
      const entries = (await pagesOf({ limit, keysOnly: true })).flatMap((each) => each.entries);
      expect(entries.map(({ key, value, version }) => [text(key), value.length, version.index])).toEqual(
        KEYS.slice(0, 200).map((key) => [key, 0, 0]),
      );
    }
  });
});

describe('a node that can cache only the keys of its replicas', () => {
  const startLarge = async () => {
    const started = await start(3);
    vi.spyOn(started.cluster.node('n1').store.storage, 'exceedsCache', 'get').mockReturnValue(true);
    return started;
  };

  test.each([false, true])('requests a share of the page from each leader; reverse: %s', async (reverse) => {
    const { calls, complete, page, scan } = await startLarge();
    const keys = reverse ? KEYS.toReversed() : KEYS;
    const { nextToken: token } = await complete(page({ limit: 50, reverse }));
    expect(calls.shippedEntries).toBe(2 * 28);
    expect(await complete(scan({ limit: 50, reverse, token }))).toEqual(rowsOf(keys.slice(50, 100)));
  });

  test('returns full and current pages although its replicas are behind', async () => {
    const { cluster, complete, write, leaderOf, scan } = await startLarge();
    cluster.bandwidths.set('n1', 100);
    const gone = KEYS.slice(0, 50).filter((key) => leaderOf(key) === 'n2');
    const added = KEYS.map((key) => `a${key}`).find((key) => leaderOf(key) === 'n2')!;
    await write([added], 'old');
    expect(await complete(scan({ limit: 50 }))).toEqual(rowsOf([added, ...KEYS.slice(0, 49)]));
    await write(gone, 'brief', { ttlMs: 1 });
    await cluster.pass(5);
    const left = KEYS.filter((key) => !gone.includes(key));
    expect(await complete(scan({ limit: 50 }))).toEqual(rowsOf([added, ...left.slice(0, 49)]));
  });

  test('counts without parts', async () => {
    const { calls, complete, page } = await startLarge();
    expect((await complete(page({ countOnly: true }))).count).toBe(KEYS.length);
    expect(calls.parts).toBe(0);
  });
});

describe('a node with replicas of some groups', () => {
  test('requests a share of a page from each other node', async () => {
    const { calls, complete, scan } = await start(5);
    expect(await complete(scan({ limit: 50 }))).toEqual(rowsOf(KEYS.slice(0, 50)));
    expect(calls).toMatchObject({ indexes: 0, parts: 4 });
    expect(calls.shippedEntries).toBeLessThanOrEqual(100);
  });

  test('does not request a late part again', async () => {
    const { cluster, calls, hooks, complete, scan } = await start(5);
    hooks.onPart = (nodeId) => sleep(cluster.clock, nodeId === 'n2' ? 200 : 0);
    expect(await complete(scan({ limit: 50 }))).toEqual(rowsOf(KEYS.slice(0, 50)));
    expect(calls.parts).toBe(4);
  });

  test('gets a full page from gathered leaders at the first request', async () => {
    const { calls, complete, scan } = await start(5, undefined, { gatheredOn: 2 });
    expect(await complete(scan({ limit: 50 }))).toEqual(rowsOf(KEYS.slice(0, 50)));
    expect(calls).toEqual({ indexes: 0, parts: 4, shippedEntries: 50 });
  });

  test('returns full pages although one node has all of their keys', async () => {
    const { calls, complete, leaderOf, write, scan } = await start(5);
    const tag = KEYS.map((key) => `a{${key}}`).find((key) => leaderOf(key) === 'n2')!;
    const tagged = KEYS.slice(0, 60).map((key) => `${tag}${key}`);
    await write(tagged, 'old');
    expect(await complete(scan({ limit: 50 }))).toEqual(rowsOf(tagged.slice(0, 50)));
    expect(calls.parts).toBe(8);
  });
});

describe('a node with two workers', () => {
  /** `remoteKey` is led by n2~1, and followed by the coordinator's sibling n1~1. */
  const startWorkers = (isSweeping = true) => start(3, isSweeping, { workers: 2 });
  const FIRST_ROWS = rowsOf(KEYS.slice(0, 50));

  test.each([
    ['spread', 3, 0, 4],
    ['gathered on it', 3, 1, 0],
    ['gathered elsewhere', 3, 2, 2],
    ['the only replicas', 1, 0, 0],
  ])('requests one part, from the sibling, when the leaders are %s', async (_, nodeCount, gatheredOn, indexes) => {
    const { calls, hooks, complete, scan } = await start(nodeCount, undefined, { workers: 2, gatheredOn });
    const readers: string[] = [];
    hooks.onPart = async (nodeId) => void readers.push(nodeId);
    await complete(scan({ limit: 50 }));
    for (const consistency of ['lease', 'linearizable', 'stale_ok'] as const) {
      calls.indexes = 0;
      expect(await complete(scan({ limit: 50, consistency }))).toEqual(FIRST_ROWS);
      expect(calls.indexes).toBe(consistency === 'stale_ok' ? 0 : indexes);
    }
    expect(readers).toEqual(new Array(4).fill('n1~1'));
  });

  test('runs 16 small pages at once, but only four large ones', async () => {
    const { cluster, calls, hooks, complete, page } = await start(1, undefined, { workers: 2 });
    hooks.onPart = () => sleep(cluster.clock, 10);
    for (const limit of [5, 200]) {
      calls.parts = 0;
      const pages = Promise.all(Array.from({ length: 20 }, () => page({ limit })));
      await cluster.pass(5);
      expect(calls.parts).toBe(limit === 5 ? 16 : 4);
      await complete(pages);
    }
  });

  test('lets the sibling catch up for concurrent scans', async () => {
    const { calls, complete, write, remoteKey, scanRemote } = await startWorkers();
    await write([remoteKey], 'new');
    const pages = await complete(Promise.all([scanRemote(), scanRemote(), scanRemote()]));
    expect(pages.flat()).toEqual(new Array(3).fill(`${remoteKey}=new`));
    expect(calls.parts).toBe(3);
  });

  test('asks the leader if the sibling stays behind', async () => {
    const { cluster, complete, write, remoteKey, scanRemote } = await startWorkers();
    cluster.bandwidths.set('n1~1', 100);
    await write([remoteKey], 'new');
    expect(await complete(scanRemote())).toEqual([`${remoteKey}=new`]);
  });

  test('asks the leader if the replica of the sibling is damaged', async () => {
    const { cluster, calls, complete, scan } = await start(3, undefined, { workers: 2, gatheredOn: 2 });
    vi.spyOn(cluster.node('n1~1').store.damage, 'of').mockReturnValue({});
    expect(await complete(scan({ limit: 50 }))).toEqual(FIRST_ROWS);
    expect(calls.parts).toBe(1 + 5);
  });

  test("judges expiry by the leader's time, although the clock of the sibling is behind (rule 10)", async () => {
    const { cluster, complete, write, remoteKey, scanRemote } = await startWorkers(false);
    vi.spyOn(cluster.node('n1~1').store, 'hasReached').mockReturnValue(false);
    await write([remoteKey], 'brief', { ttlMs: 500 });
    expect(await complete(scanRemote())).toEqual([`${remoteKey}=brief`]);
    await cluster.pass(500);
    expect(await complete(scanRemote())).toEqual(rowsOf([KEYS[KEYS.indexOf(remoteKey) + 1]!]));
  });

  test('asks the leaders without a pause if the sibling fails', async () => {
    const { cluster, hooks, complete, scan } = await start(3, undefined, { workers: 2, gatheredOn: 2 });
    hooks.onPart = async (nodeId) => {
      if (nodeId === 'n1~1') throw new NodeError('UNAVAILABLE', 'The node is starting.');
    };
    const deadlineMs = cluster.clock.monotonic() + 20;
    expect(await complete(scan({ limit: 50, deadlineMs }))).toEqual(FIRST_ROWS);
  });

  test('serves scans while the sibling is frozen, and returns to it later', async () => {
    const { cluster, calls, hooks, complete, scan } = await start(3, undefined, { workers: 2, gatheredOn: 2 });
    const scanWithin = (ms: number) => complete(scan({ limit: 50, deadlineMs: cluster.clock.monotonic() + ms }));
    hooks.onPart = async (nodeId) => {
      if (nodeId !== 'n1~1') return;
      await sleep(cluster.clock, 1000);
      throw new NodeError('UNAVAILABLE', 'No response.');
    };
    expect(await scanWithin(400)).toEqual(FIRST_ROWS);
    await cluster.pass(1000);
    expect(await scanWithin(20)).toEqual(FIRST_ROWS);
    hooks.onPart = async () => {};
    await cluster.pass(5000);
    calls.parts = 0;
    await scanWithin(20);
    expect(calls.parts).toBe(1);
  });
});
