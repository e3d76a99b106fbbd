import { availableParallelism } from 'node:os';
import { nearestName, optionsProblem } from 'nori-observe/option-names';
import type { z } from 'zod';
import { type Address, formatAddress, isIpAddress, isLoopback, parseAddress } from './address.js';
import { ConfigError } from './config-error.js';
import { shownKeyCommand, shownKeySource } from './key-source.js';
import { type MachineMemory, machineMemory } from './machine-memory.js';
import { budgetBytesOf, type GivenSizes, type MemoryPlan, pageCacheBytesOf, planMemory } from './memory-budget.js';
import type { AuthMode, NodeConfig, PortRange, TlsMode } from './node-config.js';
import { partialConfigSchema } from './schema.js';
import { securityModesOf } from './security-modes.js';
import { AUTO, environmentOf, SETTINGS, type Setting } from './settings.js';
import { pathProblem, shown, trimmed, withoutKeys } from './text.js';
import { misspeltVariables } from './variables.js';
import { autoWorkers, checkWorkers, defaultGroups, nodeBudgetBytes, workerMemory } from './workers.js';
import type { ConfigFile } from './yaml-file.js';

/** The inputs of {@link loadConfig}. */
export interface ConfigSources {
  /** Command line flags by setting name, such as `data-dir`. `config` is the path of the YAML file. */
  readonly flags: Readonly<Record<string, unknown>>;
  /**
   * Environment variables. `NORIKV_CONFIG` is the path of the YAML file. An unknown `NORIKV_*` variable is an error. So
   * is a blank one for a directory or a security setting; other blank ones count as unset.
   */
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Overrides of the built-in defaults, by setting name. */
  readonly defaults?: Readonly<Record<string, unknown>>;
  /** The memory that the budget follows. Default: that of this machine or container. */
  readonly memory?: MachineMemory;
  /** The cores that `workers: auto` follows. Default: those of this machine. */
  readonly cores?: number;
  /** Reads a text file; called at most once. */
  readonly readText: (path: string) => Promise<string>;
}

/** The source of a value. `name` is the flag, the variable or `FILE:LINE`, and is empty for a default. */
export interface SettingSource {
  readonly kind: 'flag' | 'env' | 'file' | 'default';
  readonly name: string;
}

/** A setting with its effective value, in YAML form, and the source of that value. */
export interface ResolvedSetting {
  readonly setting: Setting;
  readonly value: string | number | boolean | readonly string[];
  readonly source: SettingSource;
}

/** A validated configuration, with the source of each value. */
export interface LoadedConfig {
  readonly config: NodeConfig;
  /** In the order of `SETTINGS`. */
  readonly resolved: readonly ResolvedSetting[];
  /** The file that was read, if any. */
  readonly file: string | undefined;
  /** The memory sizes that were not derived from the budget. */
  readonly givenSizes: GivenSizes;
}

const SOURCE_NAMES: ReadonlySet<string> = new Set(['flags', 'env', 'defaults', 'memory', 'cores', 'readText']);

/**
 * Loads and validates a node's configuration.
 *
 * 1. Reads the YAML file, if one is named.
 * 2. Validates every source with the same schema, including values that another source overrides.
 * 3. Takes each setting from the first source that has it: flags, `NORIKV_*` variables, the file, defaults.
 * 4. Derives the settings that are `auto`: workers and groups, sizes from the memory budget, and `tls`
 *     and `auth` from `certs-dir`.
 * 5. Checks the rules that span settings (addresses, `join` and `expect`, workers) and freezes the result.
 *
 * @throws ConfigError with all problems of the first step that failed
 */
