// A hand-written codec for `ScanResponse`. Reflection and 64-bit integers would cost more than reading the page.
import { FieldReader, type KeyRangeFields, type VersionFields } from './field-reader.js';
import { varintSize } from './field-writer.js';

/** One entry of a `ScanResponse`. With `keys_only` it has an empty value and version 0.0, which are not sent. */
export interface ScanResponseEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly version: { readonly term: number; readonly index: number };
  /** 0: never. Absent unless the request has `with_expiry`. */
  readonly expiresAtMs?: number;
}

/** A `ScanResponse` whose versions are numbers. */
export interface ScanResponsePage {
  readonly entries: readonly ScanResponseEntry[];
  /** Empty on the last page. */
  readonly nextToken: Uint8Array;
  /** With `count_only`: the number of keys in the page. Absent means 0. */
  readonly count?: number;
  /** The range that the page has examined. Present only in a view. */
  readonly covered?: KeyRangeFields;
  /** With `open_snapshot`: the view for the following pages, if there are any. */
  readonly view?: Uint8Array;
  /** For a page of a listing: the cursors of its neighbours. Each is absent at its end of the listing. */
  readonly cursor?: string | undefined;
  readonly previous?: string | undefined;
  /** The page of a listing was read from its end. */
  readonly backward?: boolean;
}

/** Protobuf tags: field number << 3 | wire type. */
const TAG = {
  entry: 0x0a,
  nextToken: 0x12,
  count: 0x18,
  covered: 0x22,
  view: 0x2a,
  cursor: 0x32,
  previous: 0x3a,
  backward: 0x40,
  start: 0x0a,
  end: 0x12,
  key: 0x0a,
  value: 0x12,
  version: 0x1a,
  expiry: 0x20,
  term: 0x08,
  index: 0x10,
} as const;
const NO_BYTES = /* @__PURE__ */ new Uint8Array(0);
const UTF8 = /* @__PURE__ */ new TextDecoder();
const NO_VERSION: VersionFields = { term: 0, index: 0 };

// Fields with default values are omitted, except for the optional expiry.
const numberSize = (value: number): number => (value === 0 ? 0 : 1 + varintSize(value));
const bytesSize = ({ length }: Uint8Array | string): number => numberSize(length) + length;
const rangeSize = ({ start, end }: KeyRangeFields): number => bytesSize(start) + bytesSize(end);
const versionSize = ({ version }: ScanResponseEntry): number => numberSize(version.term) + numberSize(version.index);
const expirySize = ({ expiresAtMs }: ScanResponseEntry): number =>
  expiresAtMs === undefined ? 0 : 1 + varintSize(expiresAtMs);
const entrySize = (entry: ScanResponseEntry, versionBytes: number): number =>
  bytesSize(entry.key) + bytesSize(entry.value) + numberSize(versionBytes) + versionBytes + expirySize(entry);

const writeField = (target: Uint8Array, offset: number, tag: number, value: number): number => {
  let at = offset;
  target[at++] = tag;
  let rest = value;
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) target[at++] = (rest & 0x7f) | 0x80;
  target[at++] = rest;
  return at;
};

const writeBytes = (target: Uint8Array, offset: number, tag: number, bytes: Uint8Array): number => {
  if (bytes.length === 0) return offset;
  const at = writeField(target, offset, tag, bytes.length);
  target.set(bytes, at);
  return at + bytes.length;
};

/** A cursor is ASCII. */
const writeCursor = (target: Uint8Array, offset: number, tag: number, cursor = ''): number => {
  if (cursor === '') return offset;
  let at = writeField(target, offset, tag, cursor.length);
  for (let i = 0; i < cursor.length; i++) target[at++] = cursor.charCodeAt(i);
  return at;
};

/** The encoded size of a page. */
export const scanResponseSize = ({
  entries,
  nextToken,
  count = 0,
  covered,
  view = NO_BYTES,
  cursor = '',
  previous = '',
  backward = false,
}: ScanResponsePage): number => {
  let size = bytesSize(nextToken) + numberSize(count) + bytesSize(view);
  size += bytesSize(cursor) + bytesSize(previous) + numberSize(Number(backward));
  if (covered !== undefined) size += 1 + varintSize(rangeSize(covered)) + rangeSize(covered);
  for (const entry of entries) {
    const length = entrySize(entry, versionSize(entry));
    size += 1 + varintSize(length) + length;
  }
  return size;
};

