import { type OperationColumns, OperationReader } from 'norikv-protocol';
import type { Share } from '../../core/admission/budget.js';
import { toHex } from '../../domain/codec/hex.js';

/** The heap of a decoded row, and of a frame. */
const ROW_BYTES = 256;
const FRAME_BYTES = 1024;

export interface WaitingFrame {
  readonly columns: OperationColumns;
  readonly clientId: string;
  readonly arrivedMs: number;
}

const bytesOf = (column: readonly Uint8Array[] = []): number => {
  let bytes = 0;
  for (let i = 0; i < column.length; i++) bytes += column[i]!.length;
  return bytes;
};

/** The frames of one runner whose rows have not all been started. */
export class WaitingFrames {
  /** At the row that {@link WaitingFrames.next} has last returned. */
  readonly reader = new OperationReader();
  readonly #requests: Share;
  readonly #frames: WaitingFrame[] = [];
  /** The position of the next row in the first frame. */
  #row = 0;
  #rows = 0;

  constructor(requests: Share) {
    this.#requests = requests;
  }

  get rows(): number {
    return this.#rows;
  }

  /** The frame of the next row. */
  get first(): WaitingFrame {
    return this.#frames[0]!;
  }

  /** That of the next row. 0: none. */
  get timeoutMs(): number {
    const { timeoutsMs } = this.first.columns;
    return timeoutsMs.length === 0 ? 0 : timeoutsMs[timeoutsMs.length === 1 ? 0 : this.#row]!;
  }

  /** What the reader's row holds of the request budget. The caller frees it. */
  get rowBytes(): number {
    const { key, value, txn, scan } = this.reader;
    return ROW_BYTES + key.length + value.length + txn.length + scan.length;
  }

  /** @param columns valid, with at least one row */
  push(columns: OperationColumns, arrivedMs: number): void {
    const { keys, values, txns, scans, sequences } = columns;
    this.#frames.push({ columns, clientId: sequences.length > 0 ? toHex(columns.clientId) : '', arrivedMs });
    this.#rows += keys.length;
    const bytes = bytesOf(keys) + bytesOf(values) + bytesOf(txns) + bytesOf(scans);
    this.#requests.add(FRAME_BYTES + keys.length * ROW_BYTES + bytes);
  }

  /** Moves the reader to the next row, which must exist. */
  next(): void {
    const { columns } = this.first;
    if (this.#row === 0) this.reader.reset(columns);
    this.reader.next();
    this.#rows--;
    if (++this.#row < columns.keys.length) return;
    this.#row = 0;
    this.#frames.shift();
    this.#requests.add(-FRAME_BYTES);
  }

  /** Lets go of the last frame, which an idle stream would otherwise keep alive. */
  rest(): void {
    const { reader } = this;
    reader.next();
    reader.key = reader.value = reader.txn = reader.scan = NO_BYTES;
  }

  /** Drops the frames. Their bytes are freed with the account. */
  clear(): void {
    this.#frames.length = this.#row = this.#rows = 0;
  }
}

const NO_BYTES = new Uint8Array(0);
