// Finds settings that leave a node without the protection that they seem to give. They are valid, so they only warn.
import { environmentOf, SETTINGS } from './settings.js';
import { shown, trimmed } from './text.js';

type Environment = Readonly<Record<string, string | undefined>>;

/** What each guards, as the consequence of leaving it unset. */
const GUARDS = [
  {
    keys: ['encryption-key-file', 'encryption-key-command'],
    resembles: /CRYPT|KEY/,
    without: 'The data is stored in plaintext',
  },
  { keys: ['certs-dir'], resembles: /CERT/, without: 'The node runs without TLS' },
] as const;

/** Variables of the other commands, and those that Kubernetes sets for each Service. */
const FOREIGN = /^NORIKV_(BACKUP_|LOCK_|ENCRYPTION_KEY_ONCE$)|_(PORT|SERVICE_)/;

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
    const unknown = Object.keys(env).filter((name) => {
      const upper = name.toUpperCase();
      return /^\W*NORI/.test(upper) && resembles.test(upper) && !FOREIGN.test(name) && !variables.includes(name);
    });
    return [
      ...empty.map((name) => `${name} is empty, which means unset. ${without}`),
      ...unknown.map((name) => `The variable ${shown(name)} is unknown; did you mean ${variables[0]}? ${without}`),
    ];
  });