export const loadConfig = async (sources: ConfigSources): Promise<LoadedConfig> => {
  const misuse = optionsProblem('loadConfig', sources, SOURCE_NAMES);
  if (misuse !== undefined) throw new ConfigError('INVALID_CONFIG', [misuse]);
  const file = await readConfigFile(sources);
  const problems = misspeltVariables(sources.env);
  const layers: Layer[] = [
    checkLayer(flagValues(sources.flags), (key) => ({ kind: 'flag', name: `--${key}` }), problems),
    checkLayer(environmentValues(sources.env), (key) => ({ kind: 'env', name: environmentName(key) }), problems),
    checkLayer(file?.values ?? {}, (key) => ({ kind: 'file', name: fileLocation(file, key) }), problems),
    checkLayer(sources.defaults ?? {}, () => DEFAULT_SOURCE, problems),
    parseLayer(defaultValues(), () => DEFAULT_SOURCE, problems),
  ];
  if (problems.length > 0) throw new ConfigError('INVALID_CONFIG', problems);
  const layerOf = ({ key }: Setting): Layer | undefined => layers.find(({ values }) => values.has(key));
  const settings = SETTINGS.filter(layerOf);
  const config: Record<string, unknown> = {};
  for (const setting of settings) config[setting.field] = deepFreeze(layerOf(setting)!.values.get(setting.key));
  const machine = sources.memory ?? machineMemory();
  const given: Given = (field) => (config[field] === AUTO ? undefined : (config[field] as never));
  const givenSizes = {
    memtableBytes: given<number>('memtableBytes'),
    blockCacheBytes: given<number>('blockCacheBytes'),
  };
  config.workerPorts = given('workerPorts');
  config.workerPortsAdvertise = given('workerPortsAdvertise');
  Object.assign(config, workerSettings(config as unknown as NodeConfig, given, machine, sources.cores));
  Object.assign(config, derivedSettings(given, givenSizes, machine));
  const resolved = settings.map((setting) => ({
    setting,
    value: written(setting, config[setting.field]),
    source: layerOf(setting)!.sourceOf(setting.key),
  }));
  const checked = Object.freeze(config) as unknown as NodeConfig;
  checkAddresses(checked);
  checkJoin(checked);
  const named = (key: string): string => {
    const { name } = resolved.find(({ setting }) => setting.key === key)!.source;
    return name === '' || name === `--${key}` ? key : `${key} (${name})`;
  };
  checkWorkers(checked, machine, named);
  if (checked.encryptionKeyFile && checked.encryptionKeyCommand) {
    const both = `${named('encryption-key-file')}, ${named('encryption-key-command')}`;
    throw new ConfigError('INVALID_CONFIG', [`${both}: set only one of them`]);
  }
  if (checked.encryptionKeyOnce && !checked.encryptionKeyFile && !checked.encryptionKeyCommand) {
    throw new ConfigError('INVALID_CONFIG', [`${named('encryption-key-once')}: it needs an encryption key setting`]);
  }
  return { config: checked, resolved, file: file?.path, givenSizes };
};

/** A setting's value, or undefined for `auto`. */
type Given = <T>(field: keyof NodeConfig) => T | undefined;

const workerSettings = (
  config: NodeConfig,
  given: Given,
  machine: MachineMemory,
  cores: number | undefined,
): Partial<NodeConfig> => {
  const budgetBytes = budgetBytesOf(given('memoryBudgetBytes'), machine);
  const workers = given<number>('workers') ?? autoWorkers(config, budgetBytes, cores ?? availableParallelism());
  return {
    workers,
    hasAutoWorkers: given('workers') === undefined,
    replicationGroups: given('replicationGroups') ?? defaultGroups(config, workers),
    hasDefaultGroups: given('replicationGroups') === undefined,
  };
};

/** The sizes of all workers of a node together. */
const nodeMemory = (memoryBudgetBytes: number, givenSizes: GivenSizes, workers: number): MemoryPlan => {
  if (workers === 1) return planMemory(memoryBudgetBytes, givenSizes);
  const { memtableBytes, blockCacheBytes } = workerMemory(memoryBudgetBytes, givenSizes, workers);
  return { memoryBudgetBytes, memtableBytes: workers * memtableBytes, blockCacheBytes: workers * blockCacheBytes };
};

/** The effective values of the other settings that may be `auto`. */
const derivedSettings = (given: Given, givenSizes: GivenSizes, machine: MachineMemory): Partial<NodeConfig> => {
  const workers = given<number>('workers')!;
  const sizes = nodeMemory(nodeBudgetBytes(given('memoryBudgetBytes'), machine, workers), givenSizes, workers);
  const modes = { certsDir: given<string>('certsDir'), tls: given<TlsMode>('tls'), auth: given<AuthMode>('auth') };
  return { ...sizes, pageCacheBytes: pageCacheBytesOf(sizes, machine), ...securityModesOf(modes) };
};

