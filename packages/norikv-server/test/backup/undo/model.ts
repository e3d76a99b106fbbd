// The rules of an undo, over a list of requests in memory.

export interface State {
  readonly value: string;
  /** 0: no TTL. */
  readonly hours: number;
}

export interface Write {
  readonly type: 'put' | 'delete' | 'increment' | 'touch';
  readonly key: string;
  readonly value?: string;
  readonly ttlMs?: number;
}

export const HOUR_MS = 3_600_000;

interface Request {
  readonly isSelected: boolean;
  readonly writes: readonly (Write & { readonly before: State | undefined })[];
}

export class Model {
  readonly keys = new Map<string, State>();
  readonly #requests: Request[] = [];

  /** A TTL of less than an hour ends before the next request. @param isInLog false if only the watch sees it */
  apply(all: readonly Write[], isSelected: boolean, isInLog: boolean): void {
    const writes = all
      .map((write) => ({ ...write, before: this.keys.get(write.key) }))
      .filter(({ type, before }) => type !== 'delete' || before !== undefined || (isInLog && !isSelected));
    for (const { type, key, value, ttlMs = 0, before } of writes) {
      if (type === 'delete' || (ttlMs > 0 && ttlMs < HOUR_MS)) this.keys.delete(key);
      else if (type !== 'increment') this.keys.set(key, { value: value ?? before.value, hours: ttlMs / HOUR_MS });
      else this.keys.set(key, { value: String(Number(before?.value ?? 0) + 1), hours: before?.hours ?? 0 });
    }
    this.#requests.push({ isSelected, writes });
  }

  /** A range delete is a request for each key. */
  deleteRange(keys: readonly string[], isSelected: boolean): void {
    for (const key of keys) this.apply([{ type: 'delete', key }], isSelected, true);
  }

  /** The keys after an undo. */
  undone(prefix: string, splitsTxns: boolean): Map<string, State> {
    const series = this.#series();
    const kept = new Set(series.filter(({ key, isLast }) => !isLast || !key.startsWith(prefix)));
    // A set also iterates over what is added meanwhile.
    for (const { requests } of splitsTxns ? [] : kept) {
      for (const other of series) if (other.requests.some((each) => requests.includes(each))) kept.add(other);
    }
    const keys = new Map(this.keys);
    for (const { key, before } of series.filter((each) => !kept.has(each))) {
      if (before === undefined) keys.delete(key);
      else keys.set(key, before);
    }
    return keys;
  }

  /** The selected writes of each key, cut wherever another request has put or deleted it. */
  #series() {
    const series: { key: string; before: State | undefined; requests: Request[]; isLast: boolean }[] = [];
    const open = new Map<string, (typeof series)[number]>();
    for (const request of this.#requests) {
      for (const { type, key, before } of request.writes) {
        if (request.isSelected) {
          if (!open.has(key)) series.push(open.set(key, { key, before, requests: [], isLast: true }).get(key));
          open.get(key).requests.push(request);
        } else if (open.has(key)) {
          open.get(key).isLast = false;
          if (type === 'put' || type === 'delete') open.delete(key);
        }
      }
    }
    return series;
  }
}
