// Random drafts, prunes and restarts, compared with a model. NORI_STEPS lengthens the run.
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { KEY_A } from '../../encryption-keys.js';
import { Archive, type ModelDraft, olderThan, snapshotOf } from './archive.js';

const seed = seedFromEnv();
const STEPS = Number(process.env.NORI_STEPS ?? 330);

test.each([
  ['plaintext', 'plaintext'],
  ['encrypted', KEY_A],
])(
  `%s backups match their models after any drafts and prunes (NORI_SEED=${seed})`,
  { timeout: 600_000 },
  async (_, key) => {
    const rng = new Rng(seed);
    const archive = new Archive(5, rng).withKeys(key);
    const open = () =>
      archive.open({
        objectBytes: rng.pick([200, 1000, 100_000]),
        mergeLimits: { objects: rng.pick([3, 20, 1000]), fanout: 2, bytesMax: rng.pick([2000, 100_000]) },
      });
    // Higher groups are busier, and the first is nearly idle.
    const change = (model: ModelDraft): Promise<unknown> =>
      Promise.all(
        archive.groups.map(async (group) => {
          const rate = (group / 5) ** 3;
          if (rng.chance(rate / 20))
            await model.snapshot(group, snapshotOf(rng.bytes(rng.int(600))), rng.range(50, 400));
          while (rng.chance(rate / 2)) await model.append(group, [rng.int(3), rng.int(300)]);
          if (rng.chance(0.002)) model.omit(group);
          if (rng.chance(0.01)) model.users = rng.bytes(rng.int(40));
        }),
      );
    let writer = await open();
    let kept = [await archive.backUp(writer)];
    for (let step = 0; step < STEPS; step++) {
      const choice = rng.next();
      if (choice < 0.86) kept.push(await archive.backUp(writer, change));
      else if (choice < 0.9) await archive.begin(writer).snapshot(archive.groups[0]!, snapshotOf(rng.bytes(1500)));
      else if (choice < 0.93) {
        await writer.close();
        writer = await open();
        expect(writer.latest).toMatchObject({ id: kept.at(-1)!.id, groups: kept.at(-1)!.groups });
      } else if (choice < 0.95) {
        const beforeMs = rng.pick(kept).timeMs + rng.int(2);
        const remaining = kept.filter((backup) => backup.timeMs >= beforeMs || backup === kept.at(-1));
        const report = { keptBackups: remaining.length, removedBackups: kept.length - remaining.length };
        expect(await writer.prune(olderThan(beforeMs))).toMatchObject(report);
        kept = remaining;
        await archive.check(kept[0]!.id);
        // Exactly the needed objects remain.
        archive.store.takeReads('');
        expect((await verifyRepository(archive.store, { keys: archive.keys })).damage).toEqual([]);
        const read = new Set(archive.store.takeReads('objects/').map(({ name }) => name));
        expect((await archive.store.all('objects/')).filter(({ name }) => !read.has(name))).toEqual([]);
      } else await archive.check(rng.pick(kept).id);
    }
    expect(await archive.ids()).toEqual(kept.map(({ id }) => id));
    await archive.check(kept.at(-1)!.id);
    expect(archive.notices).toEqual([]);
  },
);
