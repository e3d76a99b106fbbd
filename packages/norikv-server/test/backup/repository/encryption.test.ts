// Encrypted repositories, against someone who rewrites their files and recomputes every checksum that needs no key.
import { crc32c, Keyring } from 'nori-io';
import { expect, test } from 'vitest';
import { sha256 } from '../../../src/adapters/process/sha256.js';
import { baseManifestOf, loadState } from '../../../src/backup/repository/backup-state.js';
import { listBackups } from '../../../src/backup/repository/layout.js';
import { encodeManifest } from '../../../src/backup/repository/manifest.js';
import { encodeMarker } from '../../../src/backup/repository/marker.js';
import { noteDamage } from '../../../src/backup/repository/notes.js';
import { putObject } from '../../../src/backup/repository/objects.js';
import { writeIndexes } from '../../../src/backup/repository/piece-index.js';
import { listWithKeys, Repository } from '../../../src/backup/repository/repository.js';
import { seal } from '../../../src/backup/repository/sealed-json.js';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { filesBelow, filesWith, idOf, KEY_A, KEY_B } from '../../encryption-keys.js';
import { Archive, DIR, olderThan, snapshotOf } from './archive.js';

const MARKER = 'a marker of 24 bytes ...';

/** Three backups of two groups. Each changes the users and both logs. */
const prepare = async () => {
  const archive = new Archive(2).withKeys(KEY_A);
  const writer = await archive.open({ objectBytes: 200 });
  for (let round = 0; round < 3; round++) {
    await archive.backUp(writer, async (model) => {
      if (round === 0) await model.snapshot(1, snapshotOf(Buffer.from(MARKER.repeat(12))));
      for (const group of archive.groups) await model.append(group);
      model.users = Buffer.from(MARKER + round);
    });
  }
  await writer.close();
  const names = (await archive.store.all('backups/')).map(({ name }) => name).sort();
  const read = async (at) => JSON.parse(Buffer.from(await archive.store.get(names[at])).toString());
  const write = (at, { sha256: _, ...fields }) => archive.store.put(names[at], seal(fields));
  return { archive, latest: writer.latest, read, write };
};

const wholeIds = async ({ store, keys }) =>
  (await verifyRepository(store, { keys })).backups.flatMap(({ id, isWhole }) => (isWhole ? id : []));

const expectDetected = async (archive, id, context = '') => {
  await expect(archive.check(id), context).rejects.toMatchObject({ code: 'BACKUP_CORRUPT' });
  expect(await wholeIds(archive), context).not.toContain(id);
};

