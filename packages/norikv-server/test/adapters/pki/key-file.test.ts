import * as fs from 'node:fs';
import { join } from 'node:path';
import { Keyring } from 'nori-io';
import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { addKeys, createKeyFile, dropKey, withKeys, withoutKey } from '../../../src/adapters/pki/key-file.js';
import { withDirectory } from '../../cli/norikv.js';
import { idOf, KEY_A, KEY_B, KEY_C } from '../../encryption-keys.js';

const idsOf = (bytes: Uint8Array): string[] => {
  const { currentId, keys } = Keyring.from(bytes);
  return [...new Set([currentId, ...keys.map(({ id }) => id)])];
};
const ENCODINGS: Record<string, (text: string) => Buffer> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-8 with a BOM': (text) => Buffer.from(`\uFEFF${text}`),
  'Latin-1': (text) => Buffer.from(text, 'latin1'),
  'UTF-16LE': (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
  'UTF-16BE': (text) => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16(),
};

test.each(Object.entries(ENCODINGS))(
  'an edit changes no other line of a file in %s, and writes no UTF-16',
  (name, encode) => {
    for (const eol of ['\n', '\r\n', '\r']) {
      const file = (...lines: string[]): Buffer => Buffer.from(lines.join(eol), name === 'Latin-1' ? 'latin1' : 'utf8');
      const before = encode(['# clé à Åre', ` ${KEY_A}\t# März`, '', KEY_B].join(eol));
      expect(withoutKey(before, idOf(KEY_C))).toEqual(before);
      const added = withKeys(before, Keyring.from(KEY_C));
      expect(added).toEqual(file(KEY_C, '# clé à Åre', ` ${KEY_A}\t# März`, '', KEY_B));
      expect(withoutKey(added, idOf(KEY_A))).toEqual(file(KEY_C, '# clé à Åre', '# März', '', KEY_B));
      expect(withKeys(before, Keyring.from(KEY_B))).toEqual(file(KEY_B, '# clé à Åre', ` ${KEY_A}\t# März`, '', ''));
    }
  },
);

test('adding loses no key and can be repeated, and dropping removes exactly one', () => {
  const rng = new Rng(92);
  const pick = <T>(items: readonly T[]): T => items[rng.bytes(1)[0]! % items.length]!;
  const someKeys = (): string[] => [
    pick(['plaintext', 'PLAINTEXT', KEY_A, KEY_B, KEY_C]),
    ...Array.from({ length: pick([0, 1, 2, 3]) }, () => pick([KEY_A, KEY_B, KEY_C, KEY_A.slice(0, -1)])),
  ];
  for (let round = 0; round < 300; round++) {
    const lines = someKeys().map((key) => pick(['', '# é\n', '\r\n']) + key + pick(['', ' ', ` # ${KEY_B}`]));
    const before = pick(Object.values(ENCODINGS))(lines.join(pick(['\n', '\r\n', '\r'])) + pick(['', '\n']));
    const added = Keyring.from(someKeys());
    const after = withKeys(before, added);
    const [first, ...old] = idsOf(after);
    const all = [...Keyring.from(before).keys, ...added.keys].map(({ id }) => id);
    expect([first, new Set(old)]).toEqual([added.currentId, new Set(all.filter((id) => id !== first))]);
    expect(withKeys(after, added)).toEqual(after);
    for (const id of old) expect(idsOf(withoutKey(after, id))).toEqual(idsOf(after).filter((each) => each !== id));
  }
});

test('of concurrent creations one succeeds, and none follows a symbolic link', () =>
  withDirectory(async (dir) => {
    const [file, link] = [join(dir, 'data.key'), join(dir, 'link')];
    const ids = await Promise.all([1, 2, 3, 4].map(() => createKeyFile(file)));
    expect(ids.filter(Boolean)).toEqual(idsOf(fs.readFileSync(file)));
    expect(fs.statSync(file).mode & 0o777).toBe(0o600);
    fs.symlinkSync(join(dir, 'elsewhere'), link);
    expect(await createKeyFile(link)).toBeUndefined();
    expect(fs.readdirSync(dir).sort()).toEqual(['data.key', 'link']);
    await expect(createKeyFile(join(dir, 'typo/data.key'))).rejects.toThrow('its directory does not exist');
  }));

test('concurrent edits through a symbolic link all apply, and keep the link, the owner and the group access', () =>
  withDirectory(async (dir) => {
    const [file, link, bait] = ['data.key', 'link', 'bait'].map((name) => join(dir, name));
    fs.writeFileSync(file, KEY_A);
    fs.chmodSync(file, 0o644);
    if (process.getuid?.() === 0) fs.chownSync(file, 1234, 5678);
    const { uid, gid } = fs.statSync(file);
    fs.symlinkSync('data.key', link);
    fs.symlinkSync(bait, join(dir, '.data.key.tmp'));
    await Promise.all([addKeys(link, Keyring.from(KEY_B)), addKeys(file, Keyring.from(KEY_C))]);
    expect(idsOf(fs.readFileSync(file)).sort()).toEqual([KEY_A, KEY_B, KEY_C].map(idOf).sort());
    expect(fs.statSync(file)).toMatchObject({ uid, gid, mode: 0o100640 });
    expect([fs.readlinkSync(link), fs.readdirSync(dir).sort()]).toEqual(['data.key', ['data.key', 'link']]);
  }));

test('an edit is refused for the current key, and for a file that is missing, malformed, full or linked', () =>
  withDirectory(async (dir) => {
    const file = join(dir, 'data.key');
    const add = () => addKeys(file, Keyring.from(KEY_B));
    await expect(add()).rejects.toThrow('does not exist');
    const contents = { '': 'holds no key', [`${KEY_A}\nx`]: 'line 2', [`${KEY_A}#`.padEnd(65_530)]: '64 KiB' };
    for (const [text, problem] of Object.entries(contents)) {
      fs.writeFileSync(file, text);
      await expect(add()).rejects.toThrow(problem);
      expect(fs.readFileSync(file, 'utf8')).toBe(text);
    }
    fs.writeFileSync(file, KEY_A);
    await expect(dropKey(file, idOf(KEY_A))).rejects.toThrow('is the current key');
    fs.linkSync(file, join(dir, 'other'));
    await expect(add()).rejects.toThrow('hard links');
    expect(fs.readFileSync(file, 'utf8')).toBe(KEY_A);
  }));
