// Builds and reads result frames. A frame does not mark which rows have a value. The client knows the kind of each
// operation ID, and takes the next value for each successful get, scan or transaction.
import { create } from '@bufbuild/protobuf';
import { encodeResultFrame, type ResultColumns } from './frame-encoder.js';
import { type ErrorDetail, ErrorDetailSchema } from './gen/norikv/v1/types_pb.js';

const DONE = 0;
const NOT_FOUND = 1;
const FAILED = 2;

/** The values of the `statuses` column. */
export const RESULT_STATUS = /* @__PURE__ */ Object.freeze({
  done: DONE,
  /** A get found no value; a delete found nothing to delete. */
  notFound: NOT_FOUND,
  failed: FAILED,
} as const);

/** Collects results and encodes them as frames. One builder is reused for the life of a stream. */
export class ResultFrameBuilder {
  #ids: number[] = [];
  #statuses = new Uint8Array(64);
  #values: Uint8Array[] = [];
  /** The term shared by all versions so far. 0 before the first; ignored once `#terms` is in use. */
  #term = 0;
  /** One term per row. Undefined until two rows differ. */
  #terms: number[] | undefined;
  #indexes: number[] = [];
  #errors: ErrorDetail[] = [];
  #expiryRows: number[] | undefined;
  #expiriesMs: number[] | undefined;
  #valueBytes = 0;

  /** Results collected since the last {@link take}. */
  get rows(): number {
    return this.#ids.length;
  }

  /** The approximate encoded size, for deciding when to call {@link take}. */
  get bytes(): number {
    return this.#valueBytes + this.#ids.length * 24 + this.#errors.length * 200;
  }

