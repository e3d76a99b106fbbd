// A scan that cannot pass all deleted and expired keys before its deadline returns the progress it has made.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type Fixture, HeldClock, openFixture, put, remove, scanQuery, text, utf8 } from '../fixture.js';

/** While `stepMs` is set, each reading of the monotonic time takes that long. */
class SlowClock extends HeldClock {
  stepMs = 0;
  #extraMs = 0;

  override monotonic(): number {
    this.#extraMs += this.stepMs;
    return super.monotonic() + this.#extraMs;
  }
}

const KEYS = 6000;
const RUNS = ['deleted', 'expired'] as const;
/** Each direction has its own keys, because a scan seeks past those that an earlier one has passed. */
const TAGS = ['', '{tag}', 'Reverse', 'Reverse{tag}'];
const clock = new SlowClock();
let fixture: Fixture;

/** Keys of three groups in turn, or of one. */
const keysOf = (prefix: string): string[] =>
  Array.from({ length: KEYS }, (_, i) => `${prefix}${String(i).padStart(5, '0')}{${i % 3}}`);
const survivors = (prefix: string): string[] => [0, KEYS / 2, KEYS - 1].map((i) => keysOf(prefix)[i]!);

beforeAll(async () => {
  // All of it stays in memory: compaction would remove what the scans are to pass.
  fixture = await openFixture({ clock, memtableBytes: 64 * 1024 * 1024 });
  const { node } = fixture;
  for (const tag of TAGS) {
    await Promise.all(keysOf(`expired${tag}:`).map((key) => put(node, key, 'v', { ttlMs: 1000 })));
    await Promise.all(keysOf(`deleted${tag}:`).map((key) => put(node, key, 'v')));
    await Promise.all(keysOf(`deleted${tag}:`).map((key) => remove(node, key)));
    for (const run of RUNS) for (const key of survivors(`${run}${tag}:`)) await put(node, key, 'v');
  }
  clock.jumpWallTime(1000);
}, 60_000);
afterAll(() => fixture.store.close({ flush: false }));

const CASES = RUNS.flatMap((run) =>
  TAGS.map((tag) => ({ prefix: `${run}${tag}:`, reverse: tag.startsWith('Reverse') })),
);

test.each(CASES)('pages end early and lead to every live key: %o', async ({ prefix, reverse }) => {
  // The cursor passes deleted keys in strides, with fewer readings of the time.
  clock.stepMs = prefix.startsWith('deleted') ? 6 : 2;
  for (const consistency of ['stale_ok', 'lease'] as const) {
    const found: string[] = [];
    let emptyPages = 0;
    let token: Uint8Array = new Uint8Array(0);
    do {
      const deadlineMs = clock.monotonic() + 120;
      const page = await fixture.node.scan(
        scanQuery({ prefix: utf8(prefix), reverse, consistency, token, deadlineMs }),
      );
      for (const { key } of page.entries) found.push(text(key));
      token = page.nextToken;
      if (page.entries.length === 0) emptyPages++;
    } while (token.length > 0);
    expect(found).toEqual(reverse ? survivors(prefix).reverse() : survivors(prefix));
    // By the second scan, the first may have committed the expiries and recorded the keys as dead.
    if (!reverse || consistency === 'stale_ok') expect(emptyPages).toBeGreaterThan(0);
  }
});

test('a scan does not walk through the deleted keys behind its range', async () => {
  clock.stepMs = 6;
  const [first, second] = keysOf('deleted{tag}:');
  const query = { prefix: utf8('deleted{tag}:'), end: utf8(second!), deadlineMs: clock.monotonic() + 60 };
  const { entries, nextToken } = await fixture.node.scan(scanQuery(query));
  expect(entries.map(({ key }) => text(key))).toEqual([first]);
  expect(nextToken).toHaveLength(0);
});

test('a count goes beyond the limit of a page, and ends when its time is up', async () => {
  clock.stepMs = 0;
  await Promise.all(['n1:', 'n2:'].flatMap(keysOf).map((key) => put(fixture.node, key, 'v')));
  const query = { prefix: utf8('n'), countOnly: true };
  expect((await fixture.node.scan(scanQuery(query))).count).toBe(2 * KEYS);
  clock.stepMs = 2;
  const first = await fixture.node.scan(scanQuery(query));
  const second = await fixture.node.scan(scanQuery({ ...query, token: first.nextToken }));
  expect(first.count).toBeLessThan(2 * KEYS);
  expect([first.count! + second.count!, second.nextToken.length]).toEqual([2 * KEYS, 0]);
});
