// The CA's directory and its rotations, judged by the checks of a node.
import { X509Certificate } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, rm, stat, truncate, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from 'nori-io';
import { noopMeter } from 'nori-observe';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { CredentialsDirectory } from '../../../src/adapters/credentials/credentials-directory.js';
import {
  describeNodeCertificate,
  initCaDirectory,
  newGossipKey,
  writeNodeDirectory,
} from '../../../src/adapters/pki/ca-directory.js';
import { createCa, DAY_MS } from '../../../src/adapters/pki/certificates.js';
import { rotate } from '../../../src/adapters/pki/rotation.js';
import { hashToken } from '../../../src/adapters/users/tokens.js';
import type { CredentialSet } from '../../../src/ports/credentials.js';
import { silentLogger } from '../../../src/ports/logger.js';

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'norikv-pki-'));
  await initCaDirectory(dir);
  await writeNodeDirectory(dir, 'db1', { hosts: ['db1.internal', '10.0.0.1', 'fe80::1', '*.kv.internal'] });
});
afterEach(() => rm(dir, { recursive: true, force: true }));

const text = (path: string): Promise<string> => readFile(join(dir, path), 'utf8');

/** The content of every file, by path. */
const snapshot = async (): Promise<Record<string, string>> => {
  const paths = await readdir(dir, { recursive: true });
  return Object.fromEntries(await Promise.all(paths.map(async (path) => [path, await text(path).catch(() => '')])));
};

/** What a cluster member loads from its directory. */
const loaded = async (nodeId = 'db1', nowMs = Date.now()): Promise<CredentialSet> => {
  const clock = { ...systemClock, now: () => nowMs };
  const node = { nodeId, hasPeers: true, needsRootToken: true, clock, meter: noopMeter, logger: silentLogger };
  const directory = await CredentialsDirectory.open({ dir: join(dir, nodeId), ...node });
  directory.close();
  return directory.current;
};

const expectRefusal = async (change: () => Promise<unknown>, message: RegExp): Promise<void> => {
  const before = await snapshot();
  await expect(change()).rejects.toThrow(message);
  expect(await snapshot()).toEqual(before);
};

test("a node's directory has what a node needs, and neither the CA's key nor the root token", async () => {
  const names = ['ca.crt', 'gossip.key', 'root-token.sha256', 'tls.crt', 'tls.key'];
  expect((await readdir(join(dir, 'db1'))).sort()).toEqual(names);
  expect((await loaded()).rootTokenHashes).toEqual([hashToken((await text('root.token')).trim())]);
});

test('a node whose clock is hours behind accepts a new certificate', async () => {
  await expect(loaded('db1', Date.now() - DAY_MS / 2)).resolves.toBeDefined();
});

test.skipIf(process.platform === 'win32')('only their owner can read secrets', async () => {
  await rotate(dir, 'ca', 'add');
  await rotate(dir, 'ca', 'promote');
  await rotate(dir, 'root-token', 'add');
  for (const path of Object.keys(await snapshot()).filter((each) => !each.endsWith('.crt'))) {
    expect((await stat(join(dir, path))).mode & 0o077, path).toBe(0);
  }
});

test.each(['10.0.0.2', 'Db_2.a', 'localhost'])('node ID %s is an exact DNS name, also after a renewal', async (id) => {
  const { hosts } = await describeNodeCertificate(await writeNodeDirectory(dir, id, { hosts: [id, '10.0.0.2'] }));
  expect((await describeNodeCertificate(await writeNodeDirectory(dir, id))).hosts).toEqual(hosts);
  expect(new X509Certificate((await loaded(id)).tls.cert).checkIP('10.0.0.2')).toBe('10.0.0.2');
});

test('a renewal replaces only the certificate, and keeps its hosts', async () => {
  const before = await snapshot();
  await writeNodeDirectory(dir, 'db1');
  const after = await snapshot();
  expect(Object.keys(after).filter((path) => after[path] !== before[path])).toEqual([join('db1', 'tls.crt')]);
  const { hosts } = await describeNodeCertificate(join(dir, 'db1'));
  expect(hosts).toEqual(['db1', 'db1.internal', '10.0.0.1', 'fe80::1', '*.kv.internal']);
});

test('a replaced key is kept', async () => {
  const old = await text('db1/tls.key');
  await writeNodeDirectory(dir, 'db1', { newKey: true });
  expect((await loaded()).tls.key).not.toBe(old);
  expect(Object.values(await snapshot())).toContain(old);
});

test('a certificate expires no later than its CA', async () => {
  await writeNodeDirectory(dir, 'db1', { notAfterMs: Date.UTC(3000, 0) });
  expect(new X509Certificate(await text('db1/tls.crt')).validTo).toBe(
    new X509Certificate(await text('ca.crt')).validTo,
  );
});

