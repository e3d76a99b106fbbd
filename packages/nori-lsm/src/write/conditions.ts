// Conditional writes (`ifAbsent`, `ifVersion`). Conditions are evaluated in call order, against all earlier writes.
import { copyOf } from '../base/bytes.js';
import { assertObject, invalid, LsmError } from '../base/errors.js';
import type { KeyCodec } from '../base/key-codec.js';
import { KIND_PUT } from '../base/limits.js';
import { describeValue } from '../base/quote.js';
import type { WriteConditions } from '../base/write-types.js';
import type { LogRecord } from './log-record.js';

/**
 * Requires a key to have a version: the sequence number of the write that created its entry, or 0 for an absent key.
 */
export interface Condition {
  /** The stored key. */
  readonly key: Uint8Array;
  readonly version: number;
  /** Decodes the key for error messages. */
  readonly keys: KeyCodec;
  /** Set by `Reader.prefetchVersion`. */
  prefetched?: PrefetchedVersion;
}

/** What a key had before its condition was due, with the state by which the reader tells whether that still holds. */
export interface PrefetchedVersion {
  readonly version: number;
  readonly expiresAtMs: number;
  readonly tables: object;
  readonly sealed: object;
}

/** The reads that evaluating a condition needs. */
export interface ConditionSource {
  /** The current version of `key`; 0 if it is absent. */
  versionOf(key: Uint8Array, prefetched?: PrefetchedVersion): number;
  /** Whether an entry of `key` with this expiry (0: never) has expired. */
  isExpired(key: Uint8Array, expiresAtMs: number): boolean;
}

const latin1 = new TextDecoder('latin1');

/**
 * Parses the condition of a write to the stored `key`; undefined if it has none.
 * @throws LsmError `LSM_INVALID_ARGUMENT`
 */
export const conditionOf = (key: Uint8Array, conditions: WriteConditions, keys: KeyCodec): Condition | undefined => {
  assertObject(conditions, 'options');
  const { ifAbsent, ifVersion } = conditions;
  // Either may be undefined if the other restricts the write.
  const isRestricted = ifAbsent === undefined && ifVersion !== undefined;
  if (typeof ifAbsent !== 'boolean' && 'ifAbsent' in conditions && !isRestricted)
    throw invalid(`ifAbsent must be a boolean, not ${describeValue(ifAbsent)}`);
  if (ifVersion === undefined && 'ifVersion' in conditions && !ifAbsent) {
    // Usually the result of `getEntry(key)?.version` for an absent key. The caller does not want an unconditional
    // write.
    throw invalid('ifVersion is undefined. Pass 0 to require that the key is absent');
  }
  if (ifVersion === undefined) return ifAbsent ? { key, version: 0, keys } : undefined;
  if (ifAbsent) throw invalid('ifAbsent and ifVersion cannot be combined');
  if (!Number.isSafeInteger(ifVersion) || ifVersion < 0) {
    throw invalid(`ifVersion must be 0 or a version from getEntry or a cursor, not ${describeValue(ifVersion)}`);
  }
  return { key, version: ifVersion, keys };
};

/** Evaluates the calls of one write group in order. Each call sees the pending writes of the earlier ones. */
export class ConditionEvaluator {
  readonly #state: ConditionSource;
  /** Writes of the calls that have passed so far. */
  readonly #pending = new Map<string, { readonly version: number; readonly expiresAtMs: number }>();
  /** Whether the last condition was evaluated against a pending write. */
  foundPending = false;

  constructor(state: ConditionSource) {
    this.#state = state;
  }

  /** @throws LsmError `LSM_CONDITION_FAILED` for the first condition that does not hold, or a read error */
  check(conditions: readonly Condition[]): void {
    for (const { key, version, keys, prefetched } of conditions) {
      const found = this.#versionOf(key, prefetched);
      if (found !== version) throw conditionFailed(keys.toKey(copyOf(key), key.length), version, found);
    }
  }

  /**
   * Records the writes of a call that passed, numbered from `firstSeq`. Range deletes are not tracked, so no call may
   * be evaluated after one.
   */
  count(record: LogRecord, firstSeq: number): void {
    let seq = firstSeq;
    record.visit((key, kind, expiresAtMs) => {
      this.#pending.set(latin1.decode(key), { version: kind === KIND_PUT ? seq : 0, expiresAtMs });
      seq++;
    });
  }

  #versionOf(key: Uint8Array, prefetched: PrefetchedVersion | undefined): number {
    const pending = this.#pending.size === 0 ? undefined : this.#pending.get(latin1.decode(key));
    this.foundPending = pending !== undefined;
    if (pending === undefined) return this.#state.versionOf(key, prefetched);
    return this.#state.isExpired(key, pending.expiresAtMs) ? 0 : pending.version;
  }
}

const conditionFailed = (key: Uint8Array, version: number, found: number): LsmError => {
  const what = found === 0 ? 'is absent' : `has version ${found}`;
  const wanted = version === 0 ? 'absent' : `version ${version}`;
  const message = `Nothing was written: the key ${what}, expected ${wanted}. Read it again before you retry.`;
  return new LsmError('LSM_CONDITION_FAILED', message, { key });
};
