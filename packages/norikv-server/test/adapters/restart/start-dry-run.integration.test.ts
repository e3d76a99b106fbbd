// Each input of a start is changed under a dry run, and put back.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { nodeFileSystem, systemClock } from 'nori-io';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { listenOn } from '../../../src/adapters/net/listener.js';
import { createCa } from '../../../src/adapters/pki/certificates.js';
import { StartDryRun } from '../../../src/adapters/restart/start-dry-run.js';
import { encodeIdentity, identityOf } from '../../../src/adapters/storage/data-dir.js';
import { loadNodeConfig } from '../../../src/cli/node-options.js';
import { filesBelow, idOf, KEY_A, KEY_B, KEY_C } from '../../encryption-keys.js';
import { directoryWith, leafFiles, nodeFiles, writeFiles } from '../support/certs-dir.js';

let certs: Record<string, string>;
let otherNode: Record<string, string>;
beforeAll(async () => {
  const ca = await createCa({});
  [certs, otherNode] = await Promise.all([nodeFiles(ca), leafFiles(ca, { nodeId: 'n2' })]);
});

/** A node in the middle of a rotation from key A to key B. `DIR` in `settings` stands for its folder. */
const nodeWith = async (settings = 'encryption-key-file: DIR/data.key', env = {}, prepare = (_root: string) => {}) => {
  const root = directoryWith({ ...certs, 'data.key': `${KEY_B}\n${KEY_A}\n` });
  const addresses = ['rpc', 'http', 'peer', 'gossip'].map((name) => `${name}-addr: 127.0.0.1:0\n`).join('');
  const yaml = `${addresses}data-dir: DIR/data\ncerts-dir: DIR\n${settings}\n`.replaceAll('DIR', root);
  writeFiles(root, { 'node.yaml': yaml });
  prepare(root);
  const dir = `${root}/data`;
  const fields = { clusterId: '0'.repeat(32), createdAtMs: 0, encryptionKeyIds: [KEY_A, KEY_B].map(idOf) };
  writeFiles(dir, { NORIKV: encodeIdentity(identityOf('n1', fields)) });
  const reload = () => loadNodeConfig({ config: `${root}/node.yaml` });
  const time = { aheadMs: 0 };
  const clock = {
    ...systemClock,
    now: () => Date.now() + time.aheadMs,
    monotonic: () => systemClock.monotonic() + time.aheadMs,
  };
  const variables = Object.fromEntries(Object.entries(env).map(([name, value]) => [name, value.replace('DIR', root)]));
  const { signal } = new AbortController();
  const dryRun = new StartDryRun({ loaded: await reload(), dir, reload, env: variables, clock, signal });
  const run = (isFresh = false) => dryRun.run({ hasPeers: true, isFresh });
  const found = async (isFresh = false) =>
    (await run(isFresh)).obstacles.map(({ cause, message }) => `${cause}: ${message}`).join('\n');
  expect(await found()).toBe('');
  return { root, yaml, time, run, found };
};

const SLIPS: Record<string, (path: string) => void> = {
  deleted: () => {},
  emptied: (path) => writeFileSync(path, ''),
  'swapped with a key file': (path) => writeFileSync(path, `${KEY_C}\nsecond line`),
  'made a directory': (path) => mkdirSync(path),
  'made a pipe': (path) => void execFileSync('mkfifo', [path]),
};

test.each([
  ['data.key', 'keys'],
  ['node.yaml', 'config'],
  ['tls.crt', 'credentials'],
  ['tls.key', 'credentials'],
  ['ca.crt', 'credentials'],
  ['gossip.key', 'credentials'],
  ['root-token.sha256', 'credentials'],
  ['data/NORIKV', 'data-dir'],
])('every slip with %s is found, shows no key, and clears after the repair', async (name, cause) => {
  const { root, found } = await nodeWith();
  mkdirSync(`${root}/data/store-0`);
  const path = `${root}/${name}`;
  for (const [slip, make] of Object.entries(SLIPS)) {
    // An empty list of hashes disables the root token, and a node starts with it.
    if (name === 'root-token.sha256' && slip === 'emptied') continue;
    renameSync(path, `${root}/kept`);
    make(path);
    const text = await found();
    expect(text, slip).toMatch(new RegExp(`^${cause}: [^\n]*$`));
    expect(text).not.toContain(KEY_C.slice(0, 12));
    rmSync(path, { recursive: true, force: true });
    renameSync(`${root}/kept`, path);
    expect(await found(), slip).toBe('');
  }
});

