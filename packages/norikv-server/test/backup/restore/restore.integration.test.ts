import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { describe, expect, test } from 'vitest';
import { AtomicFile } from '../../../src/adapters/storage/atomic-file.js';
import { openDataDir } from '../../../src/adapters/storage/data-dir.js';
import type { BackupReader } from '../../../src/backup/repository/backup.js';
import { readKeys } from '../../../src/backup/restore/read-keys.js';
import { MetaGroup } from '../../../src/core/meta/meta-group.js';
import { FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import type { UserTable } from '../../../src/domain/users/user-table.js';
import { check, incrementOf, putOf, touchOf, txnOf } from '../../core/txns.js';
import {
  bytesOf,
  DATA_DIR,
  openRestored,
  operation,
  restore,
  SourceGroups,
  START_MS,
  textOf,
} from './source-groups.js';

const FIRST = asGroupId(1);
const MIB = 1024 * 1024;

/** One group, with `a` in its snapshot and a conditional write of it in its log. */
const smallSource = async (): Promise<SourceGroups> => {
  const source = await SourceGroups.open(1);
  await source.put('a', 'one');
  await source.snapshot(FIRST);
  await source.put('a', 'two', { ifVersion: { term: 2, index: 3 } });
  await source.put('b', 'three');
  return source;
};

const writeFile = async (fs: MemoryFileSystem, path: string): Promise<void> => {
  await fs.mkdir(path.slice(0, path.lastIndexOf('/')));
  await (await fs.open(path, 'create')).close();
};

const openDir = (fs: MemoryFileSystem) => openDataDir({ fs, dir: DATA_DIR, nodeId: 'n1', nowMs: 0 });

/** Claims that each group is this large, which decides how many are replayed together. */
const withGroupBytes = (source: SourceGroups, snapshotBytes: number): BackupReader =>
  source.reader({
    groups: new Map([...source.reader().backup.groups].map(([group, each]) => [group, { ...each, snapshotBytes }])),
  });

describe('the restored directory', () => {
  test.each([
    { from: 24, to: 24, identity: { format: 2, groups: 24 }, stateFormats: [4] },
    { from: 1024, to: 24, identity: { format: 2, groups: 24 }, stateFormats: [4] },
    { from: 24, to: 1024, identity: { format: 1 }, stateFormats: [2] },
    { from: 1024, to: 1024, identity: { format: 1 }, stateFormats: [2, 3] },
  ])('has the formats of $to groups, from a backup of $from', async ({ from, to, identity, stateFormats }) => {
    await using source = await SourceGroups.open(from);
    await source.put('a', 'one');
    const fs = new MemoryFileSystem();
    await restore(fs, source.reader(), { groupCount: to });

    expect(await fs.readdir(DATA_DIR)).toEqual(['NORIKV', 'store-0']);
    expect(await fs.readdir(`${DATA_DIR}/store-0`)).toEqual(['last-backup', 'meta', 'raft', 'tables']);
    expect((await openDir(fs)).identity).toMatchObject({ ...identity, members: ['n1'] });
    await using restored = await openRestored(fs);
    const formats = new Set([...restored.storage.appliedStates().values()].map((state) => state[0]));
    expect([...formats].sort()).toEqual(stateFormats);
  });

  test('has the meta state of a bootstrapped node, with the users and the newest feature level', async () => {
    await using source = await smallSource();
    const metaAfterRestore = async (featureLevel = 3) => {
      const fs = new MemoryFileSystem();
      await restore(fs, source.reader({ featureLevel }), { groupCount: 3 });
      return (await MetaGroup.open(new AtomicFile(fs, `${DATA_DIR}/store-0/meta`), systemClock)).state;
    };
    const plain = await metaAfterRestore();
    expect([plain.level, (await metaAfterRestore(6)).level]).toEqual([FEATURE_LEVEL, FEATURE_LEVEL]);
    expect(plain.groups.map(({ replicas }) => replicas)).toEqual(new Array(3).fill([{ replicaId: 1, nodeId: 'n1' }]));

    const change = { kind: 'add', name: 'app', isAdmin: true, grants: [], tokens: [] } as const;
    source.users = source.users.apply({ expectedRevision: 0, changeId: 7, change }) as UserTable;
    const secured = await metaAfterRestore();
    expect(secured.users.encode()).toEqual(source.users.encode());
  });

  test.each([
    { name: 'the clock', nowMs: START_MS + 9000, sourceTerm: 5, term: START_MS / 1000 + 9 },
    {
      name: 'the clock, if the cut is in the future',
      nowMs: START_MS - 9e9,
      sourceTerm: 5,
      term: START_MS / 1000 - 9e6,
    },
    { name: 'the cut, if the clock is behind', nowMs: 0, sourceTerm: 5, term: START_MS / 1000 },
    { name: 'a source that was itself restored', nowMs: START_MS, sourceTerm: 2e9, term: 2e9 + 1 },
  ])('takes the term of all groups from $name', async ({ nowMs, sourceTerm, term }) => {
    await using source = await SourceGroups.open(24);
    await source.put('a', 'one');
    source.elect(source.router.groupOf(bytesOf('a')), sourceTerm);
    for (const groupCount of [24, 5]) {
      const fs = new MemoryFileSystem();
      await restore(fs, source.reader(), { groupCount, clock: { ...systemClock, now: () => nowMs } });
      await using restored = await openRestored(fs);
      const positions = [...restored.machines.values()].map((each) => [each.term, each.index > 0, each.config]);
      expect(positions).toEqual(new Array(groupCount).fill([term, true, undefined]));
    }
  });

  test.each([24, 1, 96])('keeps a key expired that a fast clock had expired, as %i groups', async (groupCount) => {
    await using source = await SourceGroups.open(24);
    await source.put('{t}brief', 'gone', { ttlMs: 1000 });
    await source.write({ operations: [operation('{t}later', 'kept')], identity: undefined }, START_MS + 5000);
    const fs = new MemoryFileSystem();
    await restore(fs, source.reader(), { groupCount, clock: { ...systemClock, now: () => START_MS } });
    await using restored = await openRestored(fs);
    expect(Object.keys(restored.rows())).toEqual(['{t}later']);
    expect(restored.machines.get(restored.router.groupOf(bytesOf('{t}')))!.timeMs).toBe(START_MS + 5000);
  });

  test.each([7, 100])('has every key as %i groups if regrouping takes several rounds', async (groupCount) => {
    await using source = await SourceGroups.open(10);
    for (let i = 0; i < 200; i++) await source.put(`key ${i}`, `value ${i}`);
    const [whole, inRounds] = [new MemoryFileSystem(), new MemoryFileSystem()];
    await restore(whole, source.reader());
    await restore(inRounds, withGroupBytes(source, 40 * MIB), { groupCount });
    await using expected = await openRestored(whole);
    await using found = await openRestored(inRounds);
    expect(Object.keys(found.rows())).toHaveLength(200);
    expect(found.rows()).toEqual(expected.rows());
  });

  test('has every key if the log fills several memtables and a group several tables', async () => {
    await using source = await SourceGroups.open(1);
    const value = 'x'.repeat(MIB / 2);
    for (let i = 0; i < 40; i++) await source.put(`key ${i}`, value, { ifAbsent: true });
    const fs = new MemoryFileSystem();
    const progress: number[] = [];
    const onProgress = ({ doneBytes = 0, totalBytes = 0 }) => progress.push(doneBytes / totalBytes);
    await restore(fs, source.reader(), { groupCount: 2, onProgress });
    expect(progress.at(-1)).toBe(1);
    await using restored = await openRestored(fs);
    expect(restored.storage.stats().levelTables.at(-1)).toBeGreaterThan(2);
    expect(Object.values(restored.rows()).filter((row) => row.startsWith(value))).toHaveLength(40);
  });

  test.each([1, 2])('needs no more space than estimated for a compressed backup, as %i groups', async (groupCount) => {
    await using source = await SourceGroups.open(1, 'lz4');
    for (let i = 0; i < 40; i++) await source.put(`key ${i}`, 'x'.repeat(MIB / 8));
    await source.snapshot(FIRST);
    const { bytes } = await restore(new MemoryFileSystem({ capacityBytes: 2 * MIB }), source.reader(), { groupCount });
    expect(bytes).toBeLessThan(MIB / 10);
  });

  test.each([1, 2])('compresses what it rewrites if the node will, as %i groups', async (groupCount) => {
    await using source = await SourceGroups.open(1);
    await source.put('key', 'x'.repeat(MIB));
    const { bytes } = await restore(new MemoryFileSystem(), source.reader(), { groupCount, compression: 'lz4' });
    expect(bytes).toBeLessThan(MIB / 10);
  });
});

describe('the target', () => {
  test('may be a mount point', async () => {
    await using source = await smallSource();
    const fs = new MemoryFileSystem();
    await writeFile(fs, `${DATA_DIR}/lost+found/inode`);
    await restore(fs, source.reader());
    expect(await fs.readdir(DATA_DIR)).toEqual(['NORIKV', 'lost+found', 'store-0']);
  });

  test.each([
    [['/NORIKV'], 'holds the data of a node'],
    [['/NORIKV', '/NORIKV.restoring', '/store-0/meta'], 'holds the data of a node'],
    [['/store-0/meta'], 'contains "store-0"'],
    [['/NORIKV.restoring', '/store-0/meta', '/notes.txt'], 'contains "notes.txt"'],
    [[''], 'is not a directory'],
  ])('is refused without a write if it has %j', async (paths, message) => {
    await using source = await smallSource();
    const fs = new MemoryFileSystem();
    for (const path of paths) await writeFile(fs, DATA_DIR + path);
    const { mutations } = fs.stats();
    await expect(restore(fs, source.reader())).rejects.toMatchObject({
      code: 'RESTORE_REFUSED',
      message: expect.stringContaining(message),
    });
    expect(fs.stats().mutations).toBe(mutations);
  });

  test('is refused while a blank node waits in it', async () => {
    await using source = await smallSource();
    const fs = new MemoryFileSystem();
    await openDir(fs);
    await expect(restore(fs, source.reader())).rejects.toMatchObject({ code: 'RESTORE_REFUSED' });
  });

  test('is refused to a node and to a second restore while a restore runs', async () => {
    await using source = await smallSource();
    const fs = new MemoryFileSystem();
    const beforeCommit = async () => {
      await expect(openDir(fs)).rejects.toThrow('is still running');
      await expect(restore(fs, source.reader())).rejects.toMatchObject({ code: 'RESTORE_REFUSED' });
    };
    await restore(fs, source.reader(), { beforeCommit });
    await using restored = await openRestored(fs);
    expect(Object.keys(restored.rows())).toEqual(['a', 'b']);
  });

  test('is checked for free space before the backup is read', async () => {
    await using source = await smallSource();
    const fs = new MemoryFileSystem({ capacityBytes: 100 * MIB });
    await expect(restore(fs, withGroupBytes(source, 90 * MIB))).rejects.toThrow(
      /needs 113 MiB .* has 100 MiB free.*More nodes do not help/,
    );
    expect(fs.stats().bytesWritten).toBe(0);
    expect(await fs.readdir('/')).toEqual([]);
  });
});

describe('a restore fails and leaves nothing', () => {
  const expectFailure = async (reader: BackupReader, code: string, message: string, fs = new MemoryFileSystem()) => {
    await expect(restore(fs, reader)).rejects.toMatchObject({ code, message: expect.stringContaining(message) });
    expect(await fs.readdir('/')).toEqual([]);
  };

  test('for a newer feature level', async () => {
    await using source = await smallSource();
    await expectFailure(source.reader({ featureLevel: FEATURE_LEVEL + 1 }), 'REPOSITORY_NEWER_FORMAT', 'feature level');
  });

  test('for a log with a gap, without its end, or with an unknown entry', async () => {
    await using source = await smallSource();
    const { entries } = source.archives.get(FIRST)!;
    const [first, last] = entries.splice(0);
    entries.push(last!);
    await expectFailure(source.reader(), 'BACKUP_CORRUPT', 'entry 5 follows entry 3');
    entries[0] = first!;
    await expectFailure(source.reader(), 'BACKUP_CORRUPT', 'position 2.4 instead of 2.5');
    entries.push({ ...last!, data: Uint8Array.of(1, 99) });
    await expectFailure(source.reader(), 'BACKUP_CORRUPT', 'entry 5 cannot be decoded');
  });

  test('for a truncated snapshot', async () => {
    await using source = await smallSource();
    const archive = source.archives.get(FIRST)!;
    for (const length of [0, 10, archive.snapshot.length - 20, archive.snapshot.length - 1]) {
      source.archives.set(FIRST, { ...archive, snapshot: archive.snapshot.subarray(0, length) });
      await expectFailure(source.reader(), 'BACKUP_CORRUPT', 'truncated');
    }
  });

  test.each([undefined, 'lz4'])(
    'if a condition needs an unreadable block, even with one replica (%s)',
    async (codec) => {
      await using source = await SourceGroups.open(1, codec);
      await source.put('a', 'needle'.padEnd(1000));
      source.machines.get(FIRST)!.config = undefined;
      await source.snapshot(FIRST);
      await source.put('a', 'two', { ifAbsent: true });
      const { snapshot } = source.archives.get(FIRST)!;
      snapshot[Buffer.from(snapshot).indexOf('needle')]!++;
      await expectFailure(source.reader(), 'RESTORE_FAILED', 'is corrupt or unreadable at offset');
    },
  );

  test('if the disk fills while the replay waits for a flush', async () => {
    await using source = await SourceGroups.open(1);
    const value = 'x'.repeat(MIB);
    for (let i = 0; i < 30; i++) await source.put(`key ${i}`, value);
    const fs = new MemoryFileSystem();
    fs.inject({ on: 'write', path: '.sst', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
    await expectFailure(source.reader(), 'RESTORE_FAILED', 'The disk is full', fs);
  });

  test.each([1, 3])('when it is aborted, as %i groups', async (groupCount) => {
    await using source = await smallSource();
    const fs = new MemoryFileSystem();
    const stop = new AbortController();
    const options = { groupCount, signal: stop.signal, onProgress: () => stop.abort('stopped') };
    await expect(restore(fs, source.reader(), options)).rejects.toBe('stopped');
    expect(await fs.readdir('/')).toEqual([]);
  });
});

describe('readKeys', () => {
  const options = (fs: MemoryFileSystem) => ({ prefix: undefined, tempDir: '/tmp', fs, clock: systemClock });

  test('replays one large group at a time in descending order, and cleans up when the consumer stops', async () => {
    await using source = await SourceGroups.open(8);
    for (let i = 0; i < 80; i++) await source.put(`key ${i}`, 'value');
    const reader = withGroupBytes(source, 40 * MIB);
    const read: number[] = [];
    const snapshot: BackupReader['snapshot'] = (group) => {
      read.push(group);
      return reader.snapshot(group);
    };
    const fs = new MemoryFileSystem();
    for await (const rows of readKeys({ ...options(fs), reader: { ...reader, snapshot } })) {
      expect(source.router.groupOf(rows[0]!.key)).toBe(read.at(-1));
      if (read.length === 3) break;
    }
    expect(read).toEqual([8, 7, 6]);
    expect(await fs.readdir('/tmp')).toEqual([]);
  });

  test('omits a key that expired in an idle group before the cut, but not one that expired after it', async () => {
    await using source = await SourceGroups.open(1);
    await source.put('before', 'value', { ttlMs: 1000 });
    await source.put('after', 'value', { ttlMs: 1001 });
    source.timeMs += 1000;
    const keys: string[] = [];
    for await (const rows of readKeys({ ...options(new MemoryFileSystem()), reader: source.reader() })) {
      keys.push(...rows.map(({ key }) => textOf(key)));
    }
    expect(keys).toEqual(['after']);
  });

  test('names the directory whose disk is full', async () => {
    await using source = await smallSource();
    const fs = new MemoryFileSystem({ capacityBytes: 0 });
    await expect(readKeys({ ...options(fs), reader: source.reader() }).next()).rejects.toThrow(/in \/tmp: .*full/);
    expect(await fs.readdir('/tmp')).toEqual([]);
  });
});

test.each([1, 2])(
  'a restore to %i groups replays transactions, and applies none of their retries',
  async (groupCount) => {
    await using source = await SourceGroups.open(1);
    const commands = [
      { writes: [putOf('{t}a', 'one'), incrementOf('{t}n', 5n)] },
      { reads: ['{t}a'], writes: [touchOf('{t}a', 9000), incrementOf('{t}n')] },
      { checks: [check('{t}a', 'absent')], writes: [incrementOf('{t}n')] },
      { writes: [incrementOf('{t}a')] },
    ].map((parts, i) => ({
      identity: { clientId: 'ab'.repeat(16), sequence: i + 1, floor: 1, ageMs: 0 },
      operations: [],
      txn: txnOf(parts),
    }));
    const results = [await source.write(commands[0]!)];
    await source.snapshot(FIRST);
    for (const command of commands.slice(1)) results.push(await source.write(command));
    const fs = new MemoryFileSystem();
    await restore(fs, source.reader(), { groupCount });
    await using restored = await openRestored(fs);
    expect(restored.rows()).toEqual({ '{t}a': `one 2.3 ${START_MS + 9000}`, '{t}n': '6 2.4 0' });

    const group = restored.router.groupOf(bytesOf('{t}a'));
    const machine = restored.machines.get(group)!;
    const retries = commands.map((each) => ({ ...each, identity: { ...each.identity, ageMs: 1000 } }));
    const position = { group, term: machine.term, index: machine.index + 1 };
    expect(machine.apply(position, START_MS + 1000, 3, retries, restored.storage)).toEqual(
      groupCount === 1 ? results : results.map(() => 'unknown'),
    );
  },
);
