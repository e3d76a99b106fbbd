// Paged scans over several nodes return every live key once, whichever nodes serve which groups and wherever their
// parts end. All nodes read one real store; the test decides what each serves and when it responds.

import { type Clock, systemClock } from 'nori-io';
import { Rng, seedFromEnv } from 'nori-testkit';
import { loadKeyHasher } from 'norikv-protocol';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Router } from '../../../src/core/requests/router.js';
import { scanContextOf, scanPage } from '../../../src/core/scan/scan.js';
import { readPart } from '../../../src/core/scan/scan-part.js';
import type { Store } from '../../../src/core/store/store.js';
import { evenRanges, type GroupId, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import { decodePartRequest, encodePartResponse, GroupSet } from '../../../src/domain/peer-calls/scan-part.js';
import type { GroupPeers } from '../../../src/ports/group-peers.js';
import { testRefusals } from '../../adapters/support/admission.js';
import { type Fixture, HeldClock, locatorOf, openFixture, put, remove, scanQuery, text, utf8 } from '../fixture.js';

const OTHERS = ['n2', 'n3', 'n4'];
const seed = seedFromEnv();
const rng = new Rng(seed);

const overriding = <T extends object>(object: T, overrides: Partial<T>): T =>
  new Proxy(object, {
    get: (target, name) => {
      const member = overrides[name as keyof T] ?? target[name as keyof T];
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });

/** The store as if it had replicas of these groups only. */
const restrictedTo = (store: Store, groups: ReadonlySet<number>): Store => {
  const has = (group: GroupId): boolean => groups.has(group);
  return overriding(store, { log: overriding(store.log, { mayLead: has }), isActive: has, isBlank: () => false });
};

let fixture: Fixture;
let router: Router;
const live: string[] = [];

beforeAll(async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock, memtableBytes: 16 * 1024 * 1024 });
  const { node } = fixture;
  const hasher = await loadKeyHasher();
  router = new Router(hasher, evenRanges(SHARD_COUNT, SHARD_COUNT));
  const deleted: string[] = [];
  const writes: Promise<unknown>[] = [];
  for (let i = 0; i < 4000; i++) {
    const key = `k${String(i).padStart(4, '0')}{${rng.int(8)}}`;
    // Live keys come in clusters, with long runs of deleted and expired keys between them.
    const isLive = i % 1300 < 40 && rng.chance(0.5);
    const expires = !isLive && rng.chance(i < 2000 ? 0.98 : 0.02);
    if (isLive) live.push(key);
    else if (!expires) deleted.push(key);
    writes.push(put(node, key, key.repeat(isLive ? 1 + rng.int(20) : 1), { ttlMs: expires ? 1000 : 0 }));
  }
  await Promise.all(writes);
  await Promise.all(deleted.map((key) => remove(node, key)));
  clock.advance(1000);
});
afterAll(() => fixture.store.close({ flush: false }));

const turns = async (count: number): Promise<void> => {
  for (let i = 0; i < count; i++) await new Promise<void>((resolve) => systemClock.nextTurn(resolve));
};

/** Each reading of the monotonic time advances it by `stepMs`, and a timer takes an event loop turn for each 25 ms. */
const steppingClock = (stepMs: number): Clock => {
  let monotonicMs = 0;
  return {
    ...systemClock,
    monotonic: () => (monotonicMs += stepMs),
    setTimer: (delayMs, fn) => {
      let isCancelled = false;
      void turns(Math.ceil(delayMs / 25)).then(() => isCancelled || fn());
      return { cancel: () => void (isCancelled = true) };
    },
  };
};

test('a paged scan returns every live key once, with hedged and overlapping parts that end anywhere', async () => {
  const { store } = fixture;
  const used = [...store.activeGroups()];
  let emptyPages = 0;
  let repeatedGroups = 0;
  let served = new Set<number>();
  const peers: GroupPeers = {
    nodeId: 'n1',
    reachable: () => OTHERS,
    membersOf: () => OTHERS,
    initialMembersOf: () => OTHERS,
    forward: () => Promise.reject(new Error('nothing is forwarded here')),
    readIndexes: () => Promise.reject(new Error('no replica is followed here')),
    scanPart: async (nodeId, body) => {
      const request = decodePartRequest(body);
      const ofPage = served;
      // Leadership moves between requests, so two nodes may serve one group.
      const groups = GroupSet.ofSize(SHARD_COUNT);
      for (const group of used) if (request.groups.has(group) && rng.chance(0.6)) groups.add(group);
      const cut = { groups, bytesMax: rng.pick([1, 300, 1000, request.bytesMax]), timeoutMs: 1e9 };
      await turns(rng.int(4));
      const context = { router, store, peers: { ...peers, nodeId }, clock: steppingClock(rng.pick([0, 0, 300])) };
      const part = await readPart({ ...request, ...cut }, context);
      for (const group of part.served) {
        if (ofPage.has(group)) repeatedGroups++;
        ofPage.add(group);
      }
      // Groups without keys need not be read.
      for (const group of request.groups) if (!store.isActive(group)) part.served.add(group);
      return encodePartResponse(part);
    },
  };
  for (let round = 0; round < 24; round++) {
    const local = restrictedTo(store, new Set(used.filter(() => rng.chance(0.25))));
    const clock = steppingClock(0);
    const context = scanContextOf(
      { router, store: local, peers, leaders: locatorOf(peers, undefined, clock), clock },
      testRefusals(clock),
    );
    const consistency = (['stale_ok', 'lease', 'linearizable'] as const)[round % 3]!;
    const reverse = round % 2 === 1;
    const limit = rng.pick([2, 7, 1000]);
    const found: string[] = [];
    let token: Uint8Array = new Uint8Array(0);
    do {
      served = new Set();
      const page = await scanPage(scanQuery({ prefix: utf8('k'), consistency, reverse, limit, token }), context);
      expect(page.entries.length).toBeLessThanOrEqual(limit);
      for (const { key } of page.entries) found.push(text(key));
      token = page.nextToken;
      if (page.entries.length === 0 && token.length > 0) emptyPages++;
    } while (token.length > 0);
    expect(found, `seed ${seed}, round ${round}`).toEqual(reverse ? [...live].reverse() : live);
  }
  expect(emptyPages).toBeGreaterThan(0);
  expect(repeatedGroups).toBeGreaterThan(0);
}, 60_000);
