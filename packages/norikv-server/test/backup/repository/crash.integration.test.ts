// Kills, power failures, full disks and I/O errors at every step of a backup, a merge and a prune.
import type { MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { BackupError } from '../../../src/backup/backup-error.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { KEY_A } from '../../encryption-keys.js';
import { Archive, DIR, EAGER_MERGES, olderThan, snapshotOf } from './archive.js';

const [G1, G2] = [asGroupId(1), asGroupId(2)];
const seed = seedFromEnv();

/** Three backups, after which the next is the last of its block. */
const prepare = async (key): Promise<Archive> => {
  const archive = new Archive(2, new Rng(seed)).withKeys(key);
  await (await archive.open()).close();
  const placeholder = 'backups/0000000123-0-full-0.json';
  await archive.store.put(placeholder, new Uint8Array(0));
  const writer = await archive.open();
  await archive.store.delete(placeholder);
  await archive.backUp(writer, (model) => model.snapshot(G1, snapshotOf(archive.rng.bytes(1500))));
  await archive.backUp(writer, (model) => model.append(G2));
  await archive.backUp(writer, (model) => model.snapshot(G1));
  await writer.close();
  return archive;
};

interface Scenario {
  readonly start: (key: string) => Promise<Archive>;
  /** Keeps `promised` up to date: the backups that must survive from then on. */
  readonly run: (archive: Archive, promised: string[]) => Promise<void>;
}

const backUpTwice: Scenario['run'] = async (archive, promised) => {
  promised.push(...archive.models.keys());
  const writer = await archive.open();
  try {
    promised.push((await archive.backUp(writer, (model) => model.append(G1, [1200]))).id);
    promised.push((await archive.backUp(writer, (model) => model.append(G2))).id);
  } finally {
    await writer.close();
  }
};

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'the first backups': { start: async (key) => new Archive(2, new Rng(seed)).withKeys(key), run: backUpTwice },
  'an increment and a base': { start: prepare, run: backUpTwice },
  'a prune': {
    start: prepare,
    run: async (archive, promised) => {
      promised.push('b126');
      const writer = await archive.open();
      await writer.prune(olderThan(3000)).finally(() => writer.close());
    },
  },
  'a merge beside a prune': {
    start: prepare,
    run: async (archive, promised) => {
      promised.push('b126');
      const writer = await archive.open({ mergeLimits: { ...EAGER_MERGES, objects: 1 } });
      const backUp = async () => promised.push((await archive.backUp(writer, (model) => model.append(G2))).id);
      const results = await Promise.allSettled([writer.prune(olderThan(3000)), backUp()]);
      await writer.close();
      for (const result of results) if (result.status === 'rejected') throw result.reason;
      expect(writer.latest.groups.get(G2).logPieces).toBe(1);
    },
  },
};

/** Every listed backup is whole, the next backup works, and a prune leaves nothing else. */
const expectSound = async (archive: Archive, promised: readonly string[]): Promise<void> => {
  const writer = await archive.open();
  expect(archive.notices).toEqual([]);
  expect(await archive.checkAll()).toEqual(expect.arrayContaining([...promised]));
  const { id } = await archive.backUp(writer, async (model) => {
    for (const group of archive.groups) await model.snapshot(group);
  });
  await writer.prune(olderThan(Number.POSITIVE_INFINITY));
  await writer.close();
  expect(await archive.checkAll()).toEqual([id]);
  const folders = ['', 'backups', 'objects', 'locks'].map(async (folder) =>
    (await archive.fs.readdir(`${DIR}/${folder}`)).filter((name) => name !== 'notes'),
  );
  expect(await archive.store.all('notes/')).toEqual([]);
  expect((await Promise.all(folders)).map(({ length }) => length)).toEqual([4, 1, 1, 0]);
};

const CASES = Object.entries(SCENARIOS).flatMap(([name, scenario]) => [
  [name, scenario, 'plaintext'],
  [`${name}, encrypted`, scenario, KEY_A],
]);

describe.each(CASES)(`%s (NORI_SEED=${seed})`, (_, { start, run }, key) => {
  test('a kill or power failure at any step leaves whole backups', async () => {
    const archive = await start(key);
    const promised: string[] = [];
    const outcomes: { readonly fs: MemoryFileSystem; readonly promised: string[] }[] = [];
    const rng = new Rng(seed);
    const capture = (fs: MemoryFileSystem): void => void outcomes.push({ fs, promised: [...promised] });
    archive.fs.onOperation = ({ kind }) => {
      capture(archive.fs.crash(rng));
      // A sync does not change what a killed process leaves.
      if (kind !== 'datasync' && kind !== 'sync-dir') capture(archive.fs.kill());
    };
    await run(archive, promised);
    capture(archive.fs.crash(rng));
    expect(outcomes.length).toBeGreaterThan(40);
    for (const outcome of outcomes) await expectSound(archive.on(outcome.fs), outcome.promised);
  });

  test.each([
    ['IO_NO_SPACE', 'DESTINATION_FULL', ['create', 'write', 'datasync', 'mkdir'], Number.POSITIVE_INFINITY],
    ['IO_FAILED', 'DESTINATION_UNAVAILABLE', ['write', 'datasync', 'rename', 'unlink', 'sync-dir'], 1],
  ] as const)('%s at any step gives an error and leaves whole backups', async (code, expected, on, times) => {
    const initial = await start(key);
    for (let after = 0; ; after++) {
      const archive = initial.on(initial.fs.kill());
      const fault = archive.fs.inject({ on, after, times, code, writtenFraction: 0.5 });
      const promised: string[] = [];
      await run(archive, promised).catch((error: unknown) => {
        expect(error).toBeInstanceOf(BackupError);
        expect(error).toMatchObject({ code: expected });
      });
      fault.remove();
      if (fault.hits === 0) return expect(after).toBeGreaterThan(10);
      await expectSound(archive, promised);
    }
  });
});

test('a prune makes room on a disk that is too full for its new base manifest', async () => {
  const archive = new Archive(300);
  const writer = await archive.open({ objectBytes: 2 ** 20 });
  await archive.backUp(writer);
  await archive.backUp(writer, (model) => Promise.all(archive.groups.map((group) => model.snapshot(group))));
  await archive.backUp(writer, (model) => model.append(G1));
  archive.fs.capacityBytes = 2 ** 30;
  archive.fs.capacityBytes -= (await archive.fs.freeBytes(DIR)) - 8192;
  expect(await writer.prune(olderThan(3000))).toMatchObject({ removedBackups: 2 });
  expect(await archive.checkAll()).toEqual(['b3']);
});

test('the ID of a manifest whose write failed late is not used again', async () => {
  const archive = new Archive();
  const writer = await archive.open();
  await archive.backUp(writer);
  archive.fs.inject({ on: 'sync-dir', path: `${DIR}/backups` });
  await expect(archive.backUp(writer, (model) => model.append(G1))).rejects.toThrow();
  await writer.prune(olderThan(Number.POSITIVE_INFINITY));
  await archive.backUp(writer, (model) => model.append(G2));
  expect(await archive.checkAll()).toEqual(['b1', 'b2', 'b3']);
  await writer.prune(olderThan(2000));
  expect(await archive.checkAll()).toEqual(['b2', 'b3']);
});
