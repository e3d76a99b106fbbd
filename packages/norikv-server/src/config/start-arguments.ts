// Checks the arguments of `startNode`, which a program may have changed after `loadConfig` validated the settings.
import { optionsProblem } from 'nori-observe/option-names';
import { ConfigError } from './config-error.js';
import type { NodeConfig } from './node-config.js';
import { SETTINGS } from './settings.js';

const DERIVED_FIELDS: readonly (keyof NodeConfig)[] = [
  'hasAutoWorkers',
  'hasDefaultGroups',
  'localPorts',
  'pageCacheBytes',
  'pinnedAllowanceBytes',
];
const FIELDS: ReadonlySet<string> = new Set([...SETTINGS.map(({ field }) => field), ...DERIVED_FIELDS]);

/** @throws ConfigError for an unknown name, and for a directory or a security setting that is given but undefined */
export const checkStartArguments = (
  config: NodeConfig,
  dependencies: { readonly encryptionKeys?: unknown },
  dependencyNames: ReadonlySet<string>,
): void => {
  const problem =
    optionsProblem("startNode's configuration", config, FIELDS) ??
    optionsProblem('startNode', dependencies, dependencyNames);
  if (problem !== undefined) throw new ConfigError('INVALID_CONFIG', [problem]);
  const absent = [
    ...SETTINGS.flatMap(({ field, refusesEmpty }) =>
      refusesEmpty && field in config && (config[field] ?? undefined) === undefined ? field : [],
    ),
    ...(config.dataDir === '' ? ['dataDir'] : []),
    ...('encryptionKeys' in dependencies && !dependencies.encryptionKeys ? ['encryptionKeys'] : []),
  ];
  if (absent.length === 0) return;
  throw new ConfigError(
    'INVALID_CONFIG',
    absent.map((name) => `${name}: it is given, but has no value`),
  );
};
