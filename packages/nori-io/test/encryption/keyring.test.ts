import { createSecretKey } from 'node:crypto';
import { inspect } from 'node:util';
import { encryptedFileSystem, generateEncryptionKey, Keyring, nodeFileSystem } from 'nori-io';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { A, B, idOf } from './helpers.js';

const raw = (key: string): Buffer => Buffer.from(key, 'base64');
const utf16 = (): Buffer => Buffer.from(`\ufeff${B}\r\n${A}\r\n`, 'utf16le');

test.each<[string, unknown]>([
  ['CRLF and a BOM', Buffer.from(`\ufeff${B}\r\n${A}\r\n`)],
  ['CR, blank lines and spaces', `\r\r  ${B}\t\r \r${A}`],
  ['comments', `# keys\n${B} # new\n${A}\n`],
  ['UTF-16 LE', utf16()],
  ['UTF-16 BE', utf16().swap16()],
  ['base64url and a repeated key', [raw(B).toString('base64url'), A, B]],
  ['bytes and a KeyObject', [raw(B), createSecretKey(raw(A))]],
  ['revealed text', Keyring.from([B, A]).reveal()],
  ['a structured clone', structuredClone(Keyring.from([B, A]).toCloneable())],
])('reads keys given with %s', (_, input) => {
  const ring = Keyring.from(input);
  expect([ring.currentId, ...ring.keys.map(({ id }) => id)]).toEqual([B, B, A].map(idOf));
});

test.each<[unknown, string]>([
  ['# none\n', 'holds no key'],
  [[], 'holds no key'],
  [null, 'must be an array'],
  [[undefined], 'entry 1 must be'],
  [`${A}\n\n${B.slice(4)}`, 'line 3 has 29 bytes'],
  [`${A}${B}`, 'line 1 is not base64'],
  [raw(A).toString('hex'), 'line 1 is hexadecimal'],
  [raw(A), 'raw bytes'],
  [`${A}\nplaintext`, 'only in first place'],
])('names the cause of invalid keys (%#)', (input, cause) => {
  expect(() => Keyring.from(input)).toThrow(cause);
});

test('plaintext in first place leaves only keys that decrypt', () => {
  const ring = Keyring.from(Keyring.from(`Plaintext\n${A}`).reveal());
  expect([ring.current, ring.currentId, ring.find(idOf(A))?.id]).toEqual([undefined, 'plaintext', idOf(A)]);
});

test('inspecting and serializing show no key', () => {
  const ring = Keyring.from([B]);
  const all = [ring, ring.toCloneable(), encryptedFileSystem(nodeFileSystem, [B])];
  const shown = inspect(all, { depth: null, showHidden: true, getters: true }) + JSON.stringify(all);
  expect(shown).toContain(idOf(B));
  for (const form of [B, 'e0e1e2e3', '224,225,226']) expect(shown.replace(/\s/g, '')).not.toContain(form);
});

test('generated keys are valid and differ', () => {
  expect(idOf(generateEncryptionKey())).not.toBe(idOf(generateEncryptionKey()));
});

test('garbled text gives keys, or a typed error that quotes none of it', () => {
  const rng = new Rng(seedFromEnv());
  let refused = 0;
  for (let round = roundsFromEnv(300, 5000); round > 0; round--) {
    const bytes = [...Buffer.from(`${A}\n${B}\n`)];
    for (let i = rng.range(1, 3); i > 0; i--) bytes.splice(rng.int(bytes.length), rng.int(3), ...rng.bytes(rng.int(3)));
    try {
      Keyring.from(Uint8Array.from(bytes), 'it');
    } catch (error) {
      refused++;
      expect(error.code).toBe('IO_INVALID_ARGUMENT');
      expect(error.message).not.toMatch(/\S{13}/);
    }
  }
  expect(refused).toBeGreaterThan(0);
});
