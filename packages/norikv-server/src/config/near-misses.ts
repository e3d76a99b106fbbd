// Finds settings that leave a node without the protection that they seem to give. Other unknown variables are ignored.
// One that resembles such a setting causes a warning, and one that is plainly meant to give a key is refused.
import { environmentOf, SETTINGS } from './settings.js';
import { shown, trimmed } from './text.js';

type Environment = Readonly<Record<string, string | undefined>>;

const LIKE_A_KEY = /CRYPT|KEY/;

/** What each guards, as the consequence of leaving it unset. */
const GUARDS = [
  {
    keys: ['encryption-key-file', 'encryption-key-command'],
    resembles: LIKE_A_KEY,
    without: 'The data is stored in plaintext',
  },
  { keys: ['certs-dir'], resembles: /CERT/, without: 'The node runs without TLS' },
] as const;

const OF_OTHER_COMMANDS = /^NORIKV_(BACKUP_|LOCK_|ENCRYPTION_KEY_ONCE$)/;
/** Kubernetes sets these for each Service. */
const OF_KUBERNETES = /_(PORT|SERVICE_)/;

/** The variables that look like ours and resemble a setting, but are none of the `known` ones. */
const lookalikes = (env: Environment, resembles: RegExp, known: readonly string[]): string[] =>
  Object.keys(env).filter((name) => {
    const upper = name.toUpperCase();
    return /^\W*NORI/.test(upper) && resembles.test(upper) && !OF_KUBERNETES.test(name) && !known.includes(name);
  });

/**
 * @param isSet whether a setting has a value
 * @param emptyIn where the configuration file gives a setting as empty text, if it does
 */
export const nearMisses = (
  env: Environment,
  isSet: (key: string) => boolean,
  emptyIn: (key: string) => string | undefined,
): string[] =>
  GUARDS.flatMap(({ keys, resembles, without }) => {
    if (keys.some(isSet)) return [];
    const variables = keys.map((key) => environmentOf(SETTINGS.find((setting) => setting.key === key)!));
    const empty = [
      ...variables.filter((name) => env[name] !== undefined && trimmed(env[name]) === ''),
      ...keys.flatMap((key) => (emptyIn(key) === undefined ? [] : `${key} (${emptyIn(key)})`)),
    ];
    const unknown = lookalikes(env, resembles, variables).filter((name) => !OF_OTHER_COMMANDS.test(name));
    return [
      ...empty.map((name) => `${name} is empty, which means unset. ${without}`),
      ...unknown.map((name) => `The variable ${shown(name)} is unknown; did you mean ${variables[0]}? ${without}`),
    ];
  });

/** Those of the lookalikes that have a value, and whose names can only mean an encryption key. */
export const strayKeyVariables = (env: Environment, prefix: string): string[] => {
  const known = ['FILE', 'COMMAND', 'ONCE'].map((ending) => `${prefix}ENCRYPTION_KEY_${ending}`);
  const meantAsKey = new RegExp(`^${prefix}((DATA_)?(ENC.*KEY|KEY_?(COMMAND|(CMD|FILE|PATH)$))|DATA_KEY$)`);
  return lookalikes(env, LIKE_A_KEY, known).filter((name) => meantAsKey.test(name) && env[name]?.trim());
};
