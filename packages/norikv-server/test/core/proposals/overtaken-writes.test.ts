// A change of leader reorders a client's writes, and large results push those in flight out of the deduplication table.
import { MemoryFileSystem } from 'nori-io/memory';
import { LIMITS } from 'norikv-protocol';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { RETENTION_MS } from '../../../src/domain/dedup/evicted-outcomes.js';
import { type Fixture, get, HeldClock, openFixture, put } from '../fixture.js';
import { incrementOf, transact } from '../txns.js';

const UNKNOWN = { code: 'OUTCOME_UNKNOWN' };
/** More results than either kind of table holds. */
const OVERTAKING = 40;

let fixture: Fixture;
afterEach(() => fixture.store.close({ flush: false }));

const as = (sequence: number, { client = 0, floor = 1, ageMs = 0 } = {}) => ({
  identity: { clientId: client.toString(16).padStart(32, '0'), sequence, floor, ageMs },
});

const order = async (sender: ReturnType<typeof as>): Promise<number> => {
  const result = await transact(fixture.node, { reads: ['{t}prices'], writes: [incrementOf('{t}orders')] }, sender);
  if (!result.ok) throw new Error(result.reason);
  expect(result.reads[0]?.value.length).toBe(LIMITS.txnStoredReadBytesMax);
  return Number(result.writes[0]!.value);
};

const orders = async (): Promise<number> => Number((await get(fixture.node, '{t}orders'))?.value);

/** Waits until an overtaken write has been applied and its time entry proposed, then keeps its reissue queued. */
const pauseBehindTimeEntry = async () => {
  await put(fixture.node, '{t}other', '');
  if (!fixture.log.busy) await new Promise(setImmediate);
  expect(fixture.log.busy).toBe(true);
  return fixture.store.writes.pause();
};

describe.each([{ hasGroupPerShard: false }, { hasGroupPerShard: true }])('%o', (kind) => {
  /** Sequence 2 is applied and evicted. Sequences 1 and 3 are overtaken. */
  const open = async (overtaker = (i: number) => as(5 + i)) => {
    const options = { ...kind, clock: new HeldClock(), fs: new MemoryFileSystem(), memtableBytes: 2 ** 23 };
    fixture = await openFixture(options);
    await put(fixture.node, '{t}prices', 'x'.repeat(LIMITS.txnStoredReadBytesMax));
    await Promise.all([as(2), as(4), ...Array.from({ length: OVERTAKING - 2 }, (_, i) => overtaker(i))].map(order));
    const restart = async (flush: boolean): Promise<void> => {
      await fixture.store.close({ flush });
      fixture = await openFixture(options);
    };
    return { clock: options.clock, restart };
  };

  test.each([
    ['its own client', undefined],
    ['other clients', (i: number) => as(1, { client: i + 1 })],
  ])(
    'after evictions by %s, each write is applied once and all its attempts get its result (rule 9)',
    async (_, overtaker) => {
      await open(overtaker);
      expect(await order(as(2, { ageMs: 5 }))).toBe(1);
      const attempts = await Promise.all([0, 5, 9].map((ageMs) => order(as(1, { ageMs }))));
      expect([...attempts, await order(as(1))]).toEqual(new Array(4).fill(OVERTAKING + 1));
      const create = () => put(fixture.node, '{t}new', 'v', { ifAbsent: true, ...as(3, { ageMs: 5 }) });
      const [first, second] = await Promise.all([create(), create()]);
      expect(second).toEqual(first);
      expect(await order(as(100, { ageMs: 5 }))).toBe(OVERTAKING + 2);
      expect(await order(as(100))).toBe(OVERTAKING + 2);
    },
  );

  test('a replica learns of a reissue from the log, and never repeats one that it has not seen', async () => {
    const { restart } = await open();
    await order(as(1));
    await restart(false);
    expect(await order(as(1))).toBe(OVERTAKING + 1);
    await restart(true);
    await Promise.all(Array.from({ length: OVERTAKING }, (_, i) => order(as(100 + i))));
    for (const sequence of [1, 2]) await expect(order(as(sequence))).rejects.toMatchObject(UNKNOWN);
    expect(await orders()).toBe(2 * OVERTAKING + 1);
  });

  test('a write is not reissued behind one that has abandoned it', async () => {
    await open();
    const abandoned = put(fixture.node, '{t}k', 'abandoned', as(1)).catch(({ code }) => code);
    await put(fixture.node, '{t}k', 'later', as(100, { floor: 2 }));
    expect(await abandoned).toBe('OUTCOME_UNKNOWN');

    // This floor arrives while the time entry is in flight, so it is not applied when the reissue is packed.
    const second = put(fixture.node, '{t}k', 'abandoned', as(3)).catch(({ code }) => code);
    const resume = await pauseBehindTimeEntry();
    const later = put(fixture.node, '{t}k', 'later', as(101, { floor: 4 }));
    await vi.waitUntil(() => !fixture.log.busy);
    resume();
    await later;
    expect(await second).toBe('OUTCOME_UNKNOWN');
    expect((await get(fixture.node, '{t}k'))?.value).toBe('later');
  });

  test('a queued reissue is dropped in a new term, whose log may hold that of another leader', async () => {
    await open();
    const attempt = order(as(1)).catch(({ code }) => code);
    const resume = await pauseBehindTimeEntry();
    await vi.waitUntil(() => !fixture.log.busy);
    const term = vi.spyOn(fixture.log, 'leaderTerm').mockReturnValue(9);
    resume();
    expect(await attempt).toBe('UNAVAILABLE');
    term.mockRestore();
    expect(await orders()).toBe(OVERTAKING);
    expect(await order(as(1))).toBe(OVERTAKING + 1);
  });

  test('evicted outcomes are released after their retention', async () => {
    const { clock } = await open();
    for (let ms = 0; ms <= RETENTION_MS; ms += 1000) clock.advance(1000);
    for (const sequence of [1, 2]) await expect(order(as(sequence))).rejects.toMatchObject(UNKNOWN);
  });
});