test('files with a BOM and CRLF work', async () => {
  for (const path of ['ca.crt', 'ca.key', 'gossip.key', 'root-token.sha256', 'db1/tls.crt', 'db1/tls.key']) {
    await writeFile(join(dir, path), `\ufeff${(await text(path)).replaceAll('\n', '\r\n')}`);
  }
  await writeNodeDirectory(dir, 'db1');
  await rotate(dir, 'gossip-key', 'add');
  expect((await loaded()).gossipKeys).toHaveLength(2);
});

describe('changes nothing', () => {
  test('if a CA exists, even in part', async () => {
    await expectRefusal(() => initCaDirectory(dir), /ca\.crt already exists/);
    for (const name of ['ca.crt', 'gossip.key', 'root-token.sha256', 'root.token']) await rm(join(dir, name));
    await expectRefusal(() => initCaDirectory(dir), /ca\.key already exists/);
  });

  test.each([
    ['ca.key', /ca\.key is incomplete/],
    ['gossip.key', /gossip\.key:1 is not 32 bytes/],
    ['db1/tls.key', /tls\.key is incomplete.*--new-key/],
    ['db1/tls.crt', /tls\.crt is incomplete.*norikv cert node db1 HOST/],
  ])('if %s is half written', async (path, message) => {
    await writeFile(join(dir, path), (await text(path)).slice(0, 40));
    await expectRefusal(() => writeNodeDirectory(dir, 'db1'), message);
  });

  test.each(['ca.crt', 'ca.key', 'gossip.key', 'root-token.sha256', 'db1/tls.crt', 'db1/tls.key'])(
    'if %s is too large to read',
    async (path) => {
      // Sparse, and more than Node.js can read at once.
      await truncate(join(dir, path), 2 ** 31);
      await expect(writeNodeDirectory(dir, 'db1')).rejects.toThrow(/larger than 1 MiB/);
    },
  );

  test('if the key belongs to another CA, or the CA has expired', async () => {
    const { cert, key } = await createCa({ notAfterMs: Date.now() - DAY_MS });
    await writeFile(join(dir, 'ca.key'), key);
    await expectRefusal(() => writeNodeDirectory(dir, 'db1'), /has no CA certificate for/);
    await writeFile(join(dir, 'ca.crt'), cert);
    await expectRefusal(() => writeNodeDirectory(dir, 'db1'), /has expired.*norikv cert rotate/);
  });

  test("in a node's directory, or for a node that is named like a file", async () => {
    await expectRefusal(() => rotate(join(dir, 'db1'), 'gossip-key', 'add'), /is the directory of one node/);
    await expectRefusal(() => writeNodeDirectory(dir, 'ca.key'), /is a file/);
  });

  test('if the last file cannot be written', async () => {
    await mkdir(join(dir, '.retired'));
    await mkdir(join(dir, 'db1', '.tls.crt.tmp'));
    await expectRefusal(() => writeNodeDirectory(dir, 'db1', { newKey: true }), /\.tls\.crt\.tmp/);
  });
});

/** For each secret: what a node accepts, and what is in use. */
const STATES = {
  ca: async ({ tls }: CredentialSet) => ({
    accepted: tls.ca.split(/(?=-----BEGIN)/).map((pem) => new X509Certificate(pem).subject),
    used: new X509Certificate(tls.cert).issuer,
  }),
  'gossip-key': async ({ gossipKeys }: CredentialSet) => ({
    accepted: gossipKeys.map(String),
    used: String(gossipKeys[0]),
  }),
  'root-token': async ({ rootTokenHashes }: CredentialSet) => ({
    accepted: rootTokenHashes,
    used: hashToken((await text('root.token')).trim()),
  }),
};