test.each([
  ['reverted to before the rotation', [KEY_A], `needs the encryption key ${idOf(KEY_B)}`],
  ['without the old key too early', [KEY_B], `needs the encryption key ${idOf(KEY_A)}`],
  ['overwritten with a new key', [KEY_C], 'needs the encryption keys'],
  ['with a further key', [KEY_C, KEY_B, KEY_A], /^$/],
  ['that turns encryption off', ['plaintext', KEY_A, KEY_B], /^$/],
])('a key file %s', async (_, keys, expected) => {
  const { root, found } = await nodeWith();
  const before = await filesBelow(nodeFileSystem, `${root}/data`);
  writeFiles(root, { 'data.key': keys.join('\n') });
  expect(await found()).toMatch(expected);
  expect(await filesBelow(nodeFileSystem, `${root}/data`)).toEqual(before);
});

test.each([
  [/encryption-key-file.*/, '', /^keys: .*no key was given/],
  [/data\.key/, 'date.key', /^keys: .*date.key does not exist/],
  [/\/data\n/, '/other\n', /^data-dir: .*other, but the data is in/],
  [/^/, 'node-id: n2\n', /^data-dir: .*belongs to node n1.*\ncredentials: .*not the certificate of node n2/],
  [/^/, 'fsinc: os\n', /^config: .*did you mean fsync/],
  [/^/, 'log-level: debug\n', /^$/],
])('the edit of %s to %j in the configuration', async (from, to, expected) => {
  const { root, yaml, found } = await nodeWith();
  writeFiles(root, { 'node.yaml': yaml.replace(from, to) });
  expect(await found()).toMatch(expected);
});

test('a member that requires TLS must not return to plaintext in one step', async () => {
  const { root, yaml, found } = await nodeWith('encryption-key-file: DIR/data.key\njoin: 127.0.0.1:7449');
  for (const [edited, expected] of [
    [yaml.replace(/certs-dir.*/, ''), /^config: .*from require to off/],
    [`${yaml}tls: allow`, /^config: .*from require to allow/],
    [`${yaml}tls: prefer`, /^$/],
  ] as const) {
    writeFiles(root, { 'node.yaml': edited });
    expect(await found()).toMatch(expected);
  }
  const alone = await nodeWith();
  writeFiles(alone.root, { 'node.yaml': alone.yaml.replace(/certs-dir.*/, '') });
  expect(await alone.found()).toBe('');
});

test('a new listen address must be free', async () => {
  const { root, yaml, found } = await nodeWith();
  const server = createServer();
  onTestFinished(() => void server.close());
  const { port } = await listenOn(server, { host: '127.0.0.1', port: 0 }, '');
  writeFiles(root, { 'node.yaml': yaml.replace(':0', `:${port}`) });
  expect(await found()).toMatch(/^address: .*--rpc-addr/);
});

test('a certificate of another node is found, and one that expires without a change', async () => {
  const { root, time, found } = await nodeWith();
  writeFiles(root, otherNode);
  expect(await found()).toContain('not the certificate of node n1');
  writeFiles(root, certs);
  expect(await found()).toBe('');
  time.aheadMs = 100 * 365 * 86_400_000;
  expect(await found()).toContain('expired');
});

test('a key command runs when a file that it names changes, and on request', async () => {
  const script = 'cd "$(dirname "$0")"; echo >> runs; cat grant "$1"';
  const prepare = (root) => writeFiles(root, { kms: script, runs: '', grant: '' });
  const { root, time, run, found } = await nodeWith('encryption-key-command: sh DIR/kms DIR/data.key', {}, prepare);
  writeFiles(root, { grant: undefined });
  time.aheadMs += 60_000;
  expect([await found(), readFileSync(`${root}/runs`).length]).toEqual(['', 0]);
  expect((await run(true)).obstacles).toMatchObject([
    {
      message: expect.not.stringMatching(/grant|kms/),
      adminMessage: expect.stringContaining('grant'),
      isTentative: true,
    },
  ]);
  writeFiles(root, { grant: '', 'data.key': KEY_A });
  expect((await run()).obstacles).toMatchObject([
    { adminMessage: expect.stringContaining(idOf(KEY_B)), isTentative: false },
  ]);
});

test.each([
  [
    'a one-shot command',
    'encryption-key-command: "false"\nencryption-key-once: true',
    {},
    'encryption-key-once is set',
  ],
  ['a pipe', 'encryption-key-file: DIR/pipe', {}, 'pipe is not checked'],
  ['a credential', 'encryption-key-file: DIR/unit/key', { CREDENTIALS_DIRECTORY: 'DIR/unit' }, 'only a copy'],
])('%s is reported as unchecked', async (_, settings, env, note) => {
  const { time, run } = await nodeWith(settings, env, (root) => {
    execFileSync('mkfifo', [`${root}/pipe`]);
    writeFiles(root, { 'unit/key': `${KEY_A}\n${KEY_B}` });
  });
  time.aheadMs = 60_000;
  expect(await run(true)).toEqual({ obstacles: [], unchecked: [expect.stringContaining(note)] });
});
