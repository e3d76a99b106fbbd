// A write is never applied twice, whatever the shard has forgotten.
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

test('a retry that takes longer to arrive than the first attempt did is not applied after its client was forgotten', async () => {
  const clock = new HeldClock();
  fixture = await openFixture({ clock });
  const { node } = fixture;
  // Sent, arrives and is applied 1 ms later; the answer is lost.
  clock.advance(1);
  await put(node, '{t}k', 'first', { identity: identity(1, 1) });
  clock.advance(1);
  await Promise.all(Array.from({ length: 1024 }, (_, i) => put(node, `{t}${i}`, '', { identity: identity(i + 2, 1) })));
  await put(node, '{t}k', 'second', { identity: identity(9999, 1) });
  // Sent again 4,000 ms after the first attempt; this time the way takes 10 ms.
  clock.advance(4010 - 2);
  const retry = put(node, '{t}k', 'first', { identity: identity(1, 1, 4000) });
  await expect(retry).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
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

test('a first copy that arrives after its own retry, a later write and many clients is not applied, also after a restart', async () => {
  const clock = new HeldClock();
  const fs = new MemoryFileSystem();
  fixture = await openFixture({ clock, fs });
  await put(fixture.node, '{t}k', 'first', { identity: identity(1, 1, 8000) });
  await put(fixture.node, '{t}k', 'second', { identity: identity(2, 1) });
  const others = Array.from({ length: 1024 }, (_, i) => identity(i + 3, 1));
  await Promise.all(others.map((other, i) => put(fixture!.node, `{t}${i}`, '', { identity: other })));
  for (const flush of [false, true]) {
    clock.advance(1);
    const late = put(fixture.node, '{t}k', 'first', { identity: identity(1, 1) });
    await expect(late).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    expect((await get(fixture.node, '{t}k'))?.value).toBe('second');
    await fixture.store.close({ flush });
    fixture = await openFixture({ clock, fs });
  }
});

test('new writes are taken while the clock stands behind the time of the shard, however many clients there are', async () => {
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
