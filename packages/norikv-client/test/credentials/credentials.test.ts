// Options, variables and files, without any connection.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createCa, type KeyPair } from '../../../norikv-server/src/adapters/pki/certificates.js';
import { type CredentialOptions, Credentials, type NoriError } from '../../src/index.js';

const TOKEN = 'nkv_0123456789ab_secretsecretsecret';
const dir = mkdtempSync(join(tmpdir(), 'nori-credentials-'));
const [caFile, tokenFile] = [join(dir, 'ca.crt'), join(dir, 'token')];
let ca: KeyPair;

beforeAll(async () => {
  ca = await createCa();
  writeFileSync(caFile, ca.cert);
  writeFileSync(tokenFile, 'from-file\n');
});
afterAll(() => rmSync(dir, { recursive: true }));

type Options = Partial<CredentialOptions>;
const resolve = (options: Options, env = {}) => new Credentials({ endpoints: 'localhost', ...options }, env);

/** The message of the `INVALID_ARGUMENT` error, which never shows the token. */
const complaint = (options: object, env = {}): string => {
  try {
    resolve(options, env);
  } catch (error) {
    expect((error as NoriError).code).toBe('INVALID_ARGUMENT');
    expect(inspect(error)).not.toContain('secret');
    return (error as NoriError).message;
  }
  return expect.unreachable('should have failed');
};

const fileWith = (contents: string | Uint8Array): string => {
  const path = join(dir, 'scratch');
  writeFileSync(path, contents);
  return path;
};

/** The forms that editors and shells produce. */
const savedForms = (text: string): (string | Uint8Array)[] => {
  const windows = `\uFEFF${text.trim()}\n`.replaceAll('\n', '\r\n');
  return [text.trim(), `\n  ${text.replaceAll('\n', '\n  ')}\n\n`, windows, Buffer.from(windows)];
};

test('an option or a scheme overrides NORIKV_CERTS_DIR', () => {
  const env = { NORIKV_CERTS_DIR: dir };
  expect(resolve({}).tls).toBe(false);
  expect(() => resolve({}, { NORIKV_CERTS_DIR: ' ' })).toThrow('NORIKV_CERTS_DIR is empty');
  expect(resolve({ tls: false }, { NORIKV_CERTS_DIR: '' }).tls).toBe(false);
  expect(resolve({}, env).tls).toEqual({ caFile });
  expect(resolve({ endpoints: 'https://localhost' }, env).tls).toEqual({ caFile });
  expect(resolve({ tls: { serverName: 'db' } }, env).tls).toEqual({ caFile, serverName: 'db' });
  expect(resolve({ tls: { ca: ca.cert } }, env).tls).toEqual({ ca: ca.cert });
  expect(resolve({ tls: true }, env).tls).toEqual({});
  expect(resolve({ tls: false }, env).tls).toBe(false);
  expect(resolve({ endpoints: 'http://localhost' }, env).tls).toBe(false);
  expect(resolve({ endpoints: 'HTTPS://a/, b:1' })).toMatchObject({ tls: {}, endpoints: ['a:7447', 'b:1'] });
});

test('an option overrides the token variables', async () => {
  const both = { NORIKV_TOKEN: 'from-variable', NORIKV_TOKEN_FILE: tokenFile };
  expect(resolve({}).token).toBeUndefined();
  expect(await resolve({}, { ...both, NORIKV_TOKEN_FILE: '' }).token!()).toBe('from-variable');
  expect(await resolve({}, { ...both, NORIKV_TOKEN: '' }).token!()).toBe('from-file');
  expect(await resolve({ token: 'given' }, both).token!()).toBe('given');
  expect(await resolve({ tokenFile }, both).token!()).toBe('from-file');
  expect(resolve({ token: '' }, both).token).toBeUndefined();
  expect(complaint({}, both)).toMatch(/both set/);
});

