// The `NORIKV_*` environment variables. A misspelt one could mean plaintext, another directory or another cluster, but
// applications, images and Docker links have variables with this prefix too.
import { nearestName } from 'nori-observe/option-names';
import { ConfigError } from './config-error.js';
import { environmentOf, SETTINGS } from './settings.js';
import { shown, trimmed } from './text.js';

type Environment = Readonly<Record<string, string | undefined>>;

/** Also matches another case, and a name behind the byte order mark of an environment file. */
const PREFIX = /^\W*NORI_?KV_/i;

const KNOWN: readonly string[] = [
  ...SETTINGS.map(environmentOf),
  'NORIKV_CONFIG',
  // Read by the SDKs and the commands.
  'NORIKV_ENDPOINTS',
  'NORIKV_TOKEN',
  'NORIKV_TOKEN_FILE',
  'NORIKV_BACKUP_ENCRYPTION_KEY_FILE',
  'NORIKV_BACKUP_ENCRYPTION_KEY_COMMAND',
  // Set by `norikv lock`.
  'NORIKV_LOCK_KEY',
  'NORIKV_LOCK_TOKEN',
  'NORIKV_LOCK_RUNS',
];

const ENDINGS = KNOWN.map((name) => name.replace(PREFIX, ''));

/** `ENDPOINT` and `ENCRYPTION_KEY` are near misses, but an application's `NODE_IP` is not. */
const NEAR_SHARE_MIN = 0.85;

/** The names that other stores give to their address. */
const ADDRESSES = ['URL', 'URI', 'HOST', 'HOSTS', 'ADDR', 'ADDRESS', 'SERVER', 'SERVERS'].map(
  (name) => `NORIKV_${name}`,
);

const lettersOf = (name: string): string => [...name.toUpperCase()].sort().join('');

/** The known name that `ending` misspells, if any. */
const meantBy = (ending: string): string | undefined =>
  nearestName(ending, ENDINGS, NEAR_SHARE_MIN) ??
  ENDINGS.find((known) => lettersOf(known) === lettersOf(ending)) ??
  // An ignored key would mean plaintext.
  (/^(BACKUP|ENCRYPTION)_(ENCRYPTION_)?KEY/i.test(ending) ? nearestName(ending, ENDINGS) : undefined);

/** One line for each near miss of a known variable. No line shows a value, which may be a secret. */
export const misspeltVariables = (env: Environment): string[] =>
  Object.entries(env).flatMap(([name, value]) => {
    if (value === undefined || !PREFIX.test(name)) return [];
    // On Windows, `process.env` finds a variable in any case.
    if (KNOWN.includes(name.toUpperCase()) && env[name.toUpperCase()] === value) return [];
    const ending = name.replace(PREFIX, '');
    // A Docker link passes on each variable of the linked container behind `ENV_`.
    const meant = ending.startsWith('ENV_') ? undefined : meantBy(ending);
    if (meant === undefined) return [];
    return `${/^\w+$/.test(name) ? name : shown(name)}: unknown variable; did you mean NORIKV_${meant}? Rename or unset it`;
  });

/** A variable that looks like the cluster's address, and that no command reads. */
export const addressVariable = (env: Environment): string | undefined => ADDRESSES.find((name) => env[name]);

/**
 * Reads a variable that selects a cluster, credentials or keys. Undefined if it is unset.
 * @throws ConfigError if it is blank, as when a script has passed on an unset variable
 */
export const nonEmptyVariable = (env: Environment, name: string): string | undefined => {
  const value = env[name];
  if (value === undefined || trimmed(value) !== '') return value;
  throw new ConfigError('INVALID_CONFIG', [`${name}: the variable is empty; give it a value, or unset it`]);
};
