import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { LeaseHolder } from '../../../src/backup/repository/lease.js';
import { Archive, olderThan } from './archive.js';

const holder = (host: string, pid: number, more: Partial<LeaseHolder> = {}): LeaseHolder => ({
  host,
  pid,
  isAlive: () => true,
  ...more,
});
const LOCKED = { code: 'REPOSITORY_LOCKED' };
const isAlive = (): boolean => false;

/** The error, or `opened`. */
const outcomeOf = (opening: Promise<unknown>): Promise<unknown> =>
  opening.then(
    () => 'opened',
    (error: unknown) => error,
  );

/** Another machine's clock. Time passes on it only when the test advances it. */
const clockAt = (offsetMs: number): VirtualClock => {
  const clock = new VirtualClock();
  clock.jumpWallTime(offsetMs);
  return clock;
};

test('a running writer keeps others out for as long as it runs, and the error names it', async () => {
  const archive = new Archive();
  const writer = await archive.open({ holder: holder('db\u001b1', 41) });
  await archive.clock.advanceAsync(600_000);
  const message = expect.stringContaining('process 41 on host "db\\u001b1"');
  await expect(archive.open({ holder: holder('db\u001b1', 42) })).rejects.toMatchObject({ ...LOCKED, message });
  await archive.backUp(writer);
  await writer.close();
  expect(await archive.store.all('locks/')).toEqual([]);
  expect(archive.clock.pending).toBe(0);
  await archive.open({ holder: holder('db2', 42) });
});

test('the lock of a dead process on the same host is taken over at once', async () => {
  const archive = new Archive();
  await archive.open({ holder: holder('db1', 41) });
  await archive.backUp(await archive.open({ holder: holder('db1', 42, { isAlive: (pid) => pid !== 41 }) }));
  expect(await archive.store.all('locks/')).toHaveLength(2);
});

test.each([
  ['another host name', holder('other', 1, { pidScope: 'a', isAlive })],
  ['the same host name', holder('pod', 1, { pidScope: 'b', isAlive })],
])('a container with %s and the same process ID must wait for expiry', async (_, contender) => {
  const archive = new Archive();
  await archive.open({ holder: holder('pod', 1, { pidScope: 'a' }) });
  await expect(archive.open({ holder: contender, clock: clockAt(59_000) })).rejects.toMatchObject(LOCKED);
  const clock = clockAt(61_000);
  const opening = outcomeOf(archive.open({ holder: contender, clock }));
  await clock.advanceAsync(25_000);
  expect(await opening).toBe('opened');
  expect(archive.notices).toEqual([expect.stringContaining('process 1 on host "pod" has expired')]);
});

test.each([3_600_000, -3_600_000])('a clock that is off by %i ms takes over only a dead lock', async (skewMs) => {
  const archive = new Archive();
  const writer = await archive.open({ holder: holder('db1', 1) });
  const clock = clockAt(skewMs);
  const contend = () => outcomeOf(archive.open({ holder: holder('db2', 1), clock }));
  const first = contend();
  for (let second = 0; second < 15; second++) for (const each of [clock, archive.clock]) await each.advanceAsync(1000);
  expect(await first).toMatchObject(LOCKED);
  await archive.backUp(writer);
  const second = contend();
  await clock.advanceAsync(25_000);
  expect(await second).toBe('opened');
});

test('a writer that was suspended past its lease neither commits nor deletes', async () => {
  const archive = new Archive();
  const suspended = await archive.open({ holder: holder('db1', 1) });
  await archive.backUp(suspended);
  await archive.backUp(suspended);
  const clock = clockAt(120_000);
  const opening = archive.open({ holder: holder('db2', 1), clock });
  await clock.advanceAsync(25_000);
  await (await opening).close();
  const lost = { ...LOCKED, message: expect.stringContaining('lost its lock') };
  await expect(archive.backUp(suspended)).rejects.toMatchObject(lost);
  await expect(suspended.prune(olderThan(Number.POSITIVE_INFINITY))).rejects.toMatchObject(lost);
  expect(await archive.checkAll()).toEqual(['b1', 'b2']);
  expect(await archive.store.all('locks/')).toEqual([]);
});

test('a prune that sleeps and loses its lock stops deleting', async () => {
  const archive = new Archive();
  const writer = await archive.open();
  for (let i = 0; i < 4; i++) await archive.backUp(writer);
  archive.fs.onOperation = async ({ kind, path }) => {
    if (kind !== 'unlink' || !path.includes('/backups/0')) return;
    archive.fs.onOperation = undefined;
    // The monotonic clock does not advance while a machine is suspended.
    archive.clock.jumpWallTime(120_000);
    await archive.open();
  };
  await expect(writer.prune(olderThan(Number.POSITIVE_INFINITY))).rejects.toMatchObject(LOCKED);
  expect(await archive.checkAll()).toEqual(['b1', 'b2', 'b4']);
});

test('closing a writer stops its prune before the lock is released', async () => {
  const archive = new Archive();
  const writer = await archive.open();
  for (let i = 0; i < 3; i++) await archive.backUp(writer);
  const pruning = outcomeOf(writer.prune(olderThan(Number.POSITIVE_INFINITY)));
  await writer.close();
  expect(await pruning).toMatchObject(LOCKED);
  expect(await archive.checkAll()).toEqual(['b1', 'b2', 'b3']);
});

test('a writer that could not renew carries on if nobody has taken over', async () => {
  const archive = new Archive();
  const writer = await archive.open();
  const outage = archive.fs.inject({ on: 'create', times: Number.POSITIVE_INFINITY });
  await archive.clock.advanceAsync(300_000);
  outage.remove();
  expect(await archive.backUp(writer)).toMatchObject({ id: 'b1' });
});

test('a takeover fails if the holder renews just before its token is deleted', async () => {
  const archive = new Archive();
  const writer = await archive.open({ holder: holder('db1', 1) });
  archive.fs.onOperation = async ({ kind, path }) => {
    if (kind !== 'unlink' || !path.endsWith('.held')) return;
    archive.fs.onOperation = undefined;
    await archive.backUp(writer);
  };
  await expect(archive.open({ holder: holder('db1', 2, { isAlive }) })).rejects.toMatchObject(LOCKED);
  expect(await archive.ids()).toEqual(['b1']);
});

test('of several commands that start together, one gets the lock', async () => {
  const archive = new Archive();
  const outcomes = [1, 2, 3].map((pid) => outcomeOf(archive.open({ holder: holder('db1', pid) })));
  await archive.clock.advanceAsync(5000);
  expect((await Promise.all(outcomes)).filter((outcome) => outcome === 'opened')).toHaveLength(1);
});

test('a damaged lock is watched, which a signal can end, and then taken over', async () => {
  const archive = new Archive();
  await archive.store.put(`locks/${'a'.repeat(32)}.json`, Buffer.from('{"ho'));
  const stopped = outcomeOf(archive.open({ signal: AbortSignal.abort('stopped') }));
  await archive.clock.advanceAsync(2500);
  expect(await stopped).toBe('stopped');
  const opening = outcomeOf(archive.open());
  await archive.clock.advanceAsync(25_000);
  expect(await opening).toBe('opened');
});