test('invalid options are named', () => {
  for (const [options, says] of [
    [{ endpoints: 'http://a, https://b' }, /both http:\/\/ and https:\/\//],
    [{ endpoints: 'http://a', tls: true }, /contradict/],
    [{ endpoints: 'https://a', tls: false }, /contradict/],
    [{ endpoints: `https://me:${TOKEN}@a` }, /use https:\/\/a:7447/],
    [{ tls: 'true' }, /tls must be/],
    [{ tls: { rejectUnauthorized: false } }, /tls has no option "rejectUnauthorized"/],
    [{ tls: { ca: 'certs/ca.crt' } }, /no PEM certificate/],
    [{ tls: { caFile: ca.cert } }, /pass PEM as tls.ca/],
    [{ tls: { ca: ca.cert, caFile } }, /mutually exclusive/],
    [{ tls: { serverName: 'db:7447' } }, /without a port/],
    [{ token: null }, /token must be a string/],
    [{ token: `Bearer ${TOKEN}` }, /white space at position 7/],
    [{ token: `“${TOKEN}”` }, /other than printable ASCII at position 1/],
    [{ token: TOKEN.repeat(200) }, /the limit is 4096/],
    [{ token: TOKEN, tokenFile }, /mutually exclusive/],
    [{ tokenFile: TOKEN }, /must be the path/],
  ] as const) {
    expect(complaint(options)).toMatch(says);
  }
});

test('token and CA files may have a BOM, CRLF or indentation', async () => {
  for (const form of savedForms(TOKEN)) expect(await resolve({ tokenFile: fileWith(form) }).token!()).toBe(TOKEN);
  for (const form of savedForms(ca.cert)) {
    for (const tls of [{ caFile: fileWith(form) }, { ca: form }]) {
      expect(resolve({ tls }).connectionOptions('localhost:1')?.secureContext).toBeDefined();
    }
  }
});

test('an unusable file is named with its fault', () => {
  expect(complaint({}, { NORIKV_CERTS_DIR: join(dir, 'none') })).toMatch(/none.ca\.crt does not exist/);
  expect(complaint({}, { NORIKV_CERTS_DIR: caFile })).toMatch(/is a file, not a directory/);
  const utf16 = Buffer.from(`\uFEFF${TOKEN}`, 'utf16le');
  expect(complaint({ tokenFile: fileWith(utf16) })).toMatch(/scratch is not UTF-8/);
  expect(complaint({ tls: { ca: utf16 } })).toMatch(/tls.ca is not UTF-8/);
  expect(complaint({ tokenFile: dir })).toMatch(/is a directory/);
  expect(complaint({ tokenFile: fileWith('\n') })).toMatch(/scratch is empty/);
  expect(complaint({ tokenFile: fileWith(`${TOKEN}\n${TOKEN}\n`) })).toMatch(/one token and nothing else/);
  expect(complaint({ tokenFile: fileWith('x'.repeat(2 ** 20 + 1)) })).toMatch(/larger than/);
  expect(complaint({ tls: { caFile: fileWith(ca.key) } })).toMatch(/a private key, not a certificate/);
  expect(complaint({ tls: { caFile: fileWith(ca.cert.replace('MII', 'AII')) } })).toMatch(/Certificate 1 .* damaged/);
});

test('a CA bundle that is cut anywhere inside a certificate is rejected', () => {
  for (let length = 28; length < ca.cert.trim().length; length += 7) {
    expect(complaint({ tls: { ca: ca.cert + ca.cert.slice(0, length) } })).toMatch(/Certificate 2 .* incomplete/);
  }
});

test('the TLS context is built once, and again only for a changed and valid file', async () => {
  const path = fileWith(ca.cert);
  const credentials = resolve({ tls: { caFile: path } });
  const context = () => credentials.connectionOptions('localhost:1')!.secureContext;
  const first = context();
  expect(context()).toBe(first);
  const other = (await createCa()).cert;
  writeFileSync(path, other.slice(0, 100));
  expect(context()).toBe(first);
  rmSync(path);
  expect(context()).toBe(first);
  writeFileSync(path, other);
  const second = context();
  expect(second).not.toBe(first);
  expect(context()).toBe(second);
});

test('a token needs TLS beyond loopback', () => {
  for (const endpoints of ['localhost', '127.0.0.1', '127.9.8.7:1', '[::1]', '[::ffff:127.0.0.1]']) {
    expect(resolve({ endpoints, token: TOKEN }).token).toBeDefined();
  }
  for (const host of ['db.test', '127.0.0.1.test', 'localhost.test', '127.0.0.256', '0.0.0.0', '[::2]']) {
    expect(complaint({ endpoints: `localhost, ${host}`, token: TOKEN })).toMatch(/not sent to .* without TLS/);
    expect(resolve({ endpoints: host, token: TOKEN, tls: true }).token).toBeDefined();
  }
});

test('printing or serializing credentials does not show the token', () => {
  const credentials = resolve({ token: TOKEN });
  expect(inspect(credentials, { showHidden: true, depth: 9 }) + JSON.stringify(credentials)).not.toContain('secret');
});
