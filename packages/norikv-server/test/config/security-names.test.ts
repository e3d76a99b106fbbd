import { expect, test } from 'vitest';
import { loadConfig } from '../../src/config/load.js';
import { checkSecurityNames } from '../../src/config/security-names.js';
import { startTestCluster } from '../../src/testing.js';

test('refuses security options that a program adds under a wrong name or to the wrong argument', async () => {
  const { config } = await loadConfig({ flags: {}, env: {}, readText: async () => '' });
  checkSecurityNames(config, { encryptionKeys: undefined });
  expect(() => checkSecurityNames({ ...config, encryptionKeys: ['k'] }, {})).toThrow('no option "encryptionKeys"');
  expect(() => checkSecurityNames({ ...config, ssl: true }, {})).toThrow('no option "ssl"');
  expect(() => checkSecurityNames(config, { encryptionKey: 'k' })).toThrow('no option "encryptionKey"');
  expect(() => checkSecurityNames(config, { tls: {} })).toThrow('no option "tls"');
});

test('a test cluster refuses tls in place of secure', async () => {
  await expect(startTestCluster({ tls: true })).rejects.toThrow('secure: true');
});
