// A write is never applied twice, whatever the group has evicted.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, expect, test } from 'vitest';
import { type Fixture, get, HeldClock, openFixture, put } from '../fixture.js';

let fixture: Fixture | undefined;
afterEach(async () => {
  await fixture?.store.close({ flush: false });
  fixture = undefined;
});

const clientId = (number: number) => number.toString(16).padStart(32, '0');
const identity = (client: number, sequence: number, ageMs = 0) => ({
  clientId: clientId(client),
  sequence,
  floor: 1,
  ageMs,
});

test("a retry that is slower than the first attempt is not applied after its client's eviction", async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock });
  const { node } = fixture;
  // The first attempt is applied 1 ms after it was sent, and the response is lost.
  clock.advance(1);
  const first = await put(node, '{t}k', 'first', { identity: identity(1, 1) });
  clock.advance(1);
  await Promise.all(Array.from({ length: 1024 }, (_, i) => put(node, `{t}${i}`, '', { identity: identity(i + 2, 1) })));
  await put(node, '{t}k', 'second', { identity: identity(9999, 1) });
  // The retry is sent 4,000 ms after the first attempt, and takes 10 ms to arrive.
  clock.advance(4010 - 2);
  const retry = put(node, '{t}k', 'first', { identity: identity(1, 1, 4000) });
  expect(await retry).toEqual(first);
  expect((await get(node, '{t}k'))?.value).toBe('second');
});

test('a retry is not applied after the clock of the node has jumped ahead', async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock });
  const { node } = fixture;
  await put(node, '{t}k', 'first', { identity: identity(1, 1) });
  clock.jumpWallTime(3_600_000);
  await put(node, '{t}k', 'second', { identity: identity(2, 1) });
  clock.advance(50);
  const retry = put(node, '{t}k', 'first', { identity: identity(1, 1, 50) });
  await expect(retry).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  expect((await get(node, '{t}k'))?.value).toBe('second');
});

test("a first attempt delayed past its client's eviction is not applied, even after a restart", async () => {
  const clock = new HeldClock();
  const fs = new MemoryFileSystem();
  fixture = await openFixture({ clock, fs });
  const first = await put(fixture.node, '{t}k', 'first', { identity: identity(1, 1, 8000) });
  await put(fixture.node, '{t}k', 'second', { identity: identity(2, 1) });
  const others = Array.from({ length: 1024 }, (_, i) => identity(i + 3, 1));
  await Promise.all(others.map((other, i) => put(fixture!.node, `{t}${i}`, '', { identity: other })));
  // A replay of the log sees the eviction again. A start from the flushed state does not.
  for (const [flush, expected] of [
    [false, first],
    [true, first],
    [false, 'OUTCOME_UNKNOWN'],
  ] as const) {
    clock.advance(1);
    const late = put(fixture.node, '{t}k', 'first', { identity: identity(1, 1) });
    expect(await late.catch(({ code }) => code)).toEqual(expected);
    expect((await get(fixture.node, '{t}k'))?.value).toBe('second');
    await fixture.store.close({ flush });
    fixture = await openFixture({ clock, fs });
  }
});

test("new writes of any number of clients are applied while the clock is behind the group's time", async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock });
  const { node } = fixture;
  await put(node, '{t}k', 'v');
  clock.jumpWallTime(-3_600_000); // the clock had been an hour ahead and was set right
  for (let i = 0; i < 1100; i++) {
    clock.advance(10);
    await put(node, '{t}k', 'v', { identity: identity(i + 1, 1) });
  }
});
