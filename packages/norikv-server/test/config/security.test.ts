// The settings certs-dir, tls and auth, and what they allow a node to listen on.
import { describe, expect, test } from 'vitest';
import { loadConfig } from '../../src/config/load.js';
import { configObject, configRows } from '../../src/config/print.js';

const load = (flags: Record<string, unknown>, env: Record<string, string> = {}, yaml = '') =>
  loadConfig({ flags: { ...flags, config: 'norikv.yaml' }, env, readText: async () => yaml });

const modesOf = async (...given: Parameters<typeof load>): Promise<string> => {
  const { tls, auth } = (await load(...given)).config;
  return `${tls} ${auth}`;
};

const DIR = { 'certs-dir': 'certs/n1' };

describe('modes', () => {
  test.each([
    [{}, 'off off'],
    [DIR, 'require require'],
    [{ ...DIR, insecure: true }, 'require require'],
    [{ ...DIR, tls: 'auto', auth: 'Auto' }, 'require require'],
    [{ ...DIR, tls: 'off' }, 'off off'],
    [{ ...DIR, tls: 'allow' }, 'allow off'],
    [{ ...DIR, tls: 'prefer', auth: 'permissive' }, 'prefer permissive'],
    [{ ...DIR, auth: 'off' }, 'require off'],
  ])('%j gives %s', async (flags, modes) => {
    expect(await modesOf(flags)).toBe(modes);
  });

  test('false and true stand for off and require', async () => {
    expect(await modesOf(DIR, {}, 'tls: false')).toBe('off off');
    expect(await modesOf(DIR, { NORIKV_TLS: 'true', NORIKV_AUTH: 'no' })).toBe('require off');
  });

  test.each([
    [{ tls: 'require' }, /^tls: require needs --certs-dir; .*`norikv cert init`/],
    [{ auth: 'require' }, /^auth: require needs --certs-dir/],
    [{ ...DIR, tls: 'prefer', auth: 'require' }, /^auth: .*tls=prefer; set --tls require, or --auth permissive/],
    [{ ...DIR, tls: 'off', auth: 'require', insecure: true }, /^auth: .*tls=off; set --tls require, or --auth off/],
    [{ ...DIR, tls: 'off', auth: 'permissive' }, /^auth: permissive needs TLS/],
    [{ ...DIR, tls: 'required' }, /^tls \(--tls\).*allowed: auto, off, allow, prefer, require$/],
    [{ ...DIR, auth: 'constructor' }, /^auth \(--auth\).*allowed: auto, off, permissive, require$/],
    [{ 'certs-dir': '~/certs' }, /^certs-dir .*~ was not expanded/],
  ])('%j is rejected', async (flags, message) => {
    await expect(load(flags)).rejects.toThrow(message);
  });
});

describe.each(['rpc-addr', 'peer-addr', 'gossip-addr', 'http-addr'])('a non-loopback %s', (key) => {
  const open = { [key]: '0.0.0.0:7000' };

  test('is allowed if TLS and authentication are required', async () => {
    expect(await modesOf({ ...open, ...DIR })).toBe('require require');
  });

  test.each([
    {},
    ...[{ tls: 'off' }, { tls: 'prefer' }, { auth: 'off' }, { auth: 'permissive' }].map((modes) => ({
      ...DIR,
      ...modes,
    })),
  ])('needs --insecure with %j', async (flags) => {
    const fix = 'certs-dir' in flags ? 'set both to require' : 'set --certs-dir';
    await expect(load({ ...open, ...flags })).rejects.toThrow(new RegExp(`^${key}: .*${fix}.*--insecure$`));
    expect(await modesOf({ ...open, ...flags, insecure: true })).toBe(await modesOf(flags));
  });
});

test('config print shows the effective modes, and never the token of a client in the same shell', async () => {
  const env = { NORIKV_CERTS_DIR: 'certs/n1', NORIKV_TOKEN: 'nkv_secret', NORIKV_TOKEN_FILE: 'secret.token' };
  const loaded = await load({}, env);
  expect(configRows(loaded).filter(([key]) => ['certs-dir', 'tls', 'auth'].includes(key!))).toEqual([
    ['certs-dir', 'certs/n1', 'env NORIKV_CERTS_DIR'],
    ['tls', 'require', 'default'],
    ['auth', 'require', 'default'],
  ]);
  expect(JSON.stringify([loaded, configObject(loaded)])).not.toContain('secret');
});