/** The valid values of one source. */
interface Layer {
  readonly values: ReadonlyMap<string, unknown>;
  readonly sourceOf: (key: string) => SettingSource;
}

const DEFAULT_SOURCE: SettingSource = { kind: 'default', name: '' };

const readConfigFile = async (sources: ConfigSources): Promise<ConfigFile | undefined> => {
  const given = sources.flags.config ?? sources.env.NORIKV_CONFIG;
  const name = 'config' in sources.flags ? '--config' : 'NORIKV_CONFIG';
  if (given === undefined && !('config' in sources.flags)) return undefined;
  const path = typeof given === 'string' ? trimmed(given) : '';
  const problem = path === '' ? 'the path is empty' : pathProblem(path);
  if (problem !== undefined)
    throw new ConfigError('INVALID_CONFIG', [`config (${name}): ${shown(given)} is not allowed: ${problem}`]);
  let text: string;
  try {
    text = await sources.readText(path);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new ConfigError('INVALID_CONFIG', [`config: the file ${path} cannot be read: ${reason}`]);
  }
  // Most nodes have no configuration file and need not load the YAML parser.
  const { parseConfigFile } = await import('./yaml-file.js');
  return parseConfigFile(path, text);
};

const flagValues = (flags: Readonly<Record<string, unknown>>): Record<string, unknown> => {
  const { config: _, ...settings } = flags;
  return settings;
};

const environmentValues = (env: Readonly<Record<string, string | undefined>>): Record<string, unknown> => {
  const values: Record<string, unknown> = {};
  for (const setting of SETTINGS) {
    const value = env[environmentOf(setting)];
    if (value !== undefined && (setting.refusesEmpty || trimmed(value) !== '')) values[setting.key] = value;
  }
  return values;
};

const defaultValues = (): Record<string, unknown> =>
  Object.fromEntries(SETTINGS.map((setting) => [setting.key, setting.default]));

const environmentName = (key: string): string => {
  const setting = SETTINGS.find((candidate) => candidate.key === key);
  return setting === undefined ? key : environmentOf(setting);
};

const fileLocation = (file: ConfigFile | undefined, key: string): string =>
  `${file?.path ?? ''}:${file?.lines.get(key) ?? 1}`;

const isBlank = (value: unknown): boolean => trimmed(String(value ?? '').replaceAll(',', '')) === '';

/** Validates a source other than the built-in defaults, in which an empty value stands for none. */
const checkLayer: typeof parseLayer = (values, sourceOf, problems) => {
  const others = { ...values };
  for (const { key, kind, refusesEmpty } of SETTINGS) {
    // No unset variable results in an empty list.
    if (kind.type === 'addresses' && Array.isArray(values[key]) && values[key].length === 0) continue;
    if (!refusesEmpty || !(key in values) || !isBlank(values[key])) continue;
    problems.push(`${key} (${sourceOf(key).name}): the value is empty; give one, or remove the setting`);
    delete others[key];
  }
  return parseLayer(others, sourceOf, problems);
};

const parseLayer = (
  values: Readonly<Record<string, unknown>>,
  sourceOf: (key: string) => SettingSource,
  problems: string[],
): Layer => {
  const result = partialConfigSchema.safeParse({ ...values });
  if (result.success) {
    const given = Object.entries(result.data).filter(([, value]) => value !== undefined);
    return { values: new Map(given), sourceOf };
  }
  for (const issue of result.error.issues) problems.push(...describeIssue(issue, sourceOf));
  return { values: new Map(), sourceOf };
};

const describeIssue = (issue: z.core.$ZodIssue, sourceOf: (key: string) => SettingSource): string[] => {
  if (issue.code === 'unrecognized_keys') {
    const names = SETTINGS.map((setting) => setting.key);
    return issue.keys.map((key) => {
      const nearest = nearestName(key, names);
      const advice =
        nearest === undefined ? `remove it, or use one of: ${names.join(', ')}` : `did you mean ${nearest}?`;
      return `${withoutKeys(key)} (${sourceOf(key).name}): unknown setting; ${advice}`;
    });
  }
  const key = String(issue.path[0]);
  return [`${key} (${sourceOf(key).name}): ${issue.message}`];
};

