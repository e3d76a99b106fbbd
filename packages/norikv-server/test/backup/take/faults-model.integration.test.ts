// Backups, --follow and prunes, while files are damaged, lost and swapped, and clocks jump. The test knows when each
// fault happened in true time, and checks the promises of docs/operations/backup.md:
//
// - A reported backup restores, unless it needs a file that was damaged recently and that nothing has found damaged.
// - A prune that removes a backup leaves one that restores.
// - A prune removes no backup that is well within the retention, and it does remove old ones.
import { roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { noteDamage } from '../../../src/backup/repository/notes.js';
import { keepFor } from '../../../src/backup/repository/retention.js';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { followCluster } from '../../../src/backup/take/follow.js';
import { backUpOnce } from '../../../src/backup/take/once.js';
import { collect, EAGER_MERGES } from '../repository/archive.js';
import { setUp } from './set-up.js';

const HOUR_MS = 3_600_000;
const VERIFY_AGE_MS = 20 * HOUR_MS;
const KEEP_MS = 8 * 24 * HOUR_MS;
/** What two jumps forward may take from the retention: from a year behind to the true time, and on. */
const SLACK_MS = 51 * HOUR_MS;
const YEAR_MS = 365 * 24 * HOUR_MS;
const STEPS = 120;

const seeds = Array.from({ length: roundsFromEnv(2, 20, 'NORI_SEEDS') }, (_, at) => seedFromEnv() + at);

test.each(seeds)(
  'backups and prunes keep their promises under damage and wrong clocks (NORI_SEED=%i)',
  async (seed) => {
    const world = await setUp(2, seed, undefined, { mergeLimits: EAGER_MERGES });
    const { rng, cluster, store, finish, list, skew } = world;
    await world.writer.close();
    cluster.snapshotBytes = 300;
    store.shuffle = (items) => rng.shuffle(items);

    // Hours pass between two timers, as on a machine that was suspended.
    let trueMs = 2 * YEAR_MS;
    let error = { cluster: 0, command: 0 };
    const pass = (ms) => {
      trueMs += ms;
      Object.assign(skew, { clusterMs: trueMs + error.cluster, commandMs: trueMs + error.command });
    };
    const moveClocks = () => {
      const ms = rng.pick([YEAR_MS, -YEAR_MS, 2 * KEEP_MS]);
      const wrong = [
        { cluster: ms, command: 0 },
        { cluster: 0, command: ms },
        { cluster: ms, command: ms },
      ];
      error = error.cluster === 0 && error.command === 0 ? rng.pick(wrong) : { cluster: 0, command: 0 };
    };

    /** Until this time, a backup may still build on damage. */
    let excusedUntilMs = 0;
    const damage = async () => {
      const files = await collect(store.list(rng.pick(['objects/', 'objects/', 'backups/'])));
      if (files.length === 0) return;
      const [{ name }, other] = [rng.pick(files), rng.pick(files).name];
      const [bytes, otherBytes] = [await store.get(name), await store.get(other)];
      await rng.pick([
        () => store.delete(name),
        () => store.put(name, bytes.subarray(0, bytes.length >> 1)),
        () =>
          store.put(
            name,
            bytes.map((byte, at) => (at === bytes.length >> 1 ? byte + 1 : byte)),
          ),
        () => store.put(name, bytes.toReversed()),
        () => store.put(name, otherBytes).then(() => store.put(other, bytes)),
      ])();
      excusedUntilMs = trueMs + VERIFY_AGE_MS;
    };
    const restores = (id) =>
      world.expectWhole(id).then(
        () => true,
        (failure) => (failure.code === 'BACKUP_CORRUPT' ? false : Promise.reject(failure)),
      );

    const takenMs = new Map();
    let reported = [];
    let removed = 0;
    /** Runs commands, during which no fault happens, and checks what they did. */
    const checked = async (run) => {
      const before = await list();
      reported = [];
      await run();
      const after = await list();
      for (const { id } of after) if (!before.some((each) => each.id === id)) takenMs.set(id, trueMs);
      if (trueMs >= excusedUntilMs) for (const id of reported) expect(await restores(id), `${id} restores`).toBe(true);
      const gone = before.filter(({ id }) => !after.some((each) => each.id === id));
      if (gone.length === 0) return;
      removed += gone.length;
      expect(trueMs - takenMs.get(gone.at(-1).id)).toBeGreaterThan(KEEP_MS - SLACK_MS);
      expect(await restores(after.at(-1).id), 'the latest backup restores after a prune').toBe(true);
    };
    const withWriter = async (use) => {
      const writer = await world.open();
      await use({ ...world.options, writer }).finally(() => writer.close());
    };
    const live = async () => {
      if (rng.chance(0.15)) await damage();
      if (rng.chance(0.06)) moveClocks();
      if (rng.chance(0.7)) cluster.write();
      if (rng.chance(0.05)) cluster.compact();
      pass(rng.pick([1, 7, 24]) * HOUR_MS);
    };

    const once = (keepMs) =>
      checked(() =>
        withWriter(async (options) => reported.push((await finish(backUpOnce(options, keepMs))).backup.id)),
      );
    const prune = () =>
      checked(() =>
        withWriter(({ writer, clock }) =>
          writer.prune(keepFor(KEEP_MS, clock.now())).catch(({ code }) => expect(code).toBe('BACKUP_CORRUPT')),
        ),
      );
    const follow = () =>
      withWriter(async (options) => {
        const stop = new AbortController();
        const onEvent = (event) => event.kind === 'backup' && reported.push(event.taken.backup.id);
        const ended = followCluster({ ...options, intervalMs: 10_000, keepMs: KEEP_MS, signal: stop.signal, onEvent });
        await checked(() => world.clock.advanceAsync(5000));
        for (let cuts = rng.int(6); cuts > 0; cuts--) {
          await live();
          await checked(() => world.clock.advanceAsync(10_000));
          expect(reported).toHaveLength(1);
        }
        stop.abort();
        await finish(ended);
      });
    const verifyAndBackUp = async () => {
      const last = (await verifyRepository(store)).backups.at(-1);
      if (last?.isWhole === false) await noteDamage(store, last.id);
      await once();
      expect(await restores(reported[0]), 'a backup restores after a verify').toBe(true);
    };

    for (let step = 0; step < STEPS; step++) {
      await live();
      await rng.pick([once, () => once(KEEP_MS), prune, follow, verifyAndBackUp])();
    }
    expect([removed > 0, world.notices.some((notice) => notice.includes('is damaged'))]).toEqual([true, true]);

    // Without further faults, the repository heals completely.
    error = { cluster: 0, command: 0 };
    for (let night = 0; night < 16; night++) {
      pass(24 * HOUR_MS + 1);
      await once(KEEP_MS);
    }
    expect(await verifyRepository(store)).toMatchObject({ damage: [], backups: new Array(8).fill({ isWhole: true }) });
    expect(await collect(store.list('notes/'))).toEqual([]);
  },
);
