// Loads the keys of a node's data directory, before anything is written.
import { readFile, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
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
  if (!needed.includes(keys.current.id)) await assertKeyRetrievable(keySourceOf(config), keys, options);
  if (options.warn !== undefined) for (const exposure of await keyExposures(config, dir)) options.warn(exposure);
  if ((config.tls ?? 'off') === 'off' && config.insecure) {
    options.warn?.('The data is encrypted at rest, but crosses the network in plaintext. Set --certs-dir for TLS');
  }
  return keys;
};

/** The ways in which a copy of the data's disk could come with its key. */
const keyExposures = async ({ encryptionKeyFile: file }: NodeConfig, dir: string): Promise<string[]> => {
  const exposures: string[] = [];
  const limits = await readFile('/proc/self/limits', 'utf8').catch(() => '');
  if (/^Max core file size +(?!0 )\w/m.test(limits)) {
    exposures.push('A core dump would hold the encryption keys. Disable core dumps with LimitCORE=0 or ulimit -c 0');
  }
  const stats = file ? await stat(file).catch(() => undefined) : undefined;
  if (stats?.isFile() && stats.dev === (await deviceOf(resolve(dir)))) {
    exposures.push(
      `The encryption key file ${file} is on the file system of the data, so a stolen disk or a snapshot has both`,
    );
  }
  return exposures;
};

/** A data directory that does not exist yet will be on the device of its nearest ancestor. */
const deviceOf = async (path: string): Promise<number | undefined> =>
  (await stat(path).catch(() => undefined))?.dev ?? (dirname(path) === path ? undefined : deviceOf(dirname(path)));
