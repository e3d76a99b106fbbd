/** When a table has this many rows, its less busy half is dropped. */
export const ROWS_MAX = 4_096;

/**
 * Finds the most frequent names of a stream in bounded memory. At least half a table of other names arrives between two
 * prunes, so a name with a thousandth of the stream gathers enough to stay.
 */
export class TopCounts<Row extends { total: number }> {
  #rows = new Map<string, Row>();
  readonly #create: () => Row;

  constructor(create: () => Row) {
    this.#create = create;
  }

  /** Adds to the name's total, and returns its row. */
  add(name: string, amount: number): Row {
    let row = this.#rows.get(name);
    if (row === undefined) {
      if (this.#rows.size >= ROWS_MAX) this.#rows = new Map(this.ranked().slice(0, ROWS_MAX / 2));
      row = this.#create();
      this.#rows.set(name, row);
    }
    row.total += amount;
    return row;
  }

  /** The highest total first. */
  ranked(): [name: string, row: Row][] {
    return [...this.#rows].sort((a, b) => b[1].total - a[1].total);
  }
}
