// The parsers of PEM files and of the lists of gossip keys and token hashes.
import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { parseCertificates, parsePrivateKey } from '../../../src/adapters/credentials/pem.js';
import { parseGossipKeys, parseRootTokenHashes } from '../../../src/adapters/credentials/secret-lists.js';
import { createCa } from '../../../src/adapters/pki/certificates.js';
import { CredentialsError } from '../../../src/ports/credentials.js';
import { directoryWith, nodeFiles, openDirectory, sha256 } from '../support/certs-dir.js';

const ca = await createCa();
const good = { ...(await nodeFiles(ca)), 'ca.crt': (await createCa()).cert + ca.cert };
const file = (text: string) => ({ path: 'file', text });

test.each<[string, (text: string) => string | Uint8Array]>([
  ['CRLF', (text) => text.replaceAll('\n', '\r\n')],
  ['CR', (text) => text.replaceAll('\n', '\r')],
  ['a BOM', (text) => `\ufeff${text}`],
  ['no final newline', (text) => text.trimEnd()],
  ['indentation and blank lines', (text) => `\n${text.replace(/^/gm, '    ').replaceAll('\n', ' \n\n')}`],
  ['comments', (text) => `# Zürich\n${text.replace(/(END .*\n)/g, '$1subject=CN = n1\n# ---- next ----\n')}`],
  ['spaces for line breaks', (text) => text.replaceAll('\n', ' ')],
  ['quotes and escaped line breaks', (text) => JSON.stringify(text.trimEnd())],
])('files with %s give the same credentials', async (_, rewrite) => {
  const rewritten = Object.fromEntries(Object.entries(good).map(([name, text]) => [name, rewrite(text)]));
  const [clean, other] = [await openDirectory(directoryWith(good)), await openDirectory(directoryWith(rewritten))];
  expect(other.credentials.current).toEqual(clean.credentials.current);
});

test.each([
  ['UTF-16', Buffer.from(`\ufeff${good['ca.crt']}`, 'utf16le')],
  ['UTF-16 without a BOM', Buffer.from(good['ca.crt'], 'utf16le')],
  ['Latin-1', Buffer.from(`# Zürich\n${good['ca.crt']}`, 'latin1')],
])('a file in %s is refused by name', async (_, bytes) => {
  await expect(openDirectory(directoryWith({ ...good, 'ca.crt': bytes }))).rejects.toThrow('ca.crt is not UTF-8');
});

describe('root-token.sha256', () => {
  const hash = sha256('token');

  test.each([
    `${hash}  -`,
    `${hash} *root.token`,
    `SHA2-256(stdin)= ${hash}`,
    `SHA256 (root.token) = ${hash}`,
    `${hash.toUpperCase()} # since May`,
  ])('accepts %s', (line) => {
    expect(parseRootTokenHashes(file(line))).toEqual([hash]);
  });

  test.each([
    [hash.slice(1), /not one SHA-256 hash/],
    [`${hash}0`, /not one SHA-256 hash/],
    [`${hash} ${sha256('other')}`, /not one SHA-256 hash/],
    [sha256(''), /hash of an empty token/],
  ])('rejects %s', (line, message) => {
    expect(() => parseRootTokenHashes(file(line))).toThrow(message);
  });

  test('has no hash that is commented out', () => {
    expect(parseRootTokenHashes(file(`# ${hash}\n`))).toEqual([]);
  });
});

describe('gossip.key', () => {
  const keyOf = (byte: number) => new Uint8Array(32).fill(byte);
  const linesOf = (bytes: readonly number[]) => bytes.map((byte) => Buffer.from(keyOf(byte)).toString('base64'));

  test('keeps the order of first occurrence', () => {
    expect(parseGossipKeys(file(linesOf([255, 1, 255]).join('\n')))).toEqual([keyOf(255), keyOf(1)]);
  });

  test('holds 1 to 16 keys', () => {
    const parse = (length: number) => parseGossipKeys(file(linesOf(Array.from({ length }, (_, at) => at)).join('\n')));
    expect(parse(16)).toHaveLength(16);
    expect(() => parse(0)).toThrow(/holds no key/);
    expect(() => parse(17)).toThrow(/holds 17 keys/);
  });
});

test('every parser accepts a damaged file or throws CredentialsError', () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const pieces = ['', '\n', '-----', '=', '\0', '#', 'A', '-----BEGIN X-----', '-----END CERTIFICATE-----'];
  const parsers = [
    [parseCertificates, good['ca.crt']],
    [parsePrivateKey, good['tls.key']],
    [parseGossipKeys, good['gossip.key']],
    [parseRootTokenHashes, good['root-token.sha256']],
  ] as const;
  let rejected = 0;
  for (let round = 0; round < 600; round++) {
    const [parse, text] = rng.pick(parsers);
    const at = rng.int(text.length);
    try {
      parse(file(text.slice(0, at) + rng.pick(pieces) + text.slice(at + rng.pick([0, 1, 64, text.length]))));
    } catch (error) {
      expect(error, `NORI_SEED=${seed}`).toBeInstanceOf(CredentialsError);
      rejected++;
    }
  }
  expect(rejected).toBeGreaterThan(100);
});