describe.each(['ca', 'gossip-key', 'root-token'] as const)('a rotation of %s', (secret) => {
  test('replaces it in steps that each work beside the one before', async () => {
    const states = [await STATES[secret](await loaded())];
    for (const step of ['add', 'promote', 'remove'] as const) {
      expect(await rotate(dir, secret, step)).toContain('db1');
      const [state, before] = [await STATES[secret](await loaded()), states.at(-1)!];
      expect(state.accepted).toContain(before.used);
      expect(before.accepted).toContain(state.used);
      // A node that is added during the rotation is in the same state.
      await writeNodeDirectory(dir, step);
      expect(await STATES[secret](await loaded(step))).toEqual(state);
      states.push(state);
    }
    expect(states[3]!.accepted).toEqual([states[3]!.used]);
    expect(states[3]!.used).not.toBe(states[0]!.used);
  });

  test('refuses steps out of order, and adds only one secret', async () => {
    await expectRefusal(() => rotate(dir, secret, 'promote'), /nothing to promote/);
    await rotate(dir, secret, 'add');
    const added = await snapshot();
    await rotate(dir, secret, 'add');
    expect(await snapshot()).toEqual(added);
    await expectRefusal(() => rotate(dir, secret, 'remove'), /still in use/);
    await rotate(dir, secret, 'promote');
    await expectRefusal(() => rotate(dir, secret, 'add'), /not finished/);
    await expectRefusal(() => rotate(dir, secret, 'promote'), /nothing to promote/);
    await rotate(dir, secret, 'remove');
    await expectRefusal(() => rotate(dir, secret, 'remove'), /nothing to remove/);
    await expectRefusal(() => rotate(dir, secret, 'promote'), /nothing to promote/);
  });

  const shared = { ca: 'ca.crt', 'gossip-key': 'gossip.key', 'root-token': 'root-token.sha256' }[secret];
  const another = secret === 'ca' ? 'gossip-key' : 'ca';
  const addByHand = async (): Promise<void> => {
    const entry = { ca: (await createCa()).cert, 'gossip-key': newGossipKey(), 'root-token': hashToken('x') }[secret];
    await writeFile(join(dir, shared), `${entry}\n${await text(shared)}`);
  };
  const expectRemoval = async (): Promise<void> => {
    const { used } = await STATES[secret](await loaded());
    await rotate(dir, secret, 'remove');
    expect(await STATES[secret](await loaded())).toEqual({ accepted: [used], used });
  };

  test('never takes an entry that was added by hand for the promoted one', async () => {
    await addByHand();
    await writeNodeDirectory(dir, 'db1');
    await expectRefusal(() => rotate(dir, secret, 'remove'), /nothing to remove/);
    await rotate(dir, another, 'add');
    await expectRefusal(() => rotate(dir, secret, 'remove'), /nothing to remove/);
    for (const step of ['add', 'promote'] as const) await rotate(dir, secret, step);
    await addByHand();
    await expectRemoval();
  });

  test('continues after an interrupted step only with that step', async () => {
    /** Runs a step, and undoes it from the node's copy on. */
    const interrupt = async (step: 'add' | 'promote' | 'remove'): Promise<void> => {
      const before = await snapshot();
      await rotate(dir, secret, step);
      for (const [path, content] of Object.entries(before)) {
        if (path !== shared && content !== '') await writeFile(join(dir, path), content);
      }
    };
    await interrupt('add');
    await expectRefusal(() => rotate(dir, secret, 'promote'), /db1 does not accept the new secret/);
    await rotate(dir, secret, 'add');
    await interrupt('promote');
    await expectRefusal(() => rotate(dir, secret, 'add'), /promote` was interrupted/);
    await expectRefusal(() => rotate(dir, secret, 'remove'), /still in use/);
    await rotate(dir, secret, 'promote');
    await interrupt('remove');
    await expectRefusal(() => rotate(dir, secret, 'add'), /not finished/);
    await expectRemoval();
  });

  test.each(['kept', 'deleted'])('finishes after an older release promoted it, with .retired %s', async (retired) => {
    for (const step of ['add', 'promote'] as const) await rotate(dir, secret, step);
    for (const name of await readdir(join(dir, '.next'))) await rm(join(dir, '.next', name));
    if (retired === 'deleted') await rm(join(dir, '.retired'), { recursive: true, force: true });
    await rotate(dir, another, 'add');
    await expectRefusal(() => rotate(dir, secret, 'add'), /not finished/);
    await expectRemoval();
  });
});

test("a new CA certifies new keys for the same hosts, and keeps the old CA's key", async () => {
  const [before, caKey, { hosts }] = [
    await loaded(),
    await text('ca.key'),
    await describeNodeCertificate(join(dir, 'db1')),
  ];
  await rotate(dir, 'ca', 'add');
  await rotate(dir, 'ca', 'promote');
  expect((await loaded()).tls.key).not.toBe(before.tls.key);
  expect((await describeNodeCertificate(join(dir, 'db1'))).hosts).toEqual(hosts);
  expect(Object.values(await snapshot())).toContain(caKey);
  await writeFile(join(dir, 'db1/tls.crt'), before.tls.cert);
  await expectRefusal(() => rotate(dir, 'ca', 'remove'), /db1 is not from the current CA/);
});

test.each([
  ['ca', 'ca.key'],
  ['root-token', 'root.token'],
] as const)('a rotation of %s replaces a lost %s', async (secret, file) => {
  await rm(join(dir, file));
  for (const step of ['add', 'promote', 'remove'] as const) await rotate(dir, secret, step);
  const { accepted, used } = await STATES[secret](await loaded());
  expect(accepted).toEqual([used]);
});
