// Loads the keys of a node's data directory, before anything is written.
import type { FileSystem, Keyring } from 'nori-io';
import { ConfigError } from '../../config/config-error.js';
import type { NodeConfig } from '../../config/node-config.js';
import { asSentence } from '../../domain/punctuation.js';
import { StartupError } from '../../domain/startup-error.js';
import {
  assertKeyRetrievable,
  keySourceOf,
  type LoadKeysOptions,
  loadEncryptionKeys,
} from '../credentials/encryption-keys.js';
import { readIdentity, workerKeyIds } from './data-dir.js';

/** The keys without which the node of this directory cannot start. @throws StartupError */
export const neededKeyIds = async (fs: FileSystem, dir: string): Promise<string[]> => [
  ...new Set([...((await readIdentity(fs, dir))?.encryptionKeyIds ?? []), ...(await workerKeyIds(fs, dir))]),
];

/** Resolves with undefined if the settings name no keys. @throws ConfigError, StartupError */
export const loadNodeKeys = async (
  config: NodeConfig,
  fs: FileSystem,
  dir: string,
  options: Pick<LoadKeysOptions, 'warn' | 'signal'> = {},
): Promise<Keyring | undefined> => {
  const keys = await loadEncryptionKeys(keySourceOf(config), { ...options, outside: dir }).catch(async (error) => {
    const needed = await neededKeyIds(fs, dir).catch(() => []);
    if (needed.length === 0 || !(error instanceof ConfigError || error instanceof StartupError)) throw error;
    const message = `${asSentence(error.message)} ${dir} needs the encryption key ${needed.join(' and ')}.`;
    throw error instanceof ConfigError ? new ConfigError(error.code, [message]) : new StartupError(error.code, message);
  });
  if (keys?.current === undefined) return keys;
  const needed = await neededKeyIds(fs, dir);
  if (config.holdFeatureLevel && needed.length === 0) {
    throw new ConfigError('INVALID_CONFIG', [
      'hold-feature-level: earlier releases cannot read an encrypted data directory, so encryption would prevent a ' +
        'rollback; remove the hold, or start without encryption keys',
    ]);
  }
  if (!needed.includes(keys.current.id)) await assertKeyRetrievable(keySourceOf(config), keys, options);
  if ((config.tls ?? 'off') === 'off' && config.insecure) {
    options.warn?.('The data is encrypted at rest, but crosses the network in plaintext. Set --certs-dir for TLS');
  }
  return keys;
};
