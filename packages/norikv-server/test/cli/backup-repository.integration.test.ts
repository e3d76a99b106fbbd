// The commands that need only a repository: backup list, backup prune and verify.
import { chownSync, readdirSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { fileURLToPath } from 'node:url';
import { nodeFileSystem } from 'nori-io';
import { describe, expect, test } from 'vitest';
import { skipping } from '../../../../test/support/prerequisites.js';
import type { BackupSummary } from '../../src/backup/repository/backup.js';
import { openDestination } from '../../src/cli/backup/destination.js';
import { formatListing } from '../../src/cli/backup/list.js';
import { withBackup } from '../../src/cli/backup/reader.js';
import { openSystemWriter } from '../../src/cli/backup/writer.js';
import { collect, RecordingStore } from '../backup/repository/archive.js';
import { unpackGolden } from '../backup/repository/golden-repository.js';
import { norikv, withDirectory } from './norikv.js';

const GOLDEN = fileURLToPath(new URL('../backup/repository/golden/backups-1.br', import.meta.url));
const DAY_MS = 86_400_000;

describe('a listing', () => {
  /** A full backup, and then one incremental backup after each interval. */
  const series = (intervalsMs: readonly number[]): BackupSummary[] => {
    let timeMs = 0;
    return [0, ...intervalsMs].map((intervalMs, at) => ({
      id: `b${at + 1}`,
      timeMs: (timeMs += intervalMs),
      kind: at === 0 ? 'full' : 'incremental',
      addedBytes: 1024,
    }));
  };
  const repeated = (count: number, intervalMs: number): number[] => new Array(count).fill(intervalMs);

  test('condenses a week of continuous backups, and shows the gap', () => {
    const backups = series([...repeated(30_000, 10_000), 3_900_000, ...repeated(29_998, 10_000)]);
    expect(formatListing(backups, false).split('\n')).toEqual([
      'ID              TIME                                                  KIND               ADDED',
      'b1              1970-01-01T00:00:00.000Z                              full               1.0 KiB',
      'b2..b30001      1970-01-01T00:00:10.000Z to 1970-01-04T11:20:00.000Z  30000 incremental  29.3 MiB',
      '                (no backup for 1h 5m)',
      'b30002..b60000  1970-01-04T12:25:00.000Z to 1970-01-07T23:44:40.000Z  29999 incremental  29.3 MiB',
      '',
    ]);
    expect(formatListing(backups.slice(0, 50), true).split('\n')).toHaveLength(52);
  });

  test('shows each of a few backups, and takes no change of schedule for a gap', () => {
    const lines = formatListing(series([...repeated(6, DAY_MS), ...repeated(6, 10_000)]), false).split('\n');
    expect(lines.slice(1, -1).map((line) => line.split(' ')[0])).toEqual(series(repeated(12, 1)).map(({ id }) => id));
  });
});

test('verify names a damaged file and the backups that are still whole, and exits with 1', () =>
  withDirectory(async (dir) => {
    await unpackGolden(GOLDEN, dir);
    const store = new RecordingStore(nodeFileSystem, dir);
    const { name } = (await store.all('backups/'))[1]!;
    await store.flip(name, 200);
    const [all, one] = await Promise.all([
      norikv(['verify', dir]),
      norikv(['verify', dir, '--at', 'b1', '-o', 'json']),
    ]);
    expect([all.code, all.stderr]).toEqual([
      1,
      expect.stringContaining('norikv: BACKUP_CORRUPT: Found 1 damaged file'),
    ]);
    expect(all.text).toContain(`${name} does not match its checksum. This breaks b2.\n`);
    expect(all.text).toContain('Whole: b1, b128\nBroken: b2\n');
    expect([one.code, JSON.parse(one.text)]).toMatchObject([0, { backups: [{ id: 'b1', whole: true }], damage: [] }]);
  }));

test('prune names the holder of the lock, which a dry run and a listing do not need', () =>
  withDirectory(async (dir) => {
    await unpackGolden(GOLDEN, dir);
    const store = new RecordingStore(nodeFileSystem, dir);
    const writer = await openSystemWriter(store);
    const prune = ['backup', 'prune', dir, '--keep-days', '0', '-o', 'json'];
    const [locked, dryRun, listed] = await Promise.all([
      norikv(prune),
      norikv([...prune, '--dry-run']),
      norikv(['backup', 'list', dir, '-o', 'json']),
    ]).finally(() => writer.close());
    expect([locked.code, locked.stderr]).toEqual([1, expect.stringMatching(/REPOSITORY_LOCKED: .*--follow/)]);
    expect(locked.stderr).toContain(`process ${process.pid} on host "${hostname().slice(0, 20)}`);
    const { backups } = JSON.parse(listed.text) as { readonly backups: readonly BackupSummary[] };
    expect(backups.map(({ id }) => id)).toEqual(['b1', 'b2', 'b128']);
    const removedBackups = 2;
    expect(JSON.parse(dryRun.text)).toMatchObject({ removedBackups, dryRun: true });
    expect(JSON.parse((await norikv(prune)).text)).toMatchObject({ removedBackups, dryRun: false });
    expect(await store.all('backups/')).toHaveLength(3 - removedBackups);
    expect(await store.all('locks/')).toEqual([]);
  }));

test('a reader pins its backup, and tells the next writer of damage', () =>
  withDirectory(async (dir) => {
    await unpackGolden(GOLDEN, dir);
    const store = new RecordingStore(nodeFileSystem, dir);
    const reading = withBackup(dir, { at: 'b2' }, async (reader) => {
      const writer = await openSystemWriter(store);
      expect(await writer.prune(() => 3).finally(() => writer.close())).toMatchObject({ removedBackups: 1 });
      for (const { name } of await store.all('objects/')) await store.delete(name);
      await collect(reader.snapshot(1));
    });
    await expect(reading).rejects.toMatchObject({ code: 'BACKUP_CORRUPT' });
    expect(await store.all('notes/')).toEqual([{ name: 'notes/b2.damaged', bytes: 0 }]);
  }));

test.skipIf(skipping(process.geteuid?.() !== 0, 'run as root'))("root gives its files to the repository's owner", () =>
  withDirectory(async (dir) => {
    chownSync(dir, 65534, 65534);
    expect(await norikv(['backup', 'init', `${dir}/new/backups`])).toMatchObject({ code: 0 });
    const store = await openDestination(`${dir}/new/backups`);
    const writer = await openSystemWriter(store, 'c1');
    await store.put('objects/a', Uint8Array.of(1));
    const owners = readdirSync(dir, { recursive: true }).map((name) => statSync(`${dir}/${name}`).uid);
    await writer.close();
    expect([owners.length >= 8, new Set(owners)]).toEqual([true, new Set([65534])]);
  }),
);