test('no file has data, users or checksums of data, and no salt is used twice', async () => {
  const { archive, latest } = await prepare();
  expect(await archive.checkAll()).toEqual(await wholeIds(archive));
  for (const secret of [MARKER, btoa(MARKER), String(latest.groups.get(1).checksum)]) {
    expect(await filesWith(archive.fs, DIR, secret)).toEqual([]);
  }
  const manifests = [...(await filesBelow(archive.fs, `${DIR}/backups`)).values()].join();
  const salts = manifests.match(/"(?![0-9a-f]{40})[\w+/]{40}/g);
  expect(salts.length).toBeGreaterThan(15);
  expect(new Set(salts).size).toBe(salts.length);
});

test('a missing or wrong key is named, and is not damage', async () => {
  const { archive } = await prepare();
  for (const keys of [[], Keyring.from(KEY_B).keys]) {
    const failure = { code: 'KEY_MISSING', message: expect.stringContaining(idOf(KEY_A)) };
    await expect((await Repository.open(archive.store)).read('b3', keys)).rejects.toMatchObject(failure);
    expect((await verifyRepository(archive.store, { keys })).damage).toEqual([]);
  }
});

/** Each number and string of a manifest, as its holder and name. */
const leavesOf = (holder) =>
  Object.entries(holder).flatMap(([name, value]) => {
    if (name === 'groupOfShard') return [[value, 0]];
    if (['sha256', 'format', 'keyId'].includes(name)) return [];
    return typeof value === 'object' ? leavesOf(value) : [[holder, name]];
  });

test.each([0, 2])('a change of any field of manifest %i is detected', async (at) => {
  const { archive, read, write } = await prepare();
  const manifest = await read(at);
  for (const [holder, name] of leavesOf(manifest)) {
    const value = holder[name];
    holder[name] = typeof value === 'number' ? value + 1 : (value[0] === '1' ? '2' : '1') + value.slice(1);
    await write(at, manifest);
    await expectDetected(archive, `b${at + 1}`, `${name}: ${value}`);
    holder[name] = value;
  }
  await write(at, manifest);
  expect(await archive.checkAll()).toHaveLength(3);
});

test.each([
  ['a log that is cut short', (_, last) => last.groups.pop()],
  ['earlier users', (first, last) => Object.assign(last, { users: first.users })],
  ['swapped pieces', (first) => first.groups.find(({ group }) => group === 1).snapshot.reverse()],
  ["another group's snapshot", ({ groups: [a, b] }) => Object.assign(a, { snapshot: b.snapshot })],
  ['a piece without its seal', (_, last) => last.groups[0].log[0].pop()],
  ['a plaintext increment', (_, last) => Object.assign(last, { format: 1, groups: [], users: '' })],
])('%s: detected, and no backup builds on it', async (_, change) => {
  const { archive, read, write } = await prepare();
  const [first, last] = [await read(0), await read(2)];
  change(first, last);
  await write(0, first);
  await write(2, last);
  await expectDetected(archive, 'b3');
  expect((await archive.backUp(await archive.open())).kind).toBe('full');
});

test('the record of an encrypted source is outside the MAC, which release 0.3.0 computes without it', async () => {
  const { archive, read, write } = await prepare();
  await write(2, { ...(await read(2)), sourceEncrypted: true });
  const { backup } = await (await Repository.open(archive.store)).read('b3', archive.keys);
  expect(backup.isSourceEncrypted).toBe(true);
});

test('a changed piece is detected although its CRC holds', async () => {
  const { archive, read } = await prepare();
  const { objects, groups } = await read(2);
  const [serial, offset, length, crc] = groups[0].log[0];
  const [, hash] = objects.find(([each]) => each === serial);
  const bytes = await archive.store.get(`objects/${hash}`);
  // Adding the generator polynomial leaves a CRC unchanged.
  for (const [at, byte] of [0xf1, 0x76, 0xec, 0x05, 0x01].entries()) bytes[offset + 8 + at] ^= byte;
  expect([crc32c(bytes, offset, offset + length), sha256(bytes) === hash]).toEqual([crc, false]);
  await archive.store.put(`objects/${hash}`, bytes);
  await expectDetected(archive, 'b3');
  await expect(archive.check('b3')).rejects.toThrow('fails authentication');
});

test('a prune without the key keeps the backups authentic, and leaves a damage note', async () => {
  const { archive } = await prepare();
  await noteDamage(archive.store, 'b3');
  const writer = await archive.open({ key: undefined, keys: undefined });
  expect(await writer.prune(olderThan(2000))).toMatchObject({ removedBackups: 1 });
  expect(await archive.checkAll()).toEqual(['b2', 'b3']);
  expect(await wholeIds(archive)).toEqual(['b2', 'b3']);
  expect(await archive.store.all('notes/')).toHaveLength(1);
});

test('each change of the first key starts a full backup, and the listing has the keys', async () => {
  const archive = new Archive(2);
  for (const keys of [['plaintext'], [KEY_A], [KEY_B], ['plaintext', KEY_A, KEY_B]]) {
    for (const kind of ['full', 'incremental']) {
      const writer = await archive.withKeys(...keys).open();
      expect((await archive.backUp(writer, (model) => model.append(1))).kind).toBe(kind);
      await writer.close();
    }
  }
  expect(await archive.checkAll()).toEqual(await wholeIds(archive));
  const listing = await listWithKeys(archive.store);
  const ids = [undefined, idOf(KEY_A), idOf(KEY_B), undefined];
  expect(listing.map(({ keyId }) => keyId)).toEqual(ids.flatMap((id) => [id, id]));
  expect(archive.notices).toEqual([]);
});

/** Turns b2 and b3 into bases that list the pieces of b1 in one index object, to which b3 has a changed reference. */
const withIndexReference = async (change) => {
  const { archive } = await prepare();
  const { store } = archive;
  const listing = await listBackups(store);
  const [first, ...later] = await Promise.all(listing.map((listed) => loadState(store, listed, listing)));
  const index = (await writeIndexes(first.groups, (bytes) => putObject(store, 100, bytes))).get(1);
  for (const state of later) {
    for (const [id, group] of state.groups) {
      const log = group.log.slice(first.groups.get(id).log.length);
      state.groups.set(id, { ...group, index: { ...index, ...(state.id === 'b3' && change) }, snapshot: [], log });
    }
    await store.put(state.name, encodeManifest(state, baseManifestOf(state)));
  }
  return archive;
};

test.each([{ bytes: 1 }, { serial: 0 }])('a reference to an index object with %j is detected', async (change) => {
  const archive = await withIndexReference(change);
  expect(await wholeIds(archive)).toEqual(['b1', 'b2']);
  await expectDetected(archive, 'b3');
  expect((await archive.backUp(await archive.open())).kind).toBe('full');
});

test('no backup builds on one of another cluster that has the same key', async () => {
  const { archive } = await prepare();
  const clusterId = 'f'.repeat(32);
  await archive.store.put('norikv-backups.json', encodeMarker(clusterId));
  const writer = await archive.open({ clusterId });
  expect(writer.latest).toBeUndefined();
  await writer.fallBack();
  expect(await archive.backUp(writer)).toMatchObject({ kind: 'full', clusterId });
});
