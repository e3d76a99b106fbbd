import { type Codec, type Compression, codecFor, type FileSystem } from 'nori-io';
import { checkOptions } from '../check-options.js';
import { checkBytes, SSTableError } from '../errors.js';
import { BLOCK_BYTES_MAX, COMPRESSION_NAMES, RESTART_INTERVAL_MAX } from '../format/constants.js';
import { isUserPropertyName } from '../format/properties-block.js';
import { fileSystemOf, type TableLocation } from '../location.js';

/** The options that `writeTable` shares. */
export const TABLE_NAMES = (
  'path fs encryptionKeys blockBytes restartInterval bloomBitsPerKey compression indexPartitionBytes level ' +
  'properties'
).split(' ');

const BLOCK_BYTES_DEFAULT = 4096;
const BLOCK_BYTES_MIN = 64;
const RESTART_INTERVAL_DEFAULT = 16;
const BLOOM_BITS_DEFAULT = 10;
const BLOOM_BITS_MAX = 64;
const LEVEL_MAX = 255;
const INDEX_PARTITION_BYTES_DEFAULT = 8192;
const INDEX_PARTITION_OPTION_MIN = 64;
const INDEX_PARTITION_OPTION_MAX = 1024 * 1024;

/** Options of `SSTableWriter.create`. */
export interface SSTableWriterOptions extends TableLocation {
  /**
   * Target size of a data block, 64 B to 16 MiB. Default 4,096. A block is larger only when it holds a single entry.
   */
  readonly blockBytes?: number;
  /** Entries between prefix compression restart points, 1 to 1,024. Default 16. */
  readonly restartInterval?: number;
  /** Bloom filter bits per key, an integer from 0 (no filter) to 64. Default 10, for about 1% false positives. */
  readonly bloomBitsPerKey?: number;
  /**
   * Compression of each data block: `none` (default), `lz4`, `deflate` or `zstd`. A block that shrinks by less than an
   * eighth is stored uncompressed. In a long run of such blocks, only a sample is tried.
   */
  readonly compression?: Compression;
  /**
   * Target size of an index partition, 64 B to 1 MiB. Default 8,192. An index larger than 32 times this gets two
   * levels, and only its top level is pinned in memory. With the defaults and short keys, that applies to tables from
   * about 50 MiB.
   */
  readonly indexPartitionBytes?: number;
  /** The LSM level to record in the properties, 0 to 255. Default 0. */
  readonly level?: number;
  /** User properties. A name is 1 to 255 bytes of UTF-8 and must not begin with `nori.`. */
  readonly properties?: Iterable<readonly [name: string, value: Uint8Array]>;
  /**
   * Also writes a scan index at `path`, if key and value average at least `entryBytesMin` (default 0). A failure to
   * write it does not fail the table; see `SSTableWriter.keyFileBytes`.
   */
  readonly keyFile?: { readonly path: string; readonly entryBytesMin?: number } | undefined;
}

/** Validated {@link SSTableWriterOptions} with defaults applied. */
export interface WriterSettings {
  readonly fs: FileSystem;
  readonly blockBytes: number;
  readonly restartInterval: number;
  readonly bloomBitsPerKey: number;
  readonly codec: Codec;
  readonly indexPartitionBytes: number;
  readonly level: number;
  readonly extra: ReadonlyMap<string, Uint8Array>;
}

/**
 * @throws SSTableError `SSTABLE_INVALID_OPTION` naming the option and what is allowed;
 * `SSTABLE_UNSUPPORTED_COMPRESSION`
 */
export function resolveWriterOptions(options: SSTableWriterOptions): WriterSettings {
  checkOptions('SSTableWriter', options, [...TABLE_NAMES, 'keyFile']);
  const fs = fileSystemOf(options);
  if (options.keyFile !== undefined) {
    checkOptions('keyFile', options.keyFile, ['path', 'entryBytesMin']);
    const { path, entryBytesMin = 0 } = options.keyFile ?? {};
    if (typeof path !== 'string' || path === '' || path === options.path || !(entryBytesMin >= 0)) {
      const message = "keyFile needs a path other than the table's, and its entryBytesMin must be 0 or more";
      throw new SSTableError('SSTABLE_INVALID_OPTION', message);
    }
  }
  const extra = new Map<string, Uint8Array>();
  for (const [name, value] of options.properties ?? []) {
    checkBytes('value', value);
    if (!isUserPropertyName(name)) {
      const message = `Invalid property name ${JSON.stringify(name)}: use 1 to 255 UTF-8 bytes, not "nori.*"`;
      throw new SSTableError('SSTABLE_INVALID_OPTION', message);
    }
    extra.set(name, new Uint8Array(value.subarray()));
  }
  return {
    fs,
    blockBytes: integer('blockBytes', options.blockBytes ?? BLOCK_BYTES_DEFAULT, BLOCK_BYTES_MIN, BLOCK_BYTES_MAX),
    restartInterval: integer(
      'restartInterval',
      options.restartInterval ?? RESTART_INTERVAL_DEFAULT,
      1,
      RESTART_INTERVAL_MAX,
    ),
    bloomBitsPerKey: integer('bloomBitsPerKey', options.bloomBitsPerKey ?? BLOOM_BITS_DEFAULT, 0, BLOOM_BITS_MAX),
    codec: codecOf(options.compression ?? 'none'),
    indexPartitionBytes: integer(
      'indexPartitionBytes',
      options.indexPartitionBytes ?? INDEX_PARTITION_BYTES_DEFAULT,
      INDEX_PARTITION_OPTION_MIN,
      INDEX_PARTITION_OPTION_MAX,
    ),
    level: integer('level', options.level ?? 0, 0, LEVEL_MAX),
    extra,
  };
}

function codecOf(compression: Compression): Codec {
  if (!COMPRESSION_NAMES.includes(compression)) {
    const message = `compression must be one of ${COMPRESSION_NAMES.join(', ')}, not ${String(compression)}`;
    throw new SSTableError('SSTABLE_INVALID_OPTION', message);
  }
  try {
    return codecFor(compression);
  } catch (cause) {
    const message = `Cannot compress with ${compression}: ${(cause as Error).message}. Choose another compression`;
    throw new SSTableError('SSTABLE_UNSUPPORTED_COMPRESSION', message, { cause });
  }
}

function integer(name: string, value: number, min: number, max: number): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new SSTableError(
    'SSTABLE_INVALID_OPTION',
    `${name} must be an integer from ${min} to ${max}, not ${String(value)}`,
  );
}
