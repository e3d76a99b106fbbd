// The decoders accept what the encoders wrote, in any chunks, and reject anything else with their own errors.
import { crc32c } from 'nori-io';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { encodeEntries, LogDecoder } from '../../../src/backup/repository/log-stream.js';
import { Repository } from '../../../src/backup/repository/repository.js';
import { seal } from '../../../src/backup/repository/sealed-json.js';
import { SnapshotCheck } from '../../../src/backup/repository/snapshot-check.js';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { Archive, chunksOf, collect } from './archive.js';
import { snapshotWithTables } from './tables.js';

const seed = seedFromEnv();
const ROUNDS = roundsFromEnv(20, 100);
const VALUES = [undefined, null, -1, 0, 1, 2, 1.5, 1025, 2 ** 53, '', '../x', [], [[]], {}, true];

const spoil = (rng: Rng, bytes: Uint8Array): Uint8Array => {
  const copy = Uint8Array.from(bytes);
  // Framing is near the start.
  copy[rng.int(Math.min(copy.length, rng.pick([40, copy.length])))] = rng.pick([0, 0x80, 0xff, rng.int(256)]);
  return rng.chance(0.3) ? copy.subarray(0, rng.int(copy.length)) : copy;
};

/** Replaces one value somewhere in a JSON tree. */
const mutate = (rng: Rng, node: Record<string, unknown>): void => {
  const key =
    'groups' in node && rng.chance(0.6) ? rng.pick(['groups', 'objects']) : rng.pick([...Object.keys(node), 'index']);
  const child = node[key];
  if (typeof child === 'object' && child !== null && rng.chance(0.85)) mutate(rng, child as Record<string, unknown>);
  else node[key] = rng.pick(VALUES);
};

describe(`NORI_SEED=${seed}`, { timeout: 600_000 }, () => {
  test('logs', async () => {
    const rng = new Rng(seed);
    for (let round = 0; round < ROUNDS; round++) {
      const start = { term: rng.int(2 ** 31), index: rng.pick([0, 126, 2 ** 52]) };
      const entries = Array.from({ length: rng.range(1, 6) }, (_, at) => ({
        term: start.term + at,
        index: start.index + 1 + at,
        data: rng.bytes(rng.pick([0, 1, 200])),
      }));
      const decode = async (bytes: Uint8Array) => {
        const decoder = new LogDecoder(start);
        const decoded = (await collect(chunksOf(bytes, rng.range(1, 60)))).flatMap((chunk) => decoder.push(chunk));
        decoder.expectEnd({ position: entries.at(-1)!, checksum: crc32c(entries.at(-1)!.data) });
        return decoded;
      };
      const bytes = encodeEntries(entries);
      expect(Buffer.compare(encodeEntries(await decode(bytes)), bytes)).toBe(0);
      await decode(spoil(rng, bytes)).catch((error: unknown) => expect(error).toBeInstanceOf(RangeError));
    }
  });

  test('snapshots', async () => {
    const rng = new Rng(seed);
    const snapshots = [await snapshotWithTables(true), await snapshotWithTables(false)];
    const check = async (bytes: Uint8Array): Promise<void> => {
      const snapshot = new SnapshotCheck(bytes.length);
      for await (const chunk of chunksOf(bytes, rng.range(1, 500))) await snapshot.push(chunk);
      snapshot.expectEnd();
    };
    for (let round = 0; round < ROUNDS; round++) {
      await check(rng.pick(snapshots));
      await check(spoil(rng, rng.pick(snapshots))).catch((error: unknown) => expect(error).toBeInstanceOf(RangeError));
    }
  });

  test('manifests with valid checksums', async () => {
    const rng = new Rng(seed);
    const archive = new Archive(3, rng);
    const writer = await archive.open();
    await archive.backUp(writer);
    await archive.backUp(writer, async (model) => model.omit(archive.groups[2]!));
    await archive.backUp(writer, (model) => model.append(archive.groups[0]!));
    const { store } = archive;
    const manifests = await store.all('backups/');
    const refused = (error: unknown): undefined => {
      expect(error).toMatchObject({ code: expect.stringMatching(/^(BACKUP_CORRUPT|REPOSITORY_NEWER_FORMAT)$/) });
    };
    const read = async (id: string): Promise<void> => {
      const reader = await (await Repository.open(store)).read(id);
      for (const group of reader.backup.groups.keys()) await collect(reader.snapshot(group));
      await collect(reader.entries([...reader.backup.groups.keys()]));
    };
    for (let round = 0; round < ROUNDS; round++) {
      const { name } = rng.pick(manifests);
      const original = (await store.get(name))!;
      const { sha256: _, ...fields } = JSON.parse(Buffer.from(original).toString());
      mutate(rng, fields);
      await store.put(name, seal(fields));
      const report = await verifyRepository(store).catch(refused);
      for (const { id, isWhole } of report?.backups ?? []) await (isWhole ? read(id) : read(id).catch(refused));
      await store.put(name, original);
    }
  });
});
