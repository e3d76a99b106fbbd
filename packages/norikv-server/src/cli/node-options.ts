// The node flags of `start`, `restore` and `config print`, generated from `SETTINGS`.
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, Option } from 'commander';
import { readBoundedFile } from '../adapters/process/bounded-input.js';
import { descriptorOf } from '../adapters/process/descriptors.js';
import { machineCores } from '../adapters/process/machine-cores.js';
import { ConfigError } from '../config/config-error.js';
import type { LoadedConfig } from '../config/load.js';
import { allowedOf, environmentOf, flagOf, SETTINGS } from '../config/settings.js';
import { decodeText, NOT_UTF8 } from '../config/text.js';
import { IDENTITY_FILE } from '../domain/cluster/identity-file.js';

/** Adds `--config` and one flag per setting. @param keys of the settings; default: all */
export const addSettingOptions = (command: Command, keys?: readonly string[]): Command => {
  command.addOption(new Option('--config <FILE>', 'YAML configuration file (env: NORIKV_CONFIG)'));
  for (const setting of SETTINGS.filter(({ key }) => keys?.includes(key) ?? true)) {
    const value = setting.placeholder === undefined ? '[true|false]' : `<${setting.placeholder}>`;
    const initial = Array.isArray(setting.default) || setting.default === '' ? '' : `, default: ${setting.default}`;
    const about = `${setting.description} (${allowedOf(setting)}${initial}; env: ${environmentOf(setting)})`;
    command.addOption(new Option(`${flagOf(setting)} ${value}`, about));
  }
  return command;
};

/** Adds only the two flags for a data directory's encryption keys. @param whose such as "the copy's" */
export const addDataKeyOptions = (command: Command, whose: string): Command =>
  command
    .option('--encryption-key-file <FILE>', `${whose} encryption key file (env: NORIKV_ENCRYPTION_KEY_FILE)`)
    .option(
      '--encryption-key-command <COMMAND>',
      'command that prints it instead (env: NORIKV_ENCRYPTION_KEY_COMMAND)',
    );

const CONFIG_BYTES_MAX = 1024 * 1024;

const readText = async (path: string): Promise<string> => {
  const bytes = await readBoundedFile(path, CONFIG_BYTES_MAX);
  if (bytes === undefined) throw new Error('it is larger than 1 MiB; check that it is the right file');
  if (bytes.length === 0 && (descriptorOf(path) !== undefined || statSync(path).isFIFO()))
    throw new Error('it is empty, as after a failed command');
  const text = decodeText(bytes);
  if (text === undefined) throw new Error(`it ${NOT_UTF8}`);
  return text;
};

/** Loads the configuration from parsed flags, the environment and the file they name. */
export const loadNodeConfig = async (options: Readonly<Record<string, unknown>>): Promise<LoadedConfig> => {
  const { loadConfig } = await import('../config/load.js');
  const defaults = { 'data-dir': dataDir() };
  return loadConfig({ flags: settingFlags(options), env: process.env, readText, defaults, cores: machineCores() });
};

/** As {@link loadNodeConfig}, for a node that is to run. Its owner may take a client's token for a password. */
export const loadStartConfig = async (options: Readonly<Record<string, unknown>>): Promise<LoadedConfig> => {
  const loaded = await loadNodeConfig(options);
  const variable = ['NORIKV_TOKEN', 'NORIKV_TOKEN_FILE'].find((name) => process.env[name]);
  const isChosen = loaded.resolved.some(
    ({ setting, source }) => ['certs-dir', 'tls', 'auth'].includes(setting.key) && source.kind !== 'default',
  );
  if (variable === undefined || isChosen) return loaded;
  throw new ConfigError('INVALID_CONFIG', [
    `${variable} does not protect a node, because only clients read it. ` +
      'To require tokens, set certs-dir. For an open node, unset the variable or pass --auth off',
  ]);
};

/** The data directory of `npm start` in a clone. */
const DATA_DIR_OF_CHECKOUT = './data';

/** Returns the default directory, unless only `./data` holds a node's data. */
const dataDir = (): string => {
  const usual = SETTINGS.find(({ key }) => key === 'data-dir')!.default as string;
  const holdsData = (dir: string): boolean => existsSync(join(dir, IDENTITY_FILE));
  return !holdsData(usual) && holdsData(DATA_DIR_OF_CHECKOUT) ? DATA_DIR_OF_CHECKOUT : usual;
};

const settingFlags = (options: Readonly<Record<string, unknown>>): Record<string, unknown> => {
  const flags: Record<string, unknown> = {};
  if (options.config !== undefined) flags.config = options.config;
  for (const { key } of SETTINGS) {
    const value = options[key.replace(/-(\w)/g, (_, letter: string) => letter.toUpperCase())];
    if (value !== undefined) flags[key] = value;
  }
  return flags;
};
