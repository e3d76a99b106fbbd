// Compares merged cursors and keys-only iteration with a map, whatever has happened to the scan indexes. For a soak
// test:
//   NORI_ROUNDS=2000 npx vitest run packages/nori-lsm/test/scan-index-model

import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { Lsm, type Snapshot } from '../src/index.js';
import { flipBit } from './damage-support.js';
import { readScanIndexes, SCAN_INDEX_FAULTS } from './scan-index-model/faults.js';
import { Run } from './scan-index-model/run.js';
import { checkKeys, checkMergedCursor } from './scan-index-model/scans.js';
import { withSeed } from './support.js';

const SHORT_RUNS = 24;
const RUNS = process.env.NORI_SEED === undefined ? roundsFromEnv(SHORT_RUNS, 160) : roundsFromEnv(1, 1);
const STEPS = Number(process.env.NORI_STEPS ?? 40);

const REQUIRED_EVENTS: readonly string[] = [
  ...SCAN_INDEX_FAULTS.flatMap((fault) => [`${fault} while open`, `${fault} while closed`]),
  ...['torn by a power loss', 'discarded', 'built', 'scan with key directories'],
  // With encryption, opening deletes a directory whose header is torn before a scan can discard it.
  ...(new MemoryFileSystem().encryption ? [] : ['directory discarded']),
  ...['scan with all scan indexes', 'scan with some scan indexes', 'scan with no scan indexes'],
  ...['suspended by stepsMax', 'suspended by a read', 'change under a cursor', 'value read', 'key iterated'],
];

const perform = async (run: Run): Promise<void> => {
  const { rng } = run;
  await run.open();
  try {
    await run.write();
    for (let step = 0; step < STEPS; step++) {
      const roll = rng.int(100);
      if (roll < 40) await run.change();
      else if (roll < 75) await checkMergedCursor(run);
      else if (roll < 85) await checkKeys(run);
      else if (roll < 91) run.clock.nowMs += rng.range(1, 50);
      else if (roll < 93) run.snapshots.shift()?.snapshot.close();
      else await run.restart();
    }
    await run.close();
  } finally {
    await run.db.close();
  }
};

test(`${RUNS} runs of scans agree with a map, with scan indexes present, absent, stale, corrupt and torn`, {
  timeout: 60_000 + RUNS * STEPS * 50,
}, async () => {
  const counts: Record<string, number> = {};
  const count = (event: string, times = 1): void => {
    counts[event] = (counts[event] ?? 0) + times;
  };
  const first = seedFromEnv();
  for (let seed = first; seed < first + RUNS; seed++) {
    await withSeed(seed, () =>
      perform(new Run(new Rng(seed), count, seed % 3 === 0, seed % 2 === 0 ? 'posix' : 'windows')),
    );
  }
  if (process.env.NORI_VERBOSE !== undefined) process.stdout.write(`${JSON.stringify(counts)}\n`);
  if (RUNS >= SHORT_RUNS) expect(REQUIRED_EVENTS.filter((event) => !counts[event])).toEqual([]);
});

// Random runs almost never combine a bad block, a key that continues in it and a snapshot that needs that part.
test('a scan that meets a bad key block among the versions of a key returns the right one', async () => {
  const rng = new Rng(1);
  const fs = new MemoryFileSystem();
  const db = await Lsm.open({ dir: '/db', fs, keyFiles: 'always', memtableBytes: 1 << 20 });
  const keys = Array.from({ length: 3 }, () => rng.bytes(1000)).sort(Buffer.compare);
  const snapshots: Snapshot[] = [];
  for (let version = 0; version < 7; version++) {
    await db.batch(keys.map((key) => ({ type: 'put', key, value: new Uint8Array(version) })));
    snapshots.push(db.snapshot());
  }
  await db.flush();
  const [path, { length }] = [...(await readScanIndexes(fs, '/db'))][0]!;
  let flips = 0;
  for (const [version, snapshot] of snapshots.entries()) {
    for (const reverse of [false, true]) {
      for (const share of [0.1, 0.25, 0.4]) {
        flipBit(fs, path, Math.floor(share * length));
        const cursor = db.openKeyCursor({ snapshot, reverse });
        const versions: number[] = [];
        for (cursor.first(); cursor.valid; cursor.next()) versions.push(cursor.valueLength);
        cursor.close();
        expect(versions).toEqual(keys.map(() => version));
        expect(db.stats().keyFiles.discarded).toBe(++flips);
        await db.buildKeyFiles();
      }
    }
  }
  await db.close();
});
