// Compaction filters. Compactions run in worker threads, which cannot receive functions, so a filter is specified by
// the module that exports it.
import { isBytes } from 'nori-io';
import { callbackError, LsmError } from './errors.js';

/** Identifies a compaction filter. Must be plain data, because it is sent to a worker thread. */
export interface CompactionFilterOptions {
  /** `file:` URL of the module, or any specifier that `import()` accepts. */
  readonly module: string | URL;
  /** Name of the export. Default `default`. */
  readonly exportName?: string;
  /** Passed to the factory. Must work with `structuredClone`. */
  readonly data?: unknown;
}

/** The options in the form that a task carries. */
export interface CompactionFilterSpec {
  readonly module: string;
  readonly exportName: string;
  readonly data: unknown;
}

/** The entry passed to a filter. Do not modify its bytes. They are valid only until the filter returns. */
export interface CompactionFilterEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Absolute expiry in milliseconds; 0: never. */
  readonly expiresAtMs: number;
  /** Name of the keyspace; empty for the default keyspace. */
  readonly keyspace: string;
}

/** `keep`, `drop` (as if the key had been deleted), or a replacement value. */
export type CompactionFilterDecision = 'keep' | 'drop' | Uint8Array;

/**
 * Decides the fate of one entry, synchronously. Called for the newest version of each key in a compaction, unless that
 * version is visible to a snapshot that was open when the compaction started.
 */
export type CompactionFilter = (entry: CompactionFilterEntry) => CompactionFilterDecision;

/** The function that the module exports. Called once per compaction. */
export type CompactionFilterFactory = (context: {
  readonly data: unknown;
  /** The level that the compaction writes. */
  readonly outputLevel: number;
}) => CompactionFilter;

/**
 * Validates the options and converts them to plain data.
 * @throws LsmError `LSM_INVALID_OPTIONS`
 */
export const filterSpec = ({ module, exportName, data }: CompactionFilterOptions): CompactionFilterSpec => {
  const url = typeof module === 'string' ? module : module?.href;
  if (typeof url !== 'string' || url === '')
    throw new LsmError('LSM_INVALID_OPTIONS', 'compactionFilter.module must be a module URL.');
  try {
    structuredClone(data);
  } catch (cause) {
    throw new LsmError('LSM_INVALID_OPTIONS', 'compactionFilter.data must be cloneable.', { cause });
  }
  return { module: url, exportName: exportName ?? 'default', data };
};

/**
 * Loads a filter.
 * @throws LsmError `LSM_INTERNAL`, wrapping the module's error
 */
export const loadFilter = async (spec: CompactionFilterSpec, outputLevel: number): Promise<CompactionFilter> => {
  const { module, exportName, data } = spec;
  try {
    const exports = (await import(module)) as Readonly<Record<string, unknown>>;
    const factory = exports[exportName];
    if (typeof factory !== 'function') throw new TypeError(`${module} does not export a function named ${exportName}`);
    const filter: unknown = (factory as CompactionFilterFactory)({ data, outputLevel });
    if (typeof filter !== 'function') throw new TypeError(`${exportName} of ${module} did not return a function`);
    return guarded(filter as CompactionFilter);
  } catch (thrown) {
    throw callbackError('compactionFilter', thrown);
  }
};

const guarded =
  (filter: CompactionFilter): CompactionFilter =>
  (entry) => {
    let decision: CompactionFilterDecision;
    try {
      decision = filter(entry);
    } catch (thrown) {
      throw callbackError('compactionFilter', thrown);
    }
    if (decision === 'keep' || decision === 'drop' || isBytes(decision)) return decision;
    throw callbackError(
      'compactionFilter',
      new TypeError(`the filter returned ${String(decision)} instead of keep, drop or a Uint8Array`),
    );
  };