/** Converts a validated value back to its YAML form. */
const written = (setting: Setting, value: unknown): ResolvedSetting['value'] => {
  if (setting.kind.type === 'address') return formatAddress(value as Address);
  if (setting.kind.type === 'port-range')
    return value === undefined ? AUTO : Object.values(value as PortRange).join('-');
  if (setting.kind.type === 'key-source') {
    return (setting.kind.isCommand ? shownKeyCommand : shownKeySource)(value as string);
  }
  if (setting.kind.type === 'memory') return `${(value as number) / 2 ** 20} MiB`;
  if (setting.kind.type === 'integer') return (value as number) / (setting.kind.scale ?? 1);
  return value as ResolvedSetting['value'];
};

const deepFreeze = (value: unknown): unknown =>
  typeof value === 'object' && value !== null ? Object.freeze(value) : value;

const checkAddresses = (config: NodeConfig): void => {
  const addresses = SETTINGS.filter((setting) => setting.kind.type === 'address').map((setting) => ({
    setting,
    address: config[setting.field] as Address,
  }));
  const problems: string[] = [];
  const exposed = addresses.filter(({ address }) => !isLoopback(address.host));
  // `auth=require` implies `tls=require`.
  if (exposed.length > 0 && config.auth !== 'require' && !config.insecure) {
    const keys = exposed.map(({ setting }) => setting.key).join(', ');
    const values = exposed.map(({ address }) => formatAddress(address)).join(', ');
    const fix = config.certsDir
      ? `tls is ${config.tls} and auth is ${config.auth}; set both to require`
      : 'the node has no encryption or authentication; set --certs-dir (see `norikv cert --help`)';
    problems.push(
      `${keys}: ${values} ${exposed.length === 1 ? 'is not a loopback address' : 'are not loopback addresses'}, and ` +
        `${fix}, listen on loopback only, or accept the risk with --insecure`,
    );
  }
  for (const [at, { setting, address }] of addresses.entries()) {
    const twin = addresses
      .slice(0, at)
      .find((other) => address.port !== 0 && formatAddress(other.address) === formatAddress(address));
    if (twin !== undefined) {
      problems.push(`${setting.key}: ${formatAddress(address)} is taken by ${twin.setting.key}; choose another port`);
    }
  }
  if (problems.length > 0) throw new ConfigError('INVALID_CONFIG', problems);
};

const repeated = (list: readonly string[]): string | undefined => list.find((item, at) => list.indexOf(item) < at);

const checkJoin = (config: NodeConfig): void => {
  const { nodeId, join, expect, initialMembers = [] } = config;
  const problems: string[] = [];
  for (const [key, twice] of Object.entries({ join: repeated(join), 'initial-members': repeated(initialMembers) })) {
    if (twice !== undefined) problems.push(`${key}: ${twice} is listed twice`);
  }
  const [key, count] = initialMembers.length > 0 ? ['initial-members', initialMembers.length] : ['expect', expect];
  const hasName = join.some((address) => !isIpAddress(parseAddress(address)!.host));
  if (initialMembers.length > 0 && expect > 1 && expect !== count) {
    problems.push(`expect: ${expect} differs from the number of IDs in --initial-members, which is ${count}`);
  } else if (join.length === 0) {
    if (count > 1) {
      problems.push(`${key}: ${count} initial members are expected, but --join is empty; list their gossip addresses`);
    } else if (initialMembers.some((id) => id !== nodeId)) {
      problems.push(`initial-members: it does not list ${nodeId}, and --join names no cluster to join`);
    }
  } else if (count > join.length ? !hasName : key === 'expect' && count < join.length && count > 1) {
    problems.push(`${key}: ${count} differs from the number of addresses in --join, which is ${join.length}`);
  }
  if (problems.length > 0) throw new ConfigError('INVALID_CONFIG', problems);
};
