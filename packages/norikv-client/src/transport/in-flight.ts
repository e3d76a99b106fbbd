import { OPERATION_KIND, type OperationKind } from 'norikv-protocol';
import { Operation, STATE } from '../operation.js';

const INITIAL_SLOTS = 256;

const marker = (kind: OperationKind): Operation => {
  const bytes = new Uint8Array(0);
  const row = { kind, key: bytes, value: bytes, ttlMs: 0, ifAbsent: false, ifVersion: undefined };
  const operation = new Operation(row);
  operation.state = STATE.done;
  return operation;
};

/**
 * The in-flight operations of one stream, by row ID. An abandoned operation leaves a marker under its IDs, because its
 * result still arrives and must be distinguished from an unsolicited one.
 *
 * IDs are sequential, so the table is a ring indexed by ID. An operation still in flight when the ring wraps moves to a
 * Map. A Map alone would retain too much: V8 rebuilds its table when it fills with deleted entries, and the old table
 * points to the new one. Once one table is in the old generation, it keeps all later tables and their operations alive
 * until the next major GC.
 */
export class InFlight {
  static readonly #abandonedGet = marker(OPERATION_KIND.get);
  static readonly #abandonedWrite = marker(OPERATION_KIND.put);
  /** The length is a power of two, and at least twice the number of IDs. */
  #slots: (Operation | undefined)[] = new Array(INITIAL_SLOTS).fill(undefined);
  /** The ID in each slot, or 0 if it is empty. */
  #ids = new Uint32Array(INITIAL_SLOTS);
  /** Operations displaced from their slot by a later ID. */
  readonly #late = new Map<number, Operation>();
  #size = 0;
  #abandoned = 0;
  #bytes = 0;

  /** Rows that a caller is waiting for. */
  get rows(): number {
    return this.#size - this.#abandoned;
  }

  /** Rows that no caller is waiting for any more. */
  get abandoned(): number {
    return this.#abandoned;
  }

  /** Key and value bytes in flight. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds an operation under its row IDs, which must be positive. */
  add(operation: Operation): void {
    this.#bytes += operation.bytes;
    const { id, rowCount } = operation;
    this.#size += rowCount;
    if (this.#size * 2 > this.#slots.length) this.#grow();
    for (let row = 0; row < rowCount; row++) this.#place(id + row, operation);
  }

  /** Removes and returns the entry for `id`: an operation, a marker in state `done`, or undefined. */
  take(id: number): Operation | undefined {
    const operation = this.#get(id);
    if (operation === undefined) return undefined;
    this.#remove(id);
    this.#size--;
    if (operation === InFlight.#abandonedGet || operation === InFlight.#abandonedWrite) this.#abandoned--;
    else if (operation.rows === undefined || id === operation.id + operation.rows.length - 1) {
      this.#bytes -= operation.bytes;
    }
    return operation;
  }

  /** Replaces an operation with markers under its remaining IDs. */
  abandon(operation: Operation): void {
    // The reader must skip the value of the result, if it has one.
    const mark = operation.rule.returnsValue ? InFlight.#abandonedGet : InFlight.#abandonedWrite;
    const { id, rowCount } = operation;
    for (let row = 0; row < rowCount; row++) {
      if (this.#get(id + row) !== operation) continue;
      this.#replace(id + row, mark);
      this.#abandoned++;
      if (row === rowCount - 1) this.#bytes -= operation.bytes;
    }
  }

  /** Puts `attempt` under the remaining IDs of an operation. */
  substitute(operation: Operation, attempt: Operation): void {
    const { id, rowCount } = attempt;
    for (let row = 0; row < rowCount; row++) if (this.#get(id + row) === operation) this.#replace(id + row, attempt);
  }

  /** The operations that callers are waiting for, in ID order. */
  operations(): Operation[] {
    const all = new Set<Operation>();
    for (const operation of this.#late.values()) if (operation.state === STATE.sent) all.add(operation);
    for (const operation of this.#slots) if (operation?.state === STATE.sent) all.add(operation);
    return [...all].sort((a, b) => a.id - b.id);
  }

  /** Whether an operation that a caller is waiting for matches. */
  some(matches: (operation: Operation) => boolean): boolean {
    const test = (operation: Operation | undefined): boolean => operation?.state === STATE.sent && matches(operation);
    return this.#slots.some(test) || [...this.#late.values()].some(test);
  }

  /** Empties the table and returns the operations that callers are waiting for. */
  takeAll(): Operation[] {
    const all = this.operations();
    this.#slots.fill(undefined);
    this.#ids.fill(0);
    this.#late.clear();
    this.#size = 0;
    this.#abandoned = 0;
    this.#bytes = 0;
    return all;
  }

  #get(id: number): Operation | undefined {
    const slot = id & (this.#slots.length - 1);
    return this.#ids[slot] === id ? this.#slots[slot] : this.#late.get(id);
  }

  #place(id: number, operation: Operation): void {
    const slot = id & (this.#slots.length - 1);
    const before = this.#slots[slot];
    if (before !== undefined) this.#late.set(this.#ids[slot]!, before);
    this.#slots[slot] = operation;
    this.#ids[slot] = id;
  }

  #replace(id: number, operation: Operation): void {
    const slot = id & (this.#slots.length - 1);
    if (this.#ids[slot] === id) this.#slots[slot] = operation;
    else this.#late.set(id, operation);
  }

  #remove(id: number): void {
    const slot = id & (this.#slots.length - 1);
    if (this.#ids[slot] !== id) {
      this.#late.delete(id);
      return;
    }
    this.#slots[slot] = undefined;
    this.#ids[slot] = 0;
  }

  #grow(): void {
    const slots = this.#slots;
    const ids = this.#ids;
    let { length } = slots;
    while (length < this.#size * 2) length *= 2;
    this.#slots = new Array(length).fill(undefined);
    this.#ids = new Uint32Array(length);
    for (const [slot, operation] of slots.entries()) if (operation !== undefined) this.#place(ids[slot]!, operation);
  }
}
