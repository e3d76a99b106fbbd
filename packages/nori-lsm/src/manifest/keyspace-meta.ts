// Keyspaces as the manifest records them (docs/formats/manifest.md, "Keys").

import { type Compression, codecFor } from 'nori-io';
import { wholeMs } from 'nori-observe/option-names';
import { LONE_SURROGATE } from '../base/bytes.js';
import { LsmError } from '../base/errors.js';
import { KEYSPACE_ID_MAX } from '../base/key-codec.js';
import type { KeyspaceSettings } from '../base/options.js';
import { describeValue } from '../base/quote.js';
import type { TableSettings } from '../base/task.js';

const NAME_BYTES_MAX = 255;

/** One keyspace. */
export interface KeyspaceMeta {
  /** Starts at 1 and is never reused. */
  readonly id: number;
  readonly name: string;
  readonly settings: KeyspaceSettings;
}

/** @throws LsmError `LSM_INVALID_ARGUMENT` */
export const checkKeyspaceName = (name: string): string => {
  const isText = typeof name === 'string' && !LONE_SURROGATE.test(name);
  const bytes = isText ? new TextEncoder().encode(name).length : 0;
  if (bytes >= 1 && bytes <= NAME_BYTES_MAX) return name;
  throw new LsmError(
    'LSM_INVALID_ARGUMENT',
    `A keyspace name must be a string of 1 to ${NAME_BYTES_MAX} bytes of UTF-8, not ${JSON.stringify(name)}.`,
  );
};

/** @throws LsmError `LSM_INVALID_OPTIONS` naming the setting and its allowed values */
export const checkKeyspaceSettings = (settings: KeyspaceSettings): KeyspaceSettings => {
  const { compression, blockBytes, bloomBitsPerKey } = settings;
  const ttlMs = wholeMs(settings.ttlMs);
  if (compression !== undefined) checkCompression(compression);
  checkInteger('blockBytes', blockBytes, 64, 16 * 1024 * 1024);
  checkInteger('bloomBitsPerKey', bloomBitsPerKey, 0, 64);
  checkInteger('ttlMs', ttlMs, 1, Number.MAX_SAFE_INTEGER);
  return {
    ...(compression === undefined ? {} : { compression }),
    ...(blockBytes === undefined ? {} : { blockBytes }),
    ...(bloomBitsPerKey === undefined ? {} : { bloomBitsPerKey }),
    ...(ttlMs === undefined ? {} : { ttlMs }),
  };
};

/** The table settings of those keyspaces that differ from `base`. */
export const keyspaceTables = (
  keyspaces: Iterable<KeyspaceMeta>,
  base: TableSettings,
): (readonly [id: number, tables: TableSettings])[] =>
  Array.from(keyspaces).flatMap(({ id, settings }) => {
    const blockBytes = settings.blockBytes ?? base.blockBytes;
    const bloomBitsPerKey = settings.bloomBitsPerKey ?? base.bloomBitsPerKey;
    const compression = settings.compression ?? base.compression ?? 'none';
    const isBase =
      blockBytes === base.blockBytes &&
      bloomBitsPerKey === base.bloomBitsPerKey &&
      compression === (base.compression ?? 'none');
    return isBase ? [] : [[id, { blockBytes, bloomBitsPerKey, compression }] as const];
  });

/**
 * The next keyspace ID.
 * @throws LsmError `LSM_INVALID_ARGUMENT` if the IDs are exhausted
 */
export const nextKeyspaceId = (last: number): number => {
  if (last < KEYSPACE_ID_MAX) return last + 1;
  const message =
    `All ${KEYSPACE_ID_MAX} keyspace IDs have been used, and IDs are not ` +
    'reused. Copy the data into a new database.';
  throw new LsmError('LSM_INVALID_ARGUMENT', message);
};

const checkCompression = (compression: Compression): void => {
  try {
    codecFor(compression);
  } catch (cause) {
    const message = `compression ${compression} cannot be used: ${(cause as Error).message}`;
    throw new LsmError('LSM_INVALID_OPTIONS', message, { cause });
  }
};

const checkInteger = (name: string, value: number | undefined, min: number, max: number): void => {
  if (value === undefined || (Number.isInteger(value) && value >= min && value <= max)) return;
  throw new LsmError(
    'LSM_INVALID_OPTIONS',
    `${name} must be an integer from ${min} to ${max}, not ${describeValue(value)}.`,
  );
};
