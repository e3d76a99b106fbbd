import types from 'node:util/types';
import { crc32c, type File, type FileSystem, varintSize, writeU32LE, writeVarint } from 'nori-io';
import { checkOptions } from '../check-options.js';
import { copyBytes, copyView } from '../copy.js';
import { checkBytes, SSTableError } from '../errors.js';
import { BloomFilterBuilder } from '../format/bloom-filter.js';
import {
  BLOCK_TRAILER_BYTES,
  COMPRESSION_NONE,
  FOOTER_BYTES,
  KEY_BYTES_MAX,
  KIND_HAS_EXPIRY,
  KIND_PUT,
  KIND_TOMBSTONE,
  VALUE_BYTES_MAX,
} from '../format/constants.js';
import { type BlockHandle, encodeFooter } from '../format/footer.js';
import { IndexBuilder } from '../format/index-block.js';
import { hashKey, KeyHash } from '../format/key-hash.js';
import { encodeProperties } from '../format/properties-block.js';
import { KeyCollector } from '../keys/key-collector.js';
import { checksumsOf } from '../read/table-metadata.js';
import { type BytesOrText, toBytes } from '../text.js';
import type { EntryKind, TableProperties } from '../types.js';
import { BlockCompressor } from './block-compressor.js';
import { TableOutput } from './table-output.js';
import { resolveWriterOptions, type SSTableWriterOptions, type WriterSettings } from './writer-options.js';

const ENTRY_HEADER_BYTES_MAX = 29;
const RESTARTS_INITIAL = 64;

/**
 * Builds one table in a single sequential pass.
 *
 * 1. {@link add} prefix-compresses an entry into the current data block, and records its key hash for the filter.
 * 2. When the next entry would exceed `blockBytes`, the block gets its restart array, compression and checksum, and a
 *    separator goes into the index. Full output chunks are written to the file.
 * 3. {@link finish} writes the index partitions, filter, index, properties and footer, then syncs the file. The caller
 *    syncs the directory. Alternatively, {@link abandon} deletes the file.
 *
 * Invariants:
 * - Entries are strictly ordered by key ascending, then sequence number descending. An entry is validated before any of
 *   it is encoded, so a rejected entry leaves the writer usable.
 * - A block's separator is at or after its last entry and before the next block's first entry.
 *
 * `add` is synchronous and does not allocate per entry. A writer from {@link create} writes in the background: await
 * {@link drain} when {@link needsDrain} is true. A writer must have only one caller at a time.
 */
export class SSTableWriter {
  readonly #fs: FileSystem;
  readonly #path: string;
  readonly #settings: WriterSettings;
  readonly #file: File;
  readonly #output: TableOutput;
  readonly #isSync: boolean;
  readonly #compressor: BlockCompressor;
  readonly #index: IndexBuilder;
  readonly #filter: BloomFilterBuilder | undefined;
  readonly #scanIndex: KeyCollector | undefined;
  readonly #hash = new KeyHash();
  #isFileClosed = false;
  #state: 'open' | 'finishing' | 'finished' | 'abandoned' = 'open';

  // The current data block. If #blockEntries > 0, it starts at #blockStart in the output buffer.
  #blockStart = 0;
  #blockEntries = 0;
  #restarts = new Uint32Array(RESTARTS_INITIAL);
  #restartCount = 0;

  #lastKey = new Uint8Array(256);
  #lastKeyLength = 0;
  #lastSeq = 0;

  #entries = 0;
  #keys = 0;
  #tombstones = 0;
  #expiring = 0;
  #keyBytes = 0;
  #valueBytes = 0;
  #smallestKey = new Uint8Array(0);
  #smallestSeq = Number.MAX_SAFE_INTEGER;
  #largestSeq = 0;
  #earliestExpiryMs = Number.MAX_SAFE_INTEGER;
  #latestExpiryMs = 0;

  private constructor(
    options: SSTableWriterOptions,
    settings: WriterSettings,
    file: File,
    { isSync }: { readonly isSync: boolean },
  ) {
    this.#fs = settings.fs;
    this.#path = options.path;
    this.#settings = settings;
    this.#file = file;
    this.#isSync = isSync;
    this.#output = new TableOutput(file, isSync);
    this.#compressor = new BlockCompressor(settings.codec, this.#output);
    this.#index = new IndexBuilder(settings.indexPartitionBytes);
    if (settings.bloomBitsPerKey > 0) this.#filter = new BloomFilterBuilder(settings.bloomBitsPerKey);
    const { keyFile } = options;
    this.#scanIndex = keyFile && new KeyCollector(settings.fs, keyFile.path, keyFile.entryBytesMin ?? 0);
  }