/** Encodes a page into {@link scanResponseSize} bytes of `target`. @returns the offset after them */
export const writeScanResponse = (page: ScanResponsePage, target: Uint8Array, offset: number): number => {
  let at = offset;
  for (const entry of page.entries) {
    const { term, index } = entry.version;
    const versionBytes = versionSize(entry);
    at = writeField(target, at, TAG.entry, entrySize(entry, versionBytes));
    at = writeBytes(target, at, TAG.key, entry.key);
    at = writeBytes(target, at, TAG.value, entry.value);
    if (versionBytes !== 0) at = writeField(target, at, TAG.version, versionBytes);
    if (term !== 0) at = writeField(target, at, TAG.term, term);
    if (index !== 0) at = writeField(target, at, TAG.index, index);
    if (entry.expiresAtMs !== undefined) at = writeField(target, at, TAG.expiry, entry.expiresAtMs);
  }
  at = writeBytes(target, at, TAG.nextToken, page.nextToken);
  if (page.count) at = writeField(target, at, TAG.count, page.count);
  if (page.covered !== undefined) {
    at = writeField(target, at, TAG.covered, rangeSize(page.covered));
    at = writeBytes(target, at, TAG.start, page.covered.start);
    at = writeBytes(target, at, TAG.end, page.covered.end);
  }
  at = writeBytes(target, at, TAG.view, page.view ?? NO_BYTES);
  at = writeCursor(target, at, TAG.cursor, page.cursor);
  at = writeCursor(target, at, TAG.previous, page.previous);
  return page.backward ? writeField(target, at, TAG.backward, 1) : at;
};

/**
 * Encodes a page to the same bytes as protobuf-es. Terms and indexes must be below 2^53.
 * @param allocate returns a buffer of exactly that size, which need not be zeroed
 */
export const encodeScanResponse = (
  page: ScanResponsePage,
  allocate: (size: number) => Uint8Array = (size) => new Uint8Array(size),
): Uint8Array => {
  const target = allocate(scanResponseSize(page));
  writeScanResponse(page, target, 0);
  return target;
};

/** Decodes `ScanResponse` messages. */
export class ScanResponseDecoder extends FieldReader {
  constructor() {
    super('scan page', []);
  }

  /**
   * @returns a page that does not refer to `message`: each key and value has its own buffer, except that entries
   *   without a version share their empty value
   * @throws ProtocolError `PROTOCOL_MALFORMED`
   */
  decode(message: Uint8Array): ScanResponsePage {
    const entries: ScanResponseEntry[] = [];
    let nextToken: Uint8Array = NO_BYTES;
    let count = 0;
    let covered: KeyRangeFields | undefined;
    let view: Uint8Array = NO_BYTES;
    let listed: Pick<ScanResponsePage, 'cursor' | 'previous' | 'backward'> | undefined;
    this.begin(new Uint8Array(message.buffer, message.byteOffset, message.length));
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) entries.push(this.#entry(tag & 7));
      else if (tag >>> 3 === 2) nextToken = this.ownBytes(tag & 7);
      else if (tag >>> 3 === 3) count = this.integer(tag & 7);
      else if (tag >>> 3 === 4) covered = this.keyRange(tag & 7, covered);
      else if (tag >>> 3 === 5) view = this.ownBytes(tag & 7);
      else if (tag >>> 3 === 6) listed = { ...listed, cursor: UTF8.decode(this.bytes(tag & 7)) };
      else if (tag >>> 3 === 7) listed = { ...listed, previous: UTF8.decode(this.bytes(tag & 7)) };
      else if (tag >>> 3 === 8) listed = { ...listed, backward: this.uint32(tag & 7) !== 0 };
      else this.skip(tag & 7);
    }
    this.begin(NO_BYTES);
    const page = count === 0 ? { entries, nextToken } : { entries, nextToken, count };
    const inView = covered === undefined ? page : { ...page, covered };
    const opened = view.length === 0 ? inView : { ...inView, view };
    return listed === undefined ? opened : { ...opened, ...listed };
  }

  #entry(wire: number): ScanResponseEntry {
    const outerEnd = this.enter(wire);
    let key: Uint8Array = NO_BYTES;
    let value: Uint8Array = NO_BYTES;
    let version = NO_VERSION;
    let expiresAtMs: number | undefined;
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 1) key = this.ownBytes(tag & 7);
      else if (tag >>> 3 === 2) value = this.ownBytes(tag & 7);
      else if (tag >>> 3 === 3) version = this.version(tag & 7, version);
      else if (tag >>> 3 === 4) expiresAtMs = this.integer(tag & 7);
      else this.skip(tag & 7);
    }
    this.leave(outerEnd);
    if (value === NO_BYTES && version !== NO_VERSION) value = new Uint8Array(0);
    return expiresAtMs === undefined ? { key, value, version } : { key, value, version, expiresAtMs };
  }
}
