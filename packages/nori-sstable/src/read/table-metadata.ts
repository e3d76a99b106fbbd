// Loads and verifies the metadata that an open table pins: footer, properties, filter and top-level index.
import { codecFor, type File, readU32LE } from 'nori-io';
import { damagedPart, SSTableError, type SSTableErrorCode } from '../errors.js';
import { checkBlock, unsupportedCompression } from '../format/block-contents.js';
import { BloomFilter } from '../format/bloom-filter.js';
import {
  COMPRESSION_NONE,
  DATA_BLOCK_BYTES_MAX,
  FOOTER_BYTES,
  INDEX_PARTITION_BYTES_MAX,
  INDEX_PARTITION_BYTES_MIN,
  STORED_BLOCK_BYTES_MIN,
} from '../format/constants.js';
import { type BlockHandle, decodeFooter, decodeSuspectFooter, type Footer, notATable } from '../format/footer.js';
import { IndexBlock, type IndexBounds } from '../format/index-block.js';
import { decodeProperties } from '../format/properties-block.js';
import type { TableProperties } from '../types.js';

const TAIL_BYTES_MAX = 2 ** 32;
const FIRST_READ_BYTES_MIN = 16 * 1024;
const FIRST_READ_BYTES_MAX = 512 * 1024;
/** The metadata of a typical table is less than 1/32 of the file. */
const FIRST_READ_SHIFT = 5;
const PROPERTIES_READ_BYTES = 4096;

/** A range of the file that {@link loadMetadata} needs. */
export interface ReadRequest {
  readonly offset: number;
  readonly length: number;
}

/** The CRCs in the trailers of a table's metadata blocks. `filter` is 0 if there is none. */
export interface MetadataChecksums {
  readonly index: number;
  readonly properties: number;
  readonly filter: number;
}

/** Collects them from `bytes`, which holds the file from offset `start`. */
export function checksumsOf(footer: Omit<Footer, 'tailStart'>, bytes: Uint8Array, start: number): MetadataChecksums {
  const of = (block?: BlockHandle): number => (block ? readU32LE(bytes, block.offset - start + block.size + 1) : 0);
  return { index: of(footer.index), properties: of(footer.properties), filter: of(footer.filter) };
}

/** The pinned metadata of an open table. */
export interface TableMetadata {
  readonly footer: Footer;
  readonly properties: TableProperties;
  /** The whole index, or the top level of a two-level index. */
  readonly index: IndexBlock;
  readonly filter: BloomFilter | undefined;
  /** Why the table's filter is not used, if it is corrupt. */
  readonly filterProblem?: SSTableError | undefined;
  /** Undefined if the metadata comes from a layout. */
  readonly checksums?: MetadataChecksums;
  /** Total memory use. */
  readonly memoryBytes: number;
}

/** What locates the blocks of a table. It is opaque, plain data that can be posted to another thread. */
export interface TableLayout {
  readonly footer: Footer;
  readonly properties: TableProperties;
  readonly index: Uint8Array;
}

/** Metadata without a filter, from the layout of a reader that has verified it. */
export function metadataOf({ footer, properties, index: contents }: TableLayout): TableMetadata {
  const index = IndexBlock.decode(contents, boundsOf(footer, properties));
  if (!index) throw new SSTableError('SSTABLE_INVALID_OPTION', 'layout must be the layout of an open reader');
  return { footer, properties, index, filter: undefined, memoryBytes: index.memoryBytes + footer.properties.size };
}

/**
 * Loads the metadata. It yields the file ranges it needs and receives their bytes, so synchronous and asynchronous
 * callers share it. The first read guesses the metadata size, and is enough unless keys are large.
 * @param isTolerant see `SSTableReaderOptions.tolerateDamage`
 */
export function* loadMetadata(
  path: string,
  fileBytes: number,
  isTolerant = false,
): Generator<ReadRequest, TableMetadata, Uint8Array> {
  if (fileBytes < FOOTER_BYTES) throw notATable(path);
  const guess = Math.min(Math.max(fileBytes >>> FIRST_READ_SHIFT, FIRST_READ_BYTES_MIN), FIRST_READ_BYTES_MAX);
  let start = Math.max(0, fileBytes - guess);
  let tail = yield { offset: start, length: fileBytes - start };
  if (tail.length < fileBytes - start) throw notATable(path);
  const decode = isTolerant ? decodeSuspectFooter : decodeFooter;
  const footer = decode(tail.subarray(tail.length - FOOTER_BYTES), path, fileBytes);
  if (footer.tailStart < start) {
    start = footer.tailStart;
    const length = fileBytes - FOOTER_BYTES - start;
    if (length > TAIL_BYTES_MAX) throw corrupt('SSTABLE_CORRUPT_INDEX', 'index', 'it is too large', path, footer.index);
    tail = yield { offset: start, length };
  }
  const metadata = decodeTail({ path, bytes: tail, start }, fileBytes, footer);
  if (metadata.filterProblem !== undefined && !isTolerant) throw metadata.filterProblem;
  return metadata;
}

/** The bytes of the file from offset `start` to its end. */
interface Tail {
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly start: number;
}

