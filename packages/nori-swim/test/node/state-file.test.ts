import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { StateFile } from '../../src/node/state-file.js';

test('a relative path is unaffected by a later chdir', async () => {
  const [home, away] = [mkdtempSync(join(tmpdir(), 'nori-swim-')), mkdtempSync(join(tmpdir(), 'nori-swim-'))];
  const before = process.cwd();
  const state = { id: 'a', boot: 1, incarnation: 2 };
  try {
    process.chdir(home);
    const file = new StateFile('state');
    process.chdir(away);
    await file.write(state);
    expect([readdirSync(home), readdirSync(away)]).toEqual([['state'], []]);
    expect(await file.read('a')).toMatchObject(state);
  } finally {
    process.chdir(before);
    for (const dir of [home, away]) rmSync(dir, { recursive: true });
  }
});