  /** Adds the result of a get that found `value`, which must not change until {@link take}. An expiry of 0 is none. */
  value(id: number, value: Uint8Array, term: number, index: number, expiresAtMs = 0): void {
    if (expiresAtMs !== 0) {
      (this.#expiryRows ??= []).push(this.#ids.length);
      (this.#expiriesMs ??= []).push(expiresAtMs);
      this.#valueBytes += 12;
    }
    this.#row(id, DONE, term, index);
    this.#values.push(value);
    this.#valueBytes += value.length;
  }

  /** Adds the result of a get that found no key. */
  absent(id: number): void {
    this.#row(id, NOT_FOUND, 0, 0);
  }

  /** Adds the version of an applied write. `existed` is false for a delete of a missing key. */
  written(id: number, term: number, index: number, existed: boolean): void {
    this.#row(id, existed ? DONE : NOT_FOUND, term, index);
  }

  /** Adds a failed operation. */
  failed(id: number, error: ErrorDetail): void {
    this.#row(id, FAILED, 0, 0);
    this.#errors.push(error);
  }

  #row(id: number, status: number, term: number, index: number): void {
    const row = this.#ids.length;
    if (row === this.#statuses.length) {
      const grown = new Uint8Array(row * 2);
      grown.set(this.#statuses);
      this.#statuses = grown;
    }
    this.#ids.push(id);
    this.#statuses[row] = status;
    this.#indexes.push(index);
    if (this.#terms !== undefined) this.#terms.push(term);
    else if (term !== this.#term && index !== 0) {
      // A row without a version can have any term: its index of 0 identifies it.
      if (this.#term === 0 && term <= 0xffffffff) this.#term = term;
      else {
        this.#terms = new Array<number>(row).fill(this.#term);
        this.#terms.push(term);
      }
    }
  }

  /** Returns the collected results as columns, and resets the builder. */
  takeColumns(): ResultColumns {
    const columns: ResultColumns = {
      ids: this.#ids,
      statuses: this.#statuses.slice(0, this.#ids.length),
      values: this.#values,
      term: this.#terms === undefined ? this.#term : 0,
      terms: this.#terms ?? [],
      indexes: this.#indexes,
      errors: this.#errors,
      expiryRows: this.#expiryRows,
      expiriesMs: this.#expiriesMs,
    };
    this.#ids = [];
    this.#values = [];
    this.#term = 0;
    this.#terms = undefined;
    this.#indexes = [];
    this.#errors = [];
    this.#expiryRows = this.#expiriesMs = undefined;
    this.#valueBytes = 0;
    return columns;
  }

  /** Returns the collected results as a length-prefixed gRPC message, and resets the builder. */
  take(): Uint8Array {
    return encodeResultFrame(this.takeColumns());
  }
}

const checkExpiries = ({ ids, expiryRows = [], expiriesMs = [] }: ResultColumns): string | undefined => {
  if (expiriesMs.length !== expiryRows.length) {
    return `expiries_ms has ${expiriesMs.length} elements for ${expiryRows.length} expiry_rows`;
  }
  for (let i = 0, previous = -1; i < expiryRows.length; previous = expiryRows[i++]!) {
    const row = expiryRows[i]!;
    if (row <= previous || row >= ids.length) {
      return `expiry_rows[${i}] is ${row}: rows must be strictly ascending and below ${ids.length}`;
    }
  }
  return undefined;
};

/** Returns a description of the first inconsistent column, or undefined if the frame is valid. */
export const validateResultFrame = (frame: ResultColumns): string | undefined => {
  const rows = frame.ids.length;
  const { statuses, terms, indexes } = frame;
  if (statuses.length !== rows) return `statuses has ${statuses.length} elements for ${rows} ids`;
  if (terms.length !== 0 && terms.length !== rows) return `terms has ${terms.length} elements for ${rows} ids`;
  if (indexes.length !== 0 && indexes.length !== rows) return `indexes has ${indexes.length} elements for ${rows} ids`;
  let failures = 0;
  let successes = 0;
  for (let i = 0; i < rows; i++) {
    const status = statuses[i]!;
    if (status > FAILED) return `statuses[${i}] is ${status}: allowed are 0 (done), 1 (not found), 2 (failed)`;
    if (status === FAILED) failures++;
    else if (status === DONE) successes++;
  }
  if (frame.errors.length !== failures) return `errors has ${frame.errors.length} elements for ${failures} failed rows`;
  return frame.values.length > successes
    ? `values has ${frame.values.length} elements for ${successes} successful rows`
    : checkExpiries(frame);
};

const NO_RESULTS: ResultColumns = /* @__PURE__ */ Object.freeze({
  ids: [],
  statuses: /* @__PURE__ */ new Uint8Array(0),
  values: [],
  term: 0,
  terms: [],
  indexes: [],
  errors: [],
});

/** A cursor over the rows of a valid result frame, used like {@link OperationReader}. */
export class ResultReader {
  #frame: ResultColumns = NO_RESULTS;
  #value = 0;
  #error = 0;
  #expiry = 0;
  #row = -1;

  id = 0;
  /** One of {@link RESULT_STATUS}. */
  status = 0;
  term = 0;
  /** 0 if the row has no version. */
  index = 0;
  /** When the key that a get has found expires, in Unix milliseconds. 0: never. */
  expiresAtMs = 0;

  /** Starts reading a frame that has passed {@link validateResultFrame}. */
  reset(frame: ResultColumns): void {
    this.#frame = frame;
    this.#value = 0;
    this.#error = 0;
    this.#expiry = 0;
    this.#row = -1;
  }

  /** Advances to the next row. After the last, releases the frame and returns false. */
  next(): boolean {
    const frame = this.#frame;
    const row = ++this.#row;
    if (row >= frame.ids.length) {
      this.#frame = NO_RESULTS;
      return false;
    }
    this.id = frame.ids[row]!;
    this.status = frame.statuses[row]!;
    this.term = frame.terms.length === 0 ? frame.term : frame.terms[row]!;
    this.index = frame.indexes.length === 0 ? 0 : frame.indexes[row]!;
    this.expiresAtMs = frame.expiryRows?.[this.#expiry] === row ? frame.expiriesMs![this.#expiry++]! : 0;
    return true;
  }

  /** Call once for each get, scan or transaction with status `done`. Returns undefined if no value is left. */
  takeValue(): Uint8Array | undefined {
    return this.#frame.values[this.#value++];
  }

  /** Call once for each row with status `failed`. */
  takeError(): ErrorDetail {
    return this.#frame.errors[this.#error++] ?? create(ErrorDetailSchema);
  }
}
