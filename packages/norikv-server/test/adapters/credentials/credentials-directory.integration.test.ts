// Loading and reloading a node's directory.
import { createPrivateKey, randomBytes, X509Certificate } from 'node:crypto';
import { chmodSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { until } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { createCa, DAY_MS } from '../../../src/adapters/pki/certificates.js';
import {
  directoryWith,
  type Files,
  leafFiles,
  nodeFiles,
  openDirectory,
  ROOT_TOKEN,
  rejectionOf,
  sha256,
  writeFiles,
} from '../support/certs-dir.js';

const [ca, foreignCa] = [await createCa(), await createCa()];
const good = await nodeFiles(ca);
const days = (from: number, to: number) => ({
  notBeforeMs: Date.now() + from * DAY_MS,
  notAfterMs: Date.now() + to * DAY_MS,
});
const half = (text: string): string => text.slice(0, text.length / 2);
const key = createPrivateKey(good['tls.key']);
const encrypted = { format: 'pem', cipher: 'aes-128-cbc', passphrase: 'passphrase' } as const;
const expiredCa = await createCa(days(-9, -1));
const RELOADS = 'norikv_credentials_reloads_total';

/** Changes to a good directory, and the message of each. */
const FAULTS: readonly (readonly [string, Files, RegExp])[] = [
  ['an expired certificate', await leafFiles(ca, days(-9, -1)), /tls.crt expired at 20.*`norikv cert node n1`/],
  ['a future certificate', await leafFiles(ca, days(1, 9)), /tls.crt is not valid before 20.*correct the clock/],
  ['an expired CA', await nodeFiles(expiredCa), /The CA "CN=NoriKV CA .* expired at .*replace the CA/],
  ['a foreign certificate', await leafFiles(foreignCa), /tls.crt is not signed by a CA in DIR.ca.crt.*Add that CA/],
  ['a CN-only certificate', await leafFiles(ca, { withoutSans: true }), /no subject alternative names.*DNS:n1/],
  ["another node's certificate", await leafFiles(ca, { nodeId: 'n10' }), /name DNS:n1, .*DNS:n10.*Correct --node-id/],
  ['a node ID in another case', await leafFiles(ca, { nodeId: 'N1' }), /lacks the exact name DNS:n1/],
  ['a node ID inside another name', await leafFiles(ca, { nodeId: 'x, DNS:n1' }), /lacks the exact name DNS:n1/],
  ["another certificate's key", { 'tls.key': ca.key }, /tls.key is not the key of DIR.tls.crt; install/],
  ['swapped files', { 'tls.crt': good['tls.key'], 'tls.key': good['tls.crt'] }, /holds a PRIVATE KEY.*not swapped/],
  ['an encrypted PKCS#8 key', { 'tls.key': key.export({ type: 'pkcs8', ...encrypted }) }, /encrypted.*`openssl pkey/],
  ['an encrypted SEC 1 key', { 'tls.key': key.export({ type: 'sec1', ...encrypted }) }, /encrypted.*`openssl pkey/],
  ['a DER certificate', { 'tls.crt': new X509Certificate(good['tls.crt']).raw }, /binary.*`openssl x509 -inform der`/],
  ['a DER key', { 'tls.key': key.export({ type: 'pkcs8', format: 'der' }) }, /binary.*`openssl pkey -inform der`/],
  ['a secret left in base64', { 'tls.crt': btoa(good['tls.crt']) }, /tls.crt is base64.*`base64 --decode`/],
  ['half a certificate', { 'tls.crt': half(good['tls.crt']) }, /tls.crt is incomplete.*copy the whole file/],
  ['half a key', { 'tls.key': half(good['tls.key']) }, /tls.key is incomplete.*copy the whole file/],
  ['half of a second CA', { 'ca.crt': ca.cert + half(foreignCa.cert) }, /ca.crt is incomplete: PEM block 2/],
  ['an empty certificate', { 'tls.crt': '' }, /tls.crt is empty; copy the whole file/],
  ['a lost line', { 'tls.crt': good['tls.crt'].replace(/\n.*/, '') }, /tls.crt: certificate 1 is damaged/],
  ['a huge file', { 'ca.crt': ' '.repeat(2 ** 20 + 1) }, /ca.crt is larger than 1 MiB/],
  ['no key', { 'tls.key': undefined }, /tls.key is missing: give/],
  ['no CA', { 'ca.crt': undefined }, /ca.crt is missing: a node with peers needs it/],
  ['no gossip key', { 'gossip.key': undefined }, /gossip.key is missing.*`openssl rand -base64 32`/],
  ['half a gossip key', { 'gossip.key': half(good['gossip.key']) }, /gossip.key:1 is not 32 bytes in base64; copy/],
  ['no root token hash', { 'root-token.sha256': undefined }, /root-token.sha256 is missing.*sha256sum/],
  ['a token for its hash', { 'root-token.sha256': 'nkv_secret' }, /sha256:1 is a token, not its hash; write/],
];

describe('loading', () => {
  test('gives the contents of all files, and exports when they expire', async () => {
    const { credentials, meter } = await openDirectory(directoryWith(good));
    expect(credentials.current).toEqual({
      tls: { ca: good['ca.crt'], cert: good['tls.crt'], key: good['tls.key'] },
      gossipKeys: [new Uint8Array(Buffer.from(good['gossip.key'], 'base64'))],
      rootTokenHashes: [sha256(ROOT_TOKEN)],
    });
    for (const [certificate, pem] of Object.entries({ node: good['tls.crt'], ca: ca.cert })) {
      const seconds = Date.parse(new X509Certificate(pem).validTo) / 1000;
      expect(meter.value('norikv_certificate_expiry_timestamp_seconds', { certificate })).toBe(seconds);
    }
  });

  test.each(FAULTS)('rejects %s, and names the fix', async (_, files, message) => {
    const rejection = await rejectionOf({ ...good, ...files });
    expect(rejection).toMatch(/^INVALID_CREDENTIALS: [^\n]*$/);
    expect(rejection).toMatch(message);
    expect(rejection).not.toMatch(/nkv_secret|[A-Za-z0-9+/]{20}/);
  });

  test.each([
    [
      "a client's",
      { 'ca.crt': ca.cert },
      /like a client's directory; .*`norikv cert node n1 .*unset it or pass --tls off/,
    ],
    ["the CA's", { 'ca.crt': ca.cert, 'ca.key': ca.key }, /the CA's directory.*cert node n1.*--certs-dir DIR.n1/],
    ['the parent', { 'ca.key': ca.key, 'n1/tls.crt': good['tls.crt'] }, /not one itself; pass --certs-dir DIR.n1/],
    ['an empty', {}, /does not exist or has no tls.crt.*`norikv cert init`/],
    ['a mounted', { 'tls.crt/x': '' }, /tls.crt is not a regular file/],
  ])('explains %s directory', async (_, files, message) => {
    expect(await rejectionOf(files)).toMatch(message);
  });

  test('accepts an expired CA in a bundle, key and certificates in one file, and a node ID like an IP', async () => {
    const leaf = await leafFiles(ca, { nodeId: '10.0.0.1' });
    const all = ca.cert + leaf['tls.key'] + leaf['tls.crt'];
    const files = { ...good, 'ca.crt': expiredCa.cert + ca.cert, 'tls.crt': all, 'tls.key': all };
    const { credentials } = await openDirectory(directoryWith(files), { nodeId: '10.0.0.1' });
    expect(credentials.current.tls.cert).toBe(leaf['tls.crt'] + ca.cert);
  });

  test.skipIf(process.platform === 'win32')('reports secrets that every user can read', async () => {
    const dir = directoryWith(good);
    for (const name of ['tls.key', 'ca.crt']) chmodSync(join(dir, name), 0o644);
    chmodSync(join(dir, 'gossip.key'), 0o640);
    expect((await openDirectory(dir)).credentials.exposedSecrets).toEqual([join(dir, 'tls.key')]);
  });
});

describe('a node without peers', () => {
  const alone = { hasPeers: false, needsRootToken: false };

  test('needs only a certificate and its key, from any CA and for any name', async () => {
    const { credentials } = await openDirectory(directoryWith(await leafFiles(foreignCa, { nodeId: 'x' })), alone);
    expect(credentials.current).toMatchObject({ tls: { ca: '' }, gossipKeys: [], rootTokenHashes: [] });
    await expect(credentials.requirePeers()).rejects.toThrow(/ca.crt is missing/);
  });

  test('is held to the rules for peers once it has any, also in later reloads', async () => {
    const dir = directoryWith(good);
    const { credentials } = await openDirectory(dir, alone);
    await credentials.requirePeers();
    expect(credentials.current.gossipKeys).toHaveLength(1);
    writeFiles(dir, { 'ca.crt': undefined });
    await credentials.reload();
    expect(credentials.current.tls.ca).toBe(ca.cert);
  });
});

describe('reloading', () => {
  const start = async (dir = directoryWith(good)) => {
    const opened = await openDirectory(dir);
    const replace = (files: Files) => {
      writeFiles(dir, files);
      return opened.credentials.reload();
    };
    return { ...opened, dir, replace, first: opened.credentials.current };
  };

  test('polls until it is closed, and tells every listener which part changed', async () => {
    const { credentials, dir, time, first, meter } = await start();
    const calls: unknown[] = [];
    credentials.onChange(() => {
      throw new Error('a faulty listener');
    });
    credentials.onChange((...sets) => calls.push(sets));
    credentials.onChange(() => calls.push('unsubscribed'))();
    const renewed = await leafFiles(ca);
    writeFiles(dir, renewed);
    const { poll } = time;
    poll!();
    await until(() => time.poll !== poll);
    expect(calls).toEqual([[credentials.current, first]]);
    expect(credentials.current.tls.cert).toBe(renewed['tls.crt']);
    expect(credentials.current.gossipKeys).toBe(first.gossipKeys);
    expect(meter.value(RELOADS, { result: 'ok' })).toBe(1);
    credentials.close();
    expect(time.poll).toBeUndefined();
  });

  test('changes nothing if only the formatting changed', async () => {
    const { credentials, replace, first } = await start();
    await replace({ 'ca.crt': `# our CA\r\n${ca.cert.replaceAll('\n', '\r\n')}` });
    expect(credentials.current).toBe(first);
  });

  test('keeps the old credentials through every fault, says why once, and recovers', async () => {
    const { credentials, replace, first, lines, meter } = await start();
    for (const [what, files, message] of FAULTS) {
      await replace({ ...good, ...files, ...(what === 'an expired CA' && { 'gossip.key': good['gossip.key'] }) });
      await credentials.reload();
      expect(credentials.current, what).toBe(first);
      const [failure] = credentials.failures;
      expect(failure!.replace(/\S*norikv-certs-\w+/g, 'DIR'), what).toMatch(message);
      await replace(good);
      expect(credentials.failures).toEqual([]);
      expect(lines.splice(0)).toEqual([
        `warn: Kept the previous credentials: ${failure}`,
        'info: All files in certs-dir are valid again',
      ]);
    }
    expect(meter.value(RELOADS, { result: 'failed' })).toBe(2 * FAULTS.length);
  });

  test('revokes the root token and changes gossip keys while the certificate is bad', async () => {
    const { credentials, replace, first } = await start();
    const added = randomBytes(32).toString('base64');
    await replace({ 'tls.crt': 'junk', 'root-token.sha256': '', 'gossip.key': good['gossip.key'] + added });
    expect(credentials.current.tls).toBe(first.tls);
    expect(credentials.current.rootTokenHashes).toEqual([]);
    expect(credentials.current.gossipKeys).toHaveLength(2);
    expect(credentials.failures).toHaveLength(1);
  });

  test('takes a certificate once it becomes valid, although no file changes', async () => {
    const { credentials, replace, first, time, lines } = await start();
    const notBeforeMs = Date.now() - 60_000;
    time.aheadMs = -120_000;
    await replace(await leafFiles(ca, { notBeforeMs }));
    time.aheadMs += 5000;
    await credentials.reload();
    expect(credentials.current).toBe(first);
    expect(lines).toHaveLength(1);
    time.aheadMs = 0;
    await credentials.reload();
    expect(credentials.current.tls).not.toBe(first.tls);
  });

  test('does not apply a valid file that is still being written', async () => {
    const { credentials, replace, dir, first, time } = await start();
    time.onSettle = () => writeFiles(dir, { 'root-token.sha256': `${sha256(ROOT_TOKEN)}\n${sha256('next')}\n` });
    await replace({ 'root-token.sha256': '' });
    expect(credentials.current).toBe(first);
    await credentials.reload();
    expect(credentials.current.rootTokenHashes).toEqual([sha256(ROOT_TOKEN), sha256('next')]);
  });

  test.skipIf(process.platform === 'win32')('follows the symbolic links that Kubernetes swaps', async () => {
    const dir = directoryWith({});
    const publish = (version: string, files: Files) => {
      writeFiles(join(dir, version), files);
      symlinkSync(version, join(dir, '..data_tmp'));
      renameSync(join(dir, '..data_tmp'), join(dir, '..data'));
    };
    publish('..1', good);
    for (const name of Object.keys(good)) symlinkSync(join('..data', name), join(dir, name));
    const { credentials } = await start(dir);
    const next = await nodeFiles(foreignCa);
    publish('..2', next);
    rmSync(join(dir, '..1'), { recursive: true });
    await credentials.reload();
    expect(credentials.current.tls).toEqual({ ca: next['ca.crt'], cert: next['tls.crt'], key: next['tls.key'] });
  });
});