function plainContents({ path, bytes, start }: Tail, handle: BlockHandle): Uint8Array {
  const at = handle.offset - start;
  const type = bytes[at + handle.size]!;
  if (type !== COMPRESSION_NONE) throw unsupportedCompression(type, path, handle.offset);
  return bytes.subarray(at, at + handle.size);
}

function contentsOf(tail: Tail, handle: BlockHandle, code: SSTableErrorCode, what: string): Uint8Array {
  const problem = checkBlock(tail.bytes, handle.offset - tail.start, handle.size);
  if (problem) throw corrupt(code, what, problem, tail.path, handle);
  return plainContents(tail, handle);
}

function corruptProperties(path: string, footer: Footer, problem: string): SSTableError {
  return corrupt('SSTABLE_CORRUPT_PROPERTIES', 'properties block', problem, path, footer.properties);
}

function propertiesOf(tail: Tail, fileBytes: number, footer: Footer): TableProperties {
  const { path } = tail;
  const contents = contentsOf(tail, footer.properties, 'SSTABLE_CORRUPT_PROPERTIES', 'properties block');
  const properties = decodeProperties(contents, fileBytes);
  if (typeof properties === 'string') throw corruptProperties(path, footer, properties);
  if (typeof properties === 'number') throw unsupportedCompression(properties, path, footer.properties.offset);
  requireCodec(properties, path, footer.properties.offset);
  return properties;
}

/**
 * Reads only the footer and the properties. Undefined if loading all metadata costs little more, or if the properties
 * are too large for one small read.
 */
export async function readProperties(
  file: File,
  path: string,
  fileBytes: number,
): Promise<TableProperties | undefined> {
  if (fileBytes >>> FIRST_READ_SHIFT <= FIRST_READ_BYTES_MIN) return undefined;
  const bytes = new Uint8Array(PROPERTIES_READ_BYTES);
  const start = fileBytes - bytes.length;
  if ((await file.read(bytes, start)) < bytes.length) throw notATable(path);
  const footer = decodeFooter(bytes.subarray(bytes.length - FOOTER_BYTES), path, fileBytes);
  return footer.properties.offset < start ? undefined : propertiesOf({ path, bytes, start }, fileBytes, footer);
}

// `tail` starts at or before footer.tailStart.
function decodeTail(tail: Tail, fileBytes: number, footer: Footer): TableMetadata {
  const { path, bytes, start } = tail;
  const properties = propertiesOf(tail, fileBytes, footer);
  // Copy the blocks, so that the whole tail buffer is not retained.
  const indexBytes = contentsOf(tail, footer.index, 'SSTABLE_CORRUPT_INDEX', 'index').slice();
  const index = IndexBlock.decode(indexBytes, boundsOf(footer, properties));
  if (!index) throw corrupt('SSTABLE_CORRUPT_INDEX', 'index', 'an entry is invalid', path, footer.index);
  const isConsistent = footer.hasTwoLevelIndex
    ? properties.dataBlocks >= index.count
    : properties.dataBlocks === index.count && properties.dataBytes === footer.tailStart;
  if (!isConsistent) throw corruptProperties(path, footer, 'it does not match the index');
  let filter: BloomFilter | undefined;
  let filterProblem: SSTableError | undefined;
  if (footer.filter) {
    const problem = checkBlock(bytes, footer.filter.offset - start, footer.filter.size);
    const decoded = problem ? 'corrupt' : BloomFilter.decode(plainContents(tail, footer.filter).slice());
    if (decoded === 'corrupt') {
      filterProblem = corrupt(
        'SSTABLE_CORRUPT_FILTER',
        'filter',
        problem ?? 'its size is invalid',
        path,
        footer.filter,
      );
    } else if (decoded !== 'unknown') filter = decoded;
  }
  const memoryBytes = index.memoryBytes + (filter ? footer.filter!.size : 0) + footer.properties.size;
  return {
    footer,
    properties,
    index,
    filter,
    filterProblem,
    checksums: checksumsOf(footer, bytes, start),
    memoryBytes,
  };
}

function boundsOf(footer: Footer, properties: TableProperties): IndexBounds {
  const isPart = false;
  if (footer.hasTwoLevelIndex) {
    const sizes = { sizeMin: INDEX_PARTITION_BYTES_MIN, sizeMax: INDEX_PARTITION_BYTES_MAX };
    return { start: properties.dataBytes, end: footer.tailStart, isPart, ...sizes };
  }
  return { start: 0, end: footer.tailStart, isPart, sizeMin: STORED_BLOCK_BYTES_MIN, sizeMax: DATA_BLOCK_BYTES_MAX };
}

// Fails at open, not at the first lookup, if this runtime lacks the table's codec.
function requireCodec({ compression }: TableProperties, path: string, offset: number): void {
  try {
    codecFor(compression);
  } catch (error) {
    throw unsupportedCompression(compression, path, offset, error);
  }
}

/** The error for a corrupt part of a table. */
export function corrupt(
  code: SSTableErrorCode,
  what: string,
  problem: string,
  file: string,
  handle: { readonly offset: number },
): SSTableError {
  return damagedPart(code, `The ${what}`, problem, file, handle.offset);
}
