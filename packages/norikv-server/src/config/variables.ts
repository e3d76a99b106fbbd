// The `NORIKV_*` environment variables. An ignored one could mean plaintext, another directory or another cluster.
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

/** Kubernetes sets these for each Service, such as `norikv-client`. Its `*_PORT` is a URL, unlike a mistaken one. */
const isServiceLink = (name: string, value: string): boolean =>
  /_SERVICE_(HOST|PORT(_\w+)?)$|_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(name) ||
  (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value));

/** One line for each unknown variable. No line shows a value, which may be a secret. */
export const unknownVariables = (env: Environment): string[] =>
  Object.entries(env).flatMap(([name, value]) => {
    if (value === undefined || !PREFIX.test(name) || isServiceLink(name, value)) return [];
    // On Windows, `process.env` finds a variable in any case.
    if (KNOWN.includes(name.toUpperCase()) && env[name.toUpperCase()] === value) return [];
    const endings = KNOWN.map((known) => known.replace(PREFIX, ''));
    const nearest = nearestName(name.replace(PREFIX, ''), endings);
    const advice = nearest === undefined ? '' : `did you mean NORIKV_${nearest}? `;
    return `${/^\w+$/.test(name) ? name : shown(name)}: unknown variable; ${advice}Rename or unset it`;
  });

/**
 * Reads a variable that selects a cluster, credentials or keys. Undefined if it is unset.
 * @throws ConfigError if it is blank, as when a script has passed on an unset variable
 */
export const nonEmptyVariable = (env: Environment, name: string): string | undefined => {
  const value = env[name];
  if (value === undefined || trimmed(value) !== '') return value;
  throw new ConfigError('INVALID_CONFIG', [`${name}: the variable is empty; give it a value, or unset it`]);
};
