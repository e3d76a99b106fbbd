// Short pages over many groups, also while keys expire.
import { Rng, seedFromEnv } from 'nori-testkit';
import { loadKeyHasher } from 'norikv-protocol';
import { afterEach, expect, test } from 'vitest';
import { Router } from '../../../src/core/requests/router.js';
import { readPart } from '../../../src/core/scan/scan-part.js';
import { asGroupId, evenRanges, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import { GroupSet } from '../../../src/domain/peer-calls/scan-part.js';
import type { ReadConsistency } from '../../../src/ports/kv.js';
import { type Fixture, HeldClock, openFixture, put, scanQuery, text, utf8 } from '../fixture.js';

let fixture: Fixture | undefined;
afterEach(async () => {
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

/** Wall time advances after a given number of readings. */
class JumpingClock extends HeldClock {
  looks = Number.POSITIVE_INFINITY;

  override now(): number {
    if (this.looks-- === 0) this.jumpWallTime(1000);
    return super.now();
  }
}

test('pages of any size return every live key while other keys expire', async () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const clock = new JumpingClock();
  fixture = await openFixture({ clock });
  const { node } = fixture;
  const keys = Array.from({ length: 700 }, (_, i) => `k${String((i * 7919) % 100_000).padStart(5, '0')}`).sort();
  const expiresMs = new Map<string, number>();
  const putAll = async () => {
    clock.looks = Number.POSITIVE_INFINITY;
    const nowMs = clock.now();
    for (const key of rng.shuffle(keys)) {
      // Most expire, and many of them at once.
      const ttlMs = rng.chance(0.2) ? 0 : 1000 * (1 + rng.int(4));
      expiresMs.set(key, ttlMs === 0 ? Number.POSITIVE_INFINITY : nowMs + ttlMs);
      await put(node, key, key, { ttlMs });
    }
  };
  let roundsWithExpiry = 0;
  const consistencies: readonly ReadConsistency[] = ['lease', 'stale_ok'];
  for (let round = 0; round < 80; round++) {
    if (round % 10 === 0) await putAll();
    const reverse = rng.chance(0.5);
    const limit = rng.pick([1, 1, 2, 5, 40]);
    const start = rng.int(keys.length);
    const range = keys.slice(start, start + 1 + rng.int(60));
    const consistency = rng.pick(consistencies);
    const direction = reverse ? 'down' : 'up';
    const where = `seed ${seed}, round ${round}, from ${range[0]} ${direction} limit ${limit} ${consistency}`;
    clock.looks = Number.POSITIVE_INFINITY;
    const beforeMs = clock.now();
    clock.looks = rng.int(60);
    const found: string[] = [];
    let token: Uint8Array = new Uint8Array(0);
    do {
      const query = {
        start: utf8(range[0]!),
        end: utf8(range.at(-1)!),
        endInclusive: true,
        reverse,
        limit,
        consistency,
        token,
      };
      const page = await node.scan(scanQuery(query));
      expect(page.entries.length, where).toBeLessThanOrEqual(limit);
      for (const { key } of page.entries) found.push(text(key));
      token = page.nextToken;
    } while (token.length > 0);
    clock.looks = Number.POSITIVE_INFINITY;
    const afterMs = clock.now();
    if (reverse) range.reverse();
    const livedOn = range.filter((key) => expiresMs.get(key)! > afterMs);
    if (afterMs > beforeMs) roundsWithExpiry++;
    const mayShow = range.filter((key) => expiresMs.get(key)! > beforeMs);
    expect(
      found.filter((key) => livedOn.includes(key)),
      where,
    ).toEqual(livedOn);
    expect(
      mayShow.filter((key) => found.includes(key)),
      where,
    ).toEqual(found);
  }
  expect(roundsWithExpiry).toBeGreaterThan(0);
}, 120_000);

test('a part holds the first keys of the range and reports whether more follow', async () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const clock = new HeldClock();
  fixture = await openFixture({ clock });
  const { node, store } = fixture;
  const keys = Array.from({ length: 300 }, (_, i) => `k${String(i * 3).padStart(4, '0')}`);
  for (const key of rng.shuffle([...keys])) await put(node, key, `value of ${key}`);
  await store.storage.flush();
  const router = new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, SHARD_COUNT));
  const peers = {
    nodeId: 'n1',
    reachable: () => [],
    membersOf: () => ['n1'],
    initialMembersOf: () => ['n1'],
    scanPart: () => Promise.reject(new Error('there are no other nodes')),
    readIndexes: () => Promise.reject(new Error('there are no other nodes')),
    forward: () => Promise.reject(new Error('there are no other nodes')),
  };
  const groups = GroupSet.ofSize(SHARD_COUNT);
  for (let group = 1; group <= SHARD_COUNT; group++) groups.add(asGroupId(group));
  for (let round = 0; round < 100; round++) {
    const reverse = rng.chance(0.5);
    const limit = rng.pick([1, 2, 3, 20, 150, 299, 300, 400]);
    const [lower, upper] = [rng.int(900), rng.int(900)]
      .sort((a, b) => a - b)
      .map((n) => `k${String(n).padStart(4, '0')}`) as [string, string];
    const bounds = { lowerExclusive: rng.chance(0.5), upperExclusive: rng.chance(0.5) };
    const part = await readPart(
      {
        groups,
        consistency: 'lease',
        maxStalenessMs: 0,
        reverse,
        limit,
        bytesMax: 1 << 20,
        timeoutMs: 10_000,
        withExpiry: false,
        lower: utf8(lower),
        upper: utf8(upper),
        ...bounds,
      },
      { router, store, peers, clock },
    );
    const all = keys.filter((key) => {
      const isAfter = bounds.lowerExclusive ? key > lower : key >= lower;
      return isAfter && (bounds.upperExclusive ? key < upper : key <= upper);
    });
    if (reverse) all.reverse();
    const where = `seed ${seed}, round ${round}`;
    expect(
      part.entries.map(({ key, value }) => `${text(key)}: ${text(value)}`),
      where,
    ).toEqual(all.slice(0, limit).map((key) => `${key}: value of ${key}`));
    expect(part.resume && text(part.resume), where).toBe(all.length > limit ? all[limit - 1] : undefined);
  }
});
