// A page of one hash tag is the state at one moment, also while its keys expire.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, expect, test } from 'vitest';
import type { KvNode } from '../../../src/ports/kv.js';
import { type Fixture, HeldClock, openFixture, put, scanAll, scanQuery, text, utf8, write } from '../fixture.js';

let fixture: Fixture | undefined;
afterEach(async () => {
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

const settle = () => new Promise<void>((resolve) => setImmediate(resolve));

const batch = (node: KvNode, value: string, ttlsMs: Readonly<Record<string, number>>) =>
  write(
    node,
    Object.entries(ttlsMs).map(([key, ttlMs]) => ({
      kind: 'put',
      key: utf8(key),
      value: utf8(value),
      ttlMs,
      ifAbsent: false,
      ifVersion: undefined,
    })),
  );

const CASES = (['lease', 'linearizable'] as const).flatMap((consistency) =>
  ['{job}', ''].flatMap((prefix) => [false, true].map((reverse) => ({ consistency, prefix, reverse }))),
);

test.each(CASES)('a batch that replaces an expired key is seen whole: %o', async ({ prefix, ...options }) => {
  const clock = new HeldClock();
  const fs = new MemoryFileSystem();
  fixture = await openFixture({ fs, clock });
  const { node } = fixture;
  await batch(node, 'alice', { '{job}lease': 1000, '{job}owner': 0 });
  clock.advance(1000);
  let release = () => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  fs.onOperation = ({ kind }) => (kind === 'datasync' ? held : undefined);
  const replaced = batch(node, 'bob', { '{job}lease': 1000, '{job}owner': 0 });
  await settle();
  const scanning = node.scan(scanQuery({ prefix: utf8(prefix), ...options }));
  await settle();
  release();
  await replaced;
  const { entries, nextToken } = await scanning;
  expect(entries.map(({ value }) => text(value))).toEqual(['bob', 'bob']);
  expect(nextToken).toHaveLength(0);
});

/** Wall time jumps by a second after so many readings. */
class JumpingClock extends HeldClock {
  readings = Number.POSITIVE_INFINITY;

  override now(): number {
    if (this.readings-- === 0) this.jumpWallTime(1000);
    return super.now();
  }
}

test.each(['lease', 'stale_ok'] as const)(
  'the keys of a batch expire together during a %s page',
  async (consistency) => {
    const clock = new JumpingClock();
    fixture = await openFixture({ clock });
    const { node } = fixture;
    const counts = new Set<number>();
    for (let readings = 0; readings < 12; readings++) {
      clock.readings = Number.POSITIVE_INFINITY;
      await batch(node, 'v', { '{job}a': 1000, '{job}b': 1000, '{job}c': 1000 });
      clock.readings = readings;
      counts.add((await scanAll(node, { prefix: utf8('{job}'), consistency })).length);
    }
    expect([...counts].sort()).toEqual([0, 3]);
  },
);

test('a scan commits one time entry for a group, however many of its keys have expired', async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock });
  const { node, store } = fixture;
  for (let i = 0; i < 20; i++) await put(node, `{t}${i}`, 'v', { ttlMs: 1000 + i });
  const [group] = store.activeGroups();
  const before = store.position(group!)!.index;
  clock.advance(2000);
  expect(await scanAll(node)).toEqual([]);
  expect(store.position(group!)!.index).toBe(before + 1);
});
