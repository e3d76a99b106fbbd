import { misnamedSecurityOption } from 'nori-observe/security-options';
import { ConfigError } from './config-error.js';
import type { NodeConfig } from './node-config.js';
import { SETTINGS } from './settings.js';

/**
 * Refuses misnamed security options among the arguments of `startNode`, which a program may have added after
 * `loadConfig` checked the settings.
 * @throws ConfigError
 */
export const checkSecurityNames = (config: NodeConfig, dependencies: { readonly encryptionKeys?: unknown }): void => {
  const hasKeys = Boolean(config.encryptionKeyFile || config.encryptionKeyCommand || dependencies.encryptionKeys);
  if (hasKeys && config.certsDir) return;
  const exposed = config.certsDir ? 'data' : 'traffic';
  const fields = SETTINGS.map(({ field }) => field);
  const problem =
    misnamedSecurityOption(config, exposed, fields) ??
    misnamedSecurityOption(dependencies, exposed, ['encryptionKeys']);
  if (problem)
    throw new ConfigError('INVALID_CONFIG', [`${problem}; set certs-dir or encryption-key-file in loadConfig`]);
};
