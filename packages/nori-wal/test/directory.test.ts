// A log on a real disk, given by a relative path.
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Wal } from '../src/index.js';
import { bytes } from './helpers.js';

test('a relative directory is unaffected by a later chdir', async () => {
  const [home, away] = [mkdtempSync(join(tmpdir(), 'nori-wal-')), mkdtempSync(join(tmpdir(), 'nori-wal-'))];
  const before = process.cwd();
  try {
    process.chdir(home);
    const wal = await Wal.open({ dir: 'log', segmentBytesMax: 4096, spareSegmentsMax: 0 });
    process.chdir(away);
    for (let i = 0; i < 10; i++) await wal.append(bytes('x'.repeat(1000)));
    await wal.close();
    expect(readdirSync(away)).toEqual([]);
    expect(readdirSync(join(home, 'log')).length).toBeGreaterThan(2);
  } finally {
    process.chdir(before);
    for (const dir of [home, away]) rmSync(dir, { recursive: true });
  }
});
