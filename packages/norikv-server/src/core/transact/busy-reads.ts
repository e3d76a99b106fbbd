import type { Txn } from '../../domain/kv/txn.js';
import { hashOf } from './ranges.js';

const SKIPS = 7;
const ENTRIES_MAX = 1_024;

const nameOf = ({ checks, reads }: Txn): number =>
  [...checks.map(({ key }) => key), ...reads].reduce((sum, key) => sum + hashOf(key), 0);

/** The sets of keys that have lately changed while they were read. A mistake costs only time. */
export class BusyReads {
  /** By the hash of the keys: how many reads are still to be skipped. */
  readonly #skips = new Map<number, number>();

  add(txn: Txn): void {
    if (this.#skips.size >= ENTRIES_MAX) this.#skips.clear();
    this.#skips.set(nameOf(txn), SKIPS);
  }

  /** Whether this read should take a snapshot at once. */
  skips(txn: Txn): boolean {
    if (this.#skips.size === 0) return false;
    const name = nameOf(txn);
    const left = this.#skips.get(name) ?? 0;
    if (left > 1) this.#skips.set(name, left - 1);
    else this.#skips.delete(name);
    return left > 0;
  }
}