  /**
   * Creates the file, which must not exist (`IO_EXISTS`).
   * @throws SSTableError `SSTABLE_INVALID_OPTION`, `SSTABLE_UNSUPPORTED_COMPRESSION`; IoError
   */
  static async create(options: SSTableWriterOptions): Promise<SSTableWriter> {
    const settings = resolveWriterOptions(options);
    return new SSTableWriter(options, settings, await settings.fs.open(options.path, 'create'), { isSync: false });
  }

  /** Synchronous {@link SSTableWriter.create}, for worker threads. `add` then also writes synchronously. */
  static createSync(options: SSTableWriterOptions): SSTableWriter {
    const settings = resolveWriterOptions(options);
    return new SSTableWriter(options, settings, settings.fs.openSync(options.path, 'create'), { isSync: true });
  }

  /**
   * Appends a key and its value. Keys must be unique and ascend bytewise.
   * @throws SSTableError as {@link SSTableWriter.add}
   */
  put(key: BytesOrText, value: BytesOrText): void;
  put(key: BytesOrText, value: BytesOrText, extra?: unknown): void {
    if (extra !== undefined) checkOptions('put', extra, []);
    this.add(toBytes('key', key), 0, KIND_PUT, 0, toBytes('value', value));
  }

  /**
   * Appends an entry. Entries must be ordered by key ascending (bytewise), then by `seq` descending. `key` and `value`
   * are copied. An `expiresAtMs` of 0 means no expiry. If this throws, the entry was not added.
   * @throws SSTableError `SSTABLE_OUT_OF_ORDER`, `SSTABLE_LIMIT_EXCEEDED`, `SSTABLE_CLOSED`; the IoError of an earlier
   * write
   */
  add(key: Uint8Array, seq: number, kind: EntryKind, expiresAtMs: number, value: Uint8Array): void {
    checkBytes('value', value);
    const at = this.#beginEntry(key, seq, kind, expiresAtMs, value.length);
    copyBytes(this.#output.buffer, at, value, 0, value.length);
    this.#endEntry(key.length, seq, kind, at, value.length);
  }

  /**
   * Like {@link SSTableWriter.add}, but takes the value as a range of `memory`, which avoids allocating a view.
   * @throws SSTableError also `SSTABLE_INVALID_OPTION` if the range is outside `memory`
   */
  addFrom(
    key: Uint8Array,
    seq: number,
    kind: EntryKind,
    expiresAtMs: number,
    memory: DataView,
    valueStart: number,
    valueLength: number,
  ): void {
    checkMemory(memory, valueStart, valueLength);
    const at = this.#beginEntry(key, seq, kind, expiresAtMs, valueLength);
    copyView(this.#output.view, at, memory, valueStart, valueLength);
    this.#endEntry(key.length, seq, kind, at, valueLength);
  }

  /** Validates an entry and encodes all but its value. Returns the value's offset in the output buffer. */
  #beginEntry(key: Uint8Array, seq: number, kind: EntryKind, expiresAtMs: number, valueLength: number): number {
    this.#assertOpen();
    checkBytes('key', key);
    const keyLength = key.length;
    this.#checkEntry(keyLength, seq, kind, expiresAtMs, valueLength);

    const lastKey = this.#lastKey;
    const lastKeyLength = this.#lastKeyLength;
    const lengthMin = keyLength < lastKeyLength ? keyLength : lastKeyLength;
    let common = 0;
    while (common < lengthMin && key[common] === lastKey[common]) common++;
    const isSameKey = common === keyLength && common === lastKeyLength && this.#entries > 0;
    if (isSameKey) {
      if (seq >= this.#lastSeq) throw this.#outOfOrder();
    } else if (common === keyLength ? this.#entries > 0 : common < lastKeyLength && key[common]! < lastKey[common]!) {
      throw this.#outOfOrder();
    }

    let isRestart = this.#blockEntries % this.#settings.restartInterval === 0;
    let shared = isRestart ? 0 : common;
    if (this.#blockEntries > 0) {
      const restartBytes = 4 * (this.#restartCount + (isRestart ? 2 : 1));
      const entryBytes = entrySize(shared, keyLength - shared, valueLength, seq, expiresAtMs);
      const blockBytes = this.#output.length - this.#blockStart + entryBytes + restartBytes;
      if (blockBytes > this.#settings.blockBytes) {
        if (isSameKey) this.#finishBlock(lastKey, lastKeyLength, this.#lastSeq);
        else if (common + 1 < lastKeyLength && common + 1 < keyLength) this.#finishBlock(key, common + 1, 0);
        else this.#finishBlock(lastKey, lastKeyLength, 0);
        isRestart = true;
        shared = 0;
      }
    }
    if (this.#blockEntries === 0) this.#blockStart = this.#output.length;
    if (isRestart) this.#addRestart();
    if (this.#scanIndex?.encoder !== undefined) this.#collectKey(key, seq, kind, expiresAtMs, valueLength);

    const output = this.#output;
    output.reserve(ENTRY_HEADER_BYTES_MAX + keyLength + valueLength);
    const buffer = output.buffer;
    let at = writeVarint(buffer, output.length, shared);
    at = writeVarint(buffer, at, keyLength - shared);
    at = writeVarint(buffer, at, valueLength);
    if (expiresAtMs === 0) {
      buffer[at++] = kind;
      at = writeVarint(buffer, at, seq);
    } else {
      buffer[at++] = kind | KIND_HAS_EXPIRY;
      at = writeVarint(buffer, at, seq);
      at = writeVarint(buffer, at, expiresAtMs);
      this.#countExpiry(expiresAtMs);
    }
    copyBytes(buffer, at, key, shared, keyLength);
    if (!isSameKey) this.#beginKey(key, common);
    return at + keyLength - shared;
  }

  #collectKey(key: Uint8Array, seq: number, kind: EntryKind, expiresAtMs: number, valueLength: number): void {
    const encoder = this.#scanIndex!.encoder!;
    const { entry } = encoder;
    entry.seq = seq;
    entry.kind = kind;
    entry.expiresAtMs = expiresAtMs;
    entry.valueLength = valueLength;
    entry.dataBlock = this.#index.count;
    entry.entryOffset = this.#output.length - this.#blockStart;
    encoder.add(key, key.length);
  }

  /** Completes an entry whose value was copied to `at`, and updates the table statistics. */
  #endEntry(keyLength: number, seq: number, kind: EntryKind, at: number, valueLength: number): void {
    this.#output.length = at + valueLength;
    this.#blockEntries++;
    this.#lastSeq = seq;
    if (seq < this.#smallestSeq) this.#smallestSeq = seq;
    if (seq > this.#largestSeq) this.#largestSeq = seq;
    if (kind === KIND_TOMBSTONE) this.#tombstones++;
    this.#keyBytes += keyLength;
    this.#valueBytes += valueLength;
    this.#entries++;
  }

  /** Entries added so far. */
  get entries(): number {
    return this.#entries;
  }

  /** Size of the scan index that `finish` has written; 0 if it wrote none. */
  get keyFileBytes(): number {
    return this.#scanIndex?.writtenBytes ?? 0;
  }

  /** Approximate file size if the table were finished now. */
  get estimatedFileBytes(): number {
    const filterBytes = this.#filter ? this.#filter.sizeBytes + BLOCK_TRAILER_BYTES : 0;
    const indexBytes = this.#index.sizeBytes + BLOCK_TRAILER_BYTES;
    return this.#output.position + filterBytes + indexBytes + FOOTER_BYTES;
  }

  /** What compression has saved so far. */
  get savedBytes(): number {
    return this.#compressor.savedBytes;
  }

  /** True while background writes are backlogged. Await {@link SSTableWriter.drain} before adding more. */
  get needsDrain(): boolean {
    return this.#output.needsDrain;
  }

  /** Waits for the background writes. Rejects with the IoError of a failed write. */
  drain(): Promise<void> {
    return this.#output.drain();
  }

  /**
   * Writes the rest of the table, syncs it and closes the file. The caller must sync the directory to make the name
   * durable. After an error, call {@link SSTableWriter.abandon}.
   */
  async finish(): Promise<TableProperties> {
    this.#assertOpen();
    this.#state = 'finishing';
    const properties = this.#writeTail();
    await this.#output.write();
    await this.#file.datasync();
    this.#isFileClosed = true;
    await this.#file.close();
    this.#state = 'finished';
    if (this.#scanIndex) await this.#scanIndex.write();
    return properties;
  }

  /** Synchronous {@link SSTableWriter.finish}. Requires a writer from `createSync`. */
  finishSync(): TableProperties {
    this.#assertOpen();
    if (!this.#isSync) {
      throw new SSTableError(
        'SSTABLE_INVALID_OPTION',
        'finishSync needs a writer made by createSync. Await finish instead',
      );
    }
    this.#state = 'finishing';
    const properties = this.#writeTail();
    this.#output.writeSync();
    this.#file.datasyncSync();
    this.#isFileClosed = true;
    this.#file.closeSync();
    this.#state = 'finished';
    this.#scanIndex?.writeSync();
    return properties;
  }

  /** Closes and deletes the file. Does nothing if the table is already finished or abandoned. */
  async abandon(): Promise<void> {
    if (this.#state === 'finished' || this.#state === 'abandoned') return;
    this.#state = 'abandoned';
    await this.#output.settled();
    try {
      if (!this.#isFileClosed) await this.#file.close();
    } finally {
      await this.#fs.unlink(this.#path);
    }
  }

  /** Abandons the table unless it was finished. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.abandon();
  }

  #checkEntry(keyLength: number, seq: number, kind: number, expiresAtMs: number, valueLength: number): void {
    if (keyLength > KEY_BYTES_MAX) throw limitExceeded(`A key has ${keyLength} bytes; the limit is ${KEY_BYTES_MAX}`);
    if (valueLength > VALUE_BYTES_MAX) {
      throw limitExceeded(`A value has ${valueLength} bytes; the limit is ${VALUE_BYTES_MAX}`);
    }
    if (!Number.isSafeInteger(seq) || seq < 0)
      throw limitExceeded(`seq must be an integer from 0 to 2^53 - 1, not ${String(seq)}`);
    if (expiresAtMs !== 0 && (!Number.isSafeInteger(expiresAtMs) || expiresAtMs < 0)) {
      throw limitExceeded(`expiresAtMs must be an integer from 0 to 2^53 - 1, not ${String(expiresAtMs)}`);
    }
    if (kind !== KIND_PUT && kind !== KIND_TOMBSTONE) throw limitExceeded(`kind must be 1 or 2, not ${String(kind)}`);
  }

  #beginKey(key: Uint8Array, common: number): void {
    // Not `slice`, which does not copy a Buffer.
    if (this.#keys === 0) this.#smallestKey = new Uint8Array(key);
    this.#keys++;
    if (this.#filter) this.#filter.add(hashKey(key, this.#hash));
    if (key.length > this.#lastKey.length) {
      const grown = new Uint8Array(2 * key.length);
      grown.set(this.#lastKey.subarray(0, common));
      this.#lastKey = grown;
    }
    copyBytes(this.#lastKey, common, key, common, key.length);
    this.#lastKeyLength = key.length;
  }

  #countExpiry(expiresAtMs: number): void {
    this.#expiring++;
    if (expiresAtMs < this.#earliestExpiryMs) this.#earliestExpiryMs = expiresAtMs;
    if (expiresAtMs > this.#latestExpiryMs) this.#latestExpiryMs = expiresAtMs;
  }

  #addRestart(): void {
    if (this.#restartCount === this.#restarts.length) {
      const grown = new Uint32Array(2 * this.#restartCount);
      grown.set(this.#restarts);
      this.#restarts = grown;
    }
    this.#restarts[this.#restartCount++] = this.#output.length - this.#blockStart;
  }

  // Ends the data block; the separator is separatorKey[0..separatorLength), separatorSeq.
  #finishBlock(separatorKey: Uint8Array, separatorLength: number, separatorSeq: number): void {
    const output = this.#output;
    output.reserve(4 * (this.#restartCount + 1) + BLOCK_TRAILER_BYTES);
    for (let i = 0; i < this.#restartCount; i++) {
      writeU32LE(output.buffer, output.length, this.#restarts[i]!);
      output.length += 4;
    }
    writeU32LE(output.buffer, output.length, this.#restartCount);
    output.length += 4;
    const handle = this.#writeTrailer(this.#blockStart, this.#compressor.compress(this.#blockStart));
    this.#index.add(separatorKey, separatorLength, separatorSeq, handle.offset, handle.size);
    this.#scanIndex?.endDataBlock(output.buffer, output.length, this.#entries, this.#keyBytes, this.#valueBytes);
    this.#blockEntries = 0;
    this.#restartCount = 0;
    output.flushIfFull();
  }

  // Ends the block that begins at `start` in the output's buffer.
  #writeTrailer(start: number, compression = COMPRESSION_NONE): BlockHandle {
    const output = this.#output;
    const end = output.length;
    output.reserve(BLOCK_TRAILER_BYTES);
    output.buffer[end] = compression;
    writeU32LE(output.buffer, end + 1, crc32c(output.buffer, start, end + 1));
    output.length = end + BLOCK_TRAILER_BYTES;
    return { offset: output.fileOffset + start, size: end - start };
  }

  #writeBlock(contents: Uint8Array): BlockHandle {
    const output = this.#output;
    const start = output.length;
    output.reserve(contents.length + BLOCK_TRAILER_BYTES);
    output.buffer.set(contents, start);
    output.length += contents.length;
    return this.#writeTrailer(start);
  }

  #writeTail(): TableProperties {
    if (this.#blockEntries > 0) this.#finishBlock(this.#lastKey, this.#lastKeyLength, 0);
    const dataBytes = this.#output.position;
    const hasTwoLevelIndex = this.#index.isLarge;
    const upperLevel = hasTwoLevelIndex
      ? this.#index.buildTwoLevels((contents) => this.#writeBlock(contents))
      : this.#index.build();
    const filter = this.#filter && this.#writeBlock(this.#filter.build());
    const index = this.#writeBlock(upperLevel);
    const properties = {
      entries: this.#entries,
      keys: this.#keys,
      tombstones: this.#tombstones,
      expiring: this.#expiring,
      smallestKey: this.#smallestKey,
      largestKey: this.#lastKey.slice(0, this.#lastKeyLength),
      smallestSeq: this.#entries > 0 ? this.#smallestSeq : 0,
      largestSeq: this.#largestSeq,
      earliestExpiryMs: this.#expiring > 0 ? this.#earliestExpiryMs : 0,
      latestExpiryMs: this.#latestExpiryMs,
      keyBytes: this.#keyBytes,
      valueBytes: this.#valueBytes,
      dataBlocks: this.#index.count,
      dataBytes,
      savedBytes: this.#compressor.savedBytes,
      level: this.#settings.level,
      blockBytes: this.#settings.blockBytes,
      restartInterval: this.#settings.restartInterval,
      bloomBitsPerKey: this.#settings.bloomBitsPerKey,
      compression: this.#settings.codec.name,
      extra: this.#scanIndex?.withDigest(this.#settings.extra) ?? this.#settings.extra,
    };
    const propertiesHandle = this.#writeBlock(encodeProperties(properties));
    const handles = { index, properties: propertiesHandle, filter, hasTwoLevelIndex };
    const footer = encodeFooter(handles);
    const output = this.#output;
    output.reserve(footer.length);
    output.buffer.set(footer, output.length);
    output.length += footer.length;
    this.#scanIndex?.endTable(
      output.position,
      checksumsOf(handles, output.buffer, output.fileOffset),
      this.#index.partStarts,
    );
    return { ...properties, fileBytes: output.position };
  }

  #assertOpen(): void {
    if (this.#state === 'open') return;
    throw new SSTableError('SSTABLE_CLOSED', 'The writer was finished or abandoned. Create another', {
      file: this.#path,
    });
  }

  #outOfOrder(): SSTableError {
    const message =
      `Entry ${this.#entries + 1} is out of order. Keys must ascend bytewise, and repeat only with a lower seq. ` +
      'Sort the input, or let writeTable sort it';
    return new SSTableError('SSTABLE_OUT_OF_ORDER', message, { file: this.#path });
  }
}

/** Runs before encoding starts, because a partial entry would corrupt the table. */
function checkMemory(memory: DataView, start: number, length: number): void {
  if (!(memory instanceof DataView || types.isDataView(memory))) {
    throw new SSTableError('SSTABLE_INVALID_OPTION', `The memory of a value must be a DataView, not ${typeof memory}`);
  }
  if (Number.isSafeInteger(start) && Number.isSafeInteger(length) && start >= 0 && length >= 0) {
    if (start + length <= memory.byteLength) return;
  }
  const message = `A value of ${String(length)} bytes at ${String(start)} does not fit in ${memory.byteLength} bytes`;
  throw new SSTableError('SSTABLE_INVALID_OPTION', message);
}

function entrySize(shared: number, unshared: number, valueLength: number, seq: number, expiresAtMs: number): number {
  const lengths = varintSize(shared) + varintSize(unshared) + varintSize(valueLength);
  return lengths + 1 + varintSize(seq) + (expiresAtMs === 0 ? 0 : varintSize(expiresAtMs)) + unshared + valueLength;
}

function limitExceeded(message: string): SSTableError {
  return new SSTableError('SSTABLE_LIMIT_EXCEEDED', message);
}
