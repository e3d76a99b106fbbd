// An empty or misspelled setting must never mean plaintext or another directory.
import { expect, test } from 'vitest';
import { environmentOf, SETTINGS } from '../../src/config/settings.js';
import * as server from '../../src/index.js';
import * as testing from '../../src/testing.js';

const load = (sources = {}) => server.loadConfig({ flags: {}, env: {}, readText: async () => '', ...sources });
const GUARDED = ['data-dir', 'certs-dir', 'tls', 'auth', 'encryption-key-file', 'encryption-key-command'];

test.each(GUARDED)('%s is refused if it is empty, in every source', async (key) => {
  const variable = environmentOf(SETTINGS.find((setting) => setting.key === key));
  for (const sources of [
    ...['', ' ', '""', '\r'].map((value) => ({ env: { [variable]: value } })),
    ...['', undefined, null].flatMap((value) => [{ flags: { [key]: value } }, { defaults: { [key]: value } }]),
    ...['', '""', '~', '[]'].map((value) => ({
      flags: { config: 'n.yaml' },
      readText: async () => `${key}: ${value}`,
    })),
  ]) {
    await expect(load(sources), JSON.stringify(sources)).rejects.toThrow(new RegExp(`^${key} .*is empty`));
  }
});

test('an empty join is refused, unless it is a list', async () => {
  const file = (text) => ({ flags: { config: 'n.yaml' }, readText: async () => text });
  for (const sources of [
    { env: { NORIKV_JOIN: '' } },
    { flags: { join: '' } },
    { flags: { join: ',' } },
    file('join:'),
  ])
    await expect(load(sources), JSON.stringify(sources)).rejects.toThrow(/^join .*is empty/);
  expect((await load(file('join: []'))).config.join).toEqual([]);
});

test.each([{ env: { NORIKV_CONFIG: '' } }, { flags: { config: undefined } }])('%o names no file', (sources) =>
  expect(load(sources)).rejects.toThrow('the path is empty'),
);

test.each([
  ['NORIKV_DATADIR', 'NORIKV_DATA_DIR'],
  ['NORIKV_CERT_DIR', 'NORIKV_CERTS_DIR'],
  ['norikv_encryption_key_file', 'NORIKV_ENCRYPTION_KEY_FILE'],
  ['\ufeffNORIKV_TLS', 'NORIKV_TLS'],
  ['NORIKV_ENDPOINT', 'NORIKV_ENDPOINTS'],
  ['NORIKV_TSL', 'NORIKV_TLS'],
  ['NORIKV_ENCRYPTION_KEY', 'NORIKV_ENCRYPTION_KEY_FILE'],
  ['NORIKV_BACKUP_KEY_FILE', 'NORIKV_BACKUP_ENCRYPTION_KEY_FILE'],
])('the variable %s is refused, with the name %s and without its value', async (name, nearest) => {
  const { message } = await load({ env: { [name]: 'secret' } }).catch((error) => error);
  expect(message).toContain(`unknown variable; did you mean ${nearest}?`);
  expect(message).not.toContain('secret');
});

test('the variables of clients, of other programs and of service links are accepted', async () => {
  const env = {
    NORIKV_TOKEN: 'a',
    NORIKV_LOCK_TOKEN: '1.1',
    NORIKV_ZONE: '',
    ...Object.fromEntries(
      'URL HOST VERSION IMAGE NAME PORT HTTP_PORT NODE_IP PREFIX TTL TIMEOUT_MS PASSWORD ENV_NORIKV_ENCRYPTION_KEY_COMMAND'
        .split(' ')
        .map((name) => [`NORIKV_${name}`, 'a']),
    ),
    NORIKV_SERVICE_HOST: '127.0.0.1',
    NORIKV_CLIENT_SERVICE_PORT_RPC: '7447',
    NORIKV_CLIENT_PORT: 'tcp://127.0.0.1:7447',
    NORIKV_CLIENT_PORT_7447_TCP_PORT: '7447',
  };
  expect((await load({ env })).config).toEqual((await load()).config);
});

const logger = server.silentLogger;
const UNKNOWN_OPTIONS = {
  loadConfig: [() => load({ flag: {} })],
  startNode: [
    async () => server.startNode({ ...(await load()).config, certDir: 'a' }, { logger }),
    async () => server.startNode((await load()).config, { logger, encryptionKey: undefined }),
  ],
  startTestCluster: [() => testing.startTestCluster({ node: undefined })],
};

test('every exported function refuses an unknown option, and names the nearest', async () => {
  const functions = Object.entries({ ...server, ...testing }).filter(
    ([, value]) => typeof value === 'function' && !(value.prototype instanceof Error),
  );
  expect(functions.map(([name]) => name).sort()).toEqual(Object.keys(UNKNOWN_OPTIONS));
  for (const call of Object.values(UNKNOWN_OPTIONS).flat()) await expect(call()).rejects.toThrow('Did you mean');
});

test('a directory or a key that is given but undefined is refused', async () => {
  const { config } = await load();
  await expect(server.startNode(config, { logger, encryptionKeys: undefined })).rejects.toThrow('has no value');
  await expect(server.startNode({ ...config, encryptionKeyFile: undefined }, { logger })).rejects.toThrow(
    'has no value',
  );
  await expect(testing.startTestCluster({ dataDir: undefined })).rejects.toThrow('dataDir must be');
});
