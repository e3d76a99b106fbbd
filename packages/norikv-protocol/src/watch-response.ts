// A hand-written codec for `WatchResponse`, which converts between changes and the columns of the message.
import { FieldReader, type VersionFields } from './field-reader.js';
import { type Allocate, encodeFields, type FieldWriter } from './field-writer.js';

/** One change of a `WatchResponse`. */
export interface WatchChangeFields {
  readonly kind: 'put' | 'delete' | 'touch' | 'expire';
  readonly key: Uint8Array;
  /** Empty except for a put. */
  readonly value: Uint8Array;
  readonly version: VersionFields;
  /** 0: never. */
  readonly expiresAtMs: number;
}

/** A `WatchResponse` with rows instead of columns. */
export interface WatchBatchFields {
  readonly changes: readonly WatchChangeFields[];
  readonly cursor: string;
  readonly synced: boolean;
  readonly reset: boolean;
  readonly unreachableGroups: number;
  /** Whether the stream sends expiries. */
  readonly expiries?: boolean;
  /** The node cannot reach a majority of the nodes. */
  readonly noQuorum?: boolean;
  /** Continues the initial state, if it is passed as a cursor. Absent in a batch with a cursor. */
  readonly resume?: string;
  /** Transactions arrive whole. */
  readonly whole?: boolean;
}

/** In the order of their numbers, which start at 1. */
const KINDS = ['put', 'delete', 'touch', 'expire'] as const;
const FIELD_NAMES = ['', 'kinds', 'keys', 'values', 'terms', 'indexes', 'expiries_ms', 'cursor'];
const utf8Encoder = /* @__PURE__ */ new TextEncoder();
const utf8Decoder = /* @__PURE__ */ new TextDecoder();

/** Encodes a batch to the same bytes as protobuf-es. */
export const encodeWatchResponse = (batch: WatchBatchFields, allocate?: Allocate): Uint8Array => {
  const { changes } = batch;
  const kinds = new Uint8Array(changes.length);
  let expires = false;
  for (let i = 0; i < changes.length; i++) {
    kinds[i] = KINDS.indexOf(changes[i]!.kind) + 1;
    expires ||= changes[i]!.expiresAtMs !== 0;
  }
  const resume = batch.resume ? utf8Encoder.encode(batch.resume) : undefined;
  const write = (cursor: Uint8Array, to: FieldWriter): void => {
    to.bytes(1, kinds);
    for (const { key } of changes) to.element(2, key);
    for (const { value } of changes) to.element(3, value);
    to.doubles(4, changes, (change) => change.version.term);
    to.doubles(5, changes, (change) => change.version.index);
    if (expires) to.doubles(6, changes, (change) => change.expiresAtMs);
    to.bytes(7, cursor);
    to.integer(8, batch.synced ? 1 : 0);
    to.integer(9, batch.reset ? 1 : 0);
    to.integer(10, batch.unreachableGroups);
    to.integer(11, batch.expiries ? 1 : 0);
    to.integer(12, batch.noQuorum ? 1 : 0);
    if (resume !== undefined) to.bytes(13, resume);
    to.integer(14, batch.whole ? 1 : 0);
  };
  return encodeFields(utf8Encoder.encode(batch.cursor), write, allocate);
};

class WatchResponseDecoder extends FieldReader {
  #kinds: ArrayLike<number> = [];
  readonly #keys: Uint8Array[] = [];
  readonly #values: Uint8Array[] = [];
  readonly #terms: number[] = [];
  readonly #indexes: number[] = [];
  readonly #expiriesMs: number[] = [];

  constructor() {
    super('watch response', FIELD_NAMES);
  }

  decode(message: Uint8Array): WatchBatchFields {
    let cursor = '';
    let synced = false;
    let reset = false;
    let unreachableGroups = 0;
    let expiries = false;
    let noQuorum = false;
    let resume = '';
    let whole = false;
    this.begin(message);
    while (this.hasMore) {
      const tag = this.tag();
      if (tag >>> 3 === 7) cursor = utf8Decoder.decode(this.bytes(tag & 7));
      else if (tag >>> 3 === 8) synced = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 9) reset = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 10) unreachableGroups = this.uint32(tag & 7);
      else if (tag >>> 3 === 11) expiries = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 12) noQuorum = this.uint32(tag & 7) !== 0;
      else if (tag >>> 3 === 13) resume = utf8Decoder.decode(this.bytes(tag & 7));
      else if (tag >>> 3 === 14) whole = this.uint32(tag & 7) !== 0;
      else this.#readColumn(tag >>> 3, tag & 7);
    }
    const batch: { -readonly [Name in keyof WatchBatchFields]: WatchBatchFields[Name] } = {
      changes: this.#changes(),
      cursor,
      synced,
      reset,
      unreachableGroups,
    };
    if (expiries) batch.expiries = true;
    if (noQuorum) batch.noQuorum = true;
    if (resume !== '') batch.resume = resume;
    if (whole) batch.whole = true;
    return batch;
  }

  #readColumn(field: number, wire: number): void {
    if (field === 2) this.#keys.push(this.bytes(wire));
    else if (field === 3) this.#values.push(this.bytes(wire));
    else if (field === 1) this.#kinds = this.bytes(wire);
    else if (field === 4) this.addDoubles(this.#terms, wire);
    else if (field === 5) this.addDoubles(this.#indexes, wire);
    else if (field === 6) this.addDoubles(this.#expiriesMs, wire);
    else this.skip(wire);
  }

  #changes(): WatchChangeFields[] {
    const rows = this.#kinds.length;
    const columns = [this.#keys, this.#values, this.#terms, this.#indexes];
    const expires = this.#expiriesMs.length > 0;
    if (expires) columns.push(this.#expiriesMs);
    const wrong = columns.findIndex((column) => column.length !== rows);
    if (wrong >= 0) this.fail(`has ${columns[wrong]!.length} elements for ${rows} kinds`, FIELD_NAMES[wrong + 2]);
    const changes: WatchChangeFields[] = [];
    for (let row = 0; row < rows; row++) {
      const kind = KINDS[this.#kinds[row]! - 1];
      if (kind === undefined) continue;
      changes.push({
        kind,
        key: this.#keys[row]!,
        value: this.#values[row]!,
        version: { term: this.#terms[row]!, index: this.#indexes[row]! },
        expiresAtMs: expires ? this.#expiriesMs[row]! : 0,
      });
    }
    return changes;
  }
}

/**
 * Decodes a batch without the changes of unknown kinds. Keys and values are views of `message`.
 * @throws ProtocolError `PROTOCOL_MALFORMED`, also for columns of different lengths
 */
export const decodeWatchResponse = (message: Uint8Array): WatchBatchFields =>
  new WatchResponseDecoder().decode(message);
