import { fromBinary } from '@bufbuild/protobuf';
import { FieldReader } from './field-reader.js';
import type { ResultColumns } from './frame-encoder.js';
import { ErrorDetailSchema } from './gen/norikv/v1/types_pb.js';

const FIELD_NAMES = [
  '',
  'ids',
  'statuses',
  'values',
  'term',
  'terms',
  'indexes',
  'errors',
  'expiry_rows',
  'expiries_ms',
  'no_quorum',
  'next_frame_bytes',
  'role',
  'upgrade_offer',
];
const NO_BYTES = /* @__PURE__ */ new Uint8Array(0);

/**
 * Decodes the result frames of one stream. It reuses the column arrays: V8 would otherwise start allocating them in the
 * old generation, where they would retain every value until the next major GC.
 */
export class ResultFrameDecoder extends FieldReader {
  readonly #columns: ResultColumns = {
    ids: [],
    statuses: NO_BYTES,
    values: [],
    term: 0,
    terms: [],
    indexes: [],
    errors: [],
    expiryRows: undefined,
    expiriesMs: undefined,
    noQuorum: undefined,
    role: undefined,
    upgradeOffer: undefined,
  };

  constructor() {
    super('result frame', FIELD_NAMES);
  }

  /**
   * @param message one encoded frame
   * @returns columns with views of `message`, valid until the next `decode` or {@link clear}
   * @throws ProtocolError `PROTOCOL_MALFORMED`, naming the field
   */
  decode(message: Uint8Array): ResultColumns {
    this.clear();
    const columns = this.#columns;
    this.begin(message);
    while (this.hasMore) {
      const tag = this.tag();
      const wire = tag & 7;
      switch (tag >>> 3) {
        case 1:
          this.addUint32s(columns.ids, wire);
          break;
        case 2:
          columns.statuses = this.bytes(wire);
          break;
        case 3:
          columns.values.push(this.bytes(wire));
          break;
        case 4:
          columns.term = this.uint32(wire);
          break;
        case 5:
          this.addDoubles(columns.terms, wire);
          break;
        case 6:
          this.addDoubles(columns.indexes, wire);
          break;
        case 7:
          columns.errors.push(this.#error(wire));
          break;
        case 8:
          this.addUint32s((columns.expiryRows ??= []), wire);
          break;
        case 9:
          this.addDoubles((columns.expiriesMs ??= []), wire);
          break;
        case 10:
          columns.noQuorum = this.uint32(wire) !== 0;
          break;
        case 12:
          columns.role = this.uint32(wire);
          break;
        case 13:
          columns.upgradeOffer = this.uint32(wire);
          break;
        default:
          this.skip(wire);
      }
    }
    return columns;
  }

  /** Releases the last frame. */
  clear(): void {
    const columns = this.#columns;
    columns.ids.length = columns.values.length = columns.terms.length = 0;
    columns.indexes.length = columns.errors.length = 0;
    columns.statuses = NO_BYTES;
    columns.term = 0;
    columns.expiryRows = columns.expiriesMs = columns.noQuorum = columns.role = columns.upgradeOffer = undefined;
  }

  #error(wire: number) {
    const bytes = this.bytes(wire);
    try {
      return fromBinary(ErrorDetailSchema, bytes);
    } catch (error) {
      return this.fail(`does not decode: ${String(error)}`);
    }
  }
}
