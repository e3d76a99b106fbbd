// A Go program written only from docs/formats must decrypt the golden files.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { seal } from '../../packages/norikv-server/src/backup/repository/sealed-json.js';
import { unpackGolden } from '../../packages/norikv-server/test/backup/repository/golden-repository.js';
import { idOf, KEY_A, KEY_B } from '../../packages/norikv-server/test/encryption-keys.js';
import { TOOLCHAINS } from '../../scripts/test/toolchains.mjs';
import { lacking } from '../support/prerequisites.js';

const inRoot = (path) => fileURLToPath(new URL(`../../${path}`, import.meta.url));
const BACKUPS = inRoot('packages/norikv-server/test/backup/repository/golden/backups-2.br');

describe.skipIf(lacking(TOOLCHAINS.go.isUsable(), TOOLCHAINS.go.remedy))('decrypt.go', () => {
  let dir: string;
  beforeAll(() => {
    dir = mkdtempSync(join(tmpdir(), 'nori-decrypt-'));
    execFileSync('go', ['build', '-o', 'decrypt', inRoot('examples/go/decrypt.go')], { cwd: dir });
  });
  afterAll(() => rmSync(dir, { recursive: true }));

  const decrypt = (key, ...args) => {
    writeFileSync(join(dir, 'key'), key);
    return execFileSync(join(dir, 'decrypt'), ['key', ...args], { cwd: dir, encoding: 'latin1', stdio: 'pipe' });
  };

  test('decrypts a table from its first entry to its footer', () => {
    const key = Buffer.from(Array.from({ length: 32 }, (_, i) => i)).toString('base64');
    const table = decrypt(key, inRoot('packages/nori-lsm/test/golden/v2-encrypted/000001.sst'));
    expect(table).toContain('secret 10secret value 0...');
    expect(table.slice(-8)).toBe('NORISST\0');
  });

  test('decrypts a full backup, an increment and a base with an index object', async () => {
    await unpackGolden(BACKUPS, join(dir, 'whole'));
    const wordsIn = (id) => [...new Set(decrypt(KEY_A, 'whole', id).match(/round \d|shop/g))].sort();
    expect(['b1', 'b2', 'b128'].map(wordsIn)).toEqual([
      ['round 0'],
      ['round 0', 'round 1', 'shop'],
      ['round 0', 'round 1', 'round 2', 'shop'],
    ]);
    expect(() => decrypt(KEY_B, 'whole', 'b1')).toThrow(idOf(KEY_A));
  });

  test.each([
    ['state', (manifest) => manifest.featureLevel--],
    ['piece', (manifest) => manifest.groups[0].snapshot[0][3]++],
  ])('refuses a backup with a changed %s', async (name, change) => {
    const { files } = await unpackGolden(BACKUPS, join(dir, name));
    const [first] = Object.keys(files).sort();
    const { sha256: _, ...manifest } = JSON.parse(readFileSync(join(dir, name, first), 'utf8'));
    change(manifest);
    writeFileSync(join(dir, name, first), seal(manifest));
    expect(() => decrypt(KEY_A, name, 'b1')).toThrow('fails its MAC');
  });
});
