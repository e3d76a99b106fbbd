import { readFileSync, statSync } from 'node:fs';
import { ConfigError } from '../../config/config-error.js';
import { strayKeyVariables } from '../../config/near-misses.js';

/**
 * For a command that has no key source. Other unknown variables are ignored, but this kind would leave data in
 * plaintext. Beside a key source it is allowed, because a key command may read it.
 * @throws ConfigError
 */
export const refuseStrayKeyVariable = (
  env: Readonly<Record<string, string | undefined>>,
  prefix: 'NORIKV_' | 'NORIKV_BACKUP_',
): void => {
  const known = `${prefix}ENCRYPTION_KEY`;
  const name = strayKeyVariables(env, prefix).find((each) => !isPemFile(env[each]!));
  if (name === undefined) return;
  throw new ConfigError('INVALID_CONFIG', [
    `${name}: unknown variable, so no encryption key is set; name a file with ${known}_FILE, or a command with ` +
      `${known}_COMMAND`,
  ]);
};

const PEM_BYTES_MAX = 64 * 1024;

/** A script may keep the path of a TLS key in such a variable. */
const isPemFile = (path: string): boolean => {
  try {
    const stats = statSync(path);
    return stats.isFile() && stats.size <= PEM_BYTES_MAX && readFileSync(path).includes('-----BEGIN ');
  } catch {
    return false;
  }
};
