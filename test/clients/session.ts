// A typed view of a driver's client, for tests that compute with the responses.
import { expect } from 'vitest';
import type { DriverClient, DriverResponse } from './driver.js';

export interface Entry {
  readonly value?: string;
  readonly version: string;
  readonly expiresAtMs?: number;
}

export interface Change extends Entry {
  readonly kind: string;
  readonly expired?: true;
  readonly key: string;
}

export interface Batch {
  readonly changes: readonly Change[];
  readonly cursor?: string;
  readonly resume?: string;
  readonly synced: boolean;
  readonly reset: boolean;
  readonly unreachableGroups: number;
  readonly whole?: true;
}

/** The fields of all responses. Each response has some of them. */
export interface Result extends Entry {
  readonly entries: readonly (Entry | null)[];
  readonly committed: boolean;
  readonly reads: readonly (Entry | null)[];
  readonly writes: readonly Entry[];
  readonly acquired: boolean;
  readonly token: string;
}

export interface Request {
  readonly op: string;
  readonly [field: string]: unknown;
}

const KEY_FIELDS = new Set(['key', 'keys', 'prefix', 'prefixes', 'reads', 'start', 'after', 'end', 'versionsOf']);
/** These take no `timeoutMs`. */
const UNTIMED = new Set(['watchOpen', 'watchNext', 'watchClose', 'lockWrite', 'lockLost', 'unlock']);

/** Maps each string of a JSON value, given the name of its field, and drops the fields that are null. */
const mapStrings = (value: unknown, map: (text: string, field: string) => unknown, field = ''): unknown => {
  if (typeof value === 'string') return map(value, field);
  if (Array.isArray(value)) return value.map((each) => mapStrings(each, map, field));
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).filter(([, each]) => each !== null);
  return Object.fromEntries(fields.map(([name, each]) => [name, mapStrings(each, map, name)]));
};

/** Watches and locks are named per driver, and sessions share drivers. */
let lastName = 0;

/**
 * Sends requests whose keys get a prefix, and removes it from the responses. Each character of a key or value stands
 * for one byte, so a string can hold bytes that are not UTF-8.
 */
export class Session {
  readonly client: DriverClient;
  readonly prefix: string;

  constructor(client: DriverClient, prefix = '') {
    this.client = client;
    this.prefix = prefix;
  }

  /** Resolves with the response as the driver has sent it. */
  send(request: Request): Promise<DriverResponse> {
    const encode = (text: string, field: string) => {
      if (KEY_FIELDS.has(field)) return Buffer.from(this.prefix + text, 'latin1');
      return field === 'value' ? Buffer.from(text, 'latin1') : text;
    };
    const encoded = mapStrings(request, encode) as object;
    return this.client.send(UNTIMED.has(request.op) ? { ...encoded, timeoutMs: undefined } : encoded);
  }

  /** Expects success, and resolves with the decoded response. */
  async call<T = Result>(request: Request): Promise<T> {
    const { id: _, error, ...fields } = await this.send(request);
    expect(error, JSON.stringify(request).slice(0, 200)).toBeUndefined();
    // Counters are decimal text.
    if (request.op === 'increment') return fields as T;
    const { writes, ...encoded } = fields;
    const decoded = mapStrings(encoded, (text, field) => {
      if (field === 'key') return atob(text).slice(this.prefix.length);
      return field === 'value' || field === 'values' ? atob(text) : text;
    });
    return { ...(decoded as T), ...(writes !== undefined && { writes }) };
  }

  /** Expects the request to fail with `code`. */
  async fails(request: Request, code: string): Promise<void> {
    const { error } = await this.send(request);
    expect(error?.code, `${JSON.stringify(request).slice(0, 200)}: ${error?.message}`).toBe(code);
  }

  /** Resolves with undefined if the key does not exist. */
  async get(key: string): Promise<Entry | undefined> {
    const entry = await this.call({ op: 'get', key });
    return entry.value === undefined ? undefined : entry;
  }

  /** Resolves with the new version. */
  async put(key: string, value: string, ttlMs?: number): Promise<string> {
    return (await this.call({ op: 'put', key, value, ttlMs })).version;
  }

  txn(fields: object): Promise<Result> {
    return this.call({ op: 'txn', ...fields });
  }

  async watch(options: object): Promise<Watch> {
    const name = `watch ${++lastName}`;
    await this.call({ op: 'watchOpen', name, ...options });
    return new Watch(this, name);
  }

  /** Opens a watch, and waits for its first batch. */
  async started(options: object): Promise<Watch> {
    const watch = await this.watch(options);
    await watch.next();
    return watch;
  }

  /** Resolves with undefined if `try` is set and the lock is held. */
  async lock(key: string, options: object = {}): Promise<Lock | undefined> {
    const name = `lock ${++lastName}`;
    const { acquired, token } = await this.call({ op: 'lock', name, key, ...options });
    if (!acquired) return undefined;
    return {
      token,
      write: async (key, value) => (await this.call({ op: 'lockWrite', name, key, value })).committed,
      lost: () => this.call({ op: 'lockLost', name }),
      release: () => this.call({ op: 'unlock', name }),
    };
  }
}

export interface Lock {
  readonly token: string;
  /** Puts with the lock's check, and resolves with whether that was committed. */
  write(key: string, value: string): Promise<boolean>;
  lost(): Promise<unknown>;
  release(): Promise<unknown>;
}

export class Watch {
  /** All batches so far. */
  readonly batches: Batch[] = [];
  readonly #session: Session;
  readonly #name: string;

  constructor(session: Session, name: string) {
    this.#session = session;
    this.#name = name;
  }

  get changes(): Change[] {
    return this.batches.flatMap(({ changes }) => changes);
  }

  /** Of the latest batch. */
  get cursor(): string | undefined {
    return this.batches.at(-1)?.cursor;
  }

  async next(): Promise<Batch> {
    const batch = await this.#session.call<Batch>({ op: 'watchNext', name: this.#name });
    this.batches.push(batch);
    return batch;
  }

  /** Reads at least one batch, and stops after the first that satisfies `isLast`. Resolves with the batches read. */
  async until(isLast: (batch: Batch) => boolean): Promise<Batch[]> {
    const from = this.batches.length;
    while (!isLast(await this.next()));
    return this.batches.slice(from);
  }

  /** Reads batches up to a change of `key`, and resolves with their changes. */
  async through(key: string): Promise<Change[]> {
    const batches = await this.until(({ changes }) => changes.some((change) => change.key === key));
    return batches.flatMap(({ changes }) => changes);
  }

  /** Expects the watch to fail with one of `codes`, after batches without changes at most. */
  async fails(...codes: readonly string[]): Promise<void> {
    const { code, message } = await this.failure();
    expect(codes, message).toContain(code);
  }

  /** The error that ends the watch before any further change. */
  async failure(): Promise<{ readonly code: string; readonly message?: string }> {
    for (;;) {
      const { error, changes } = await this.#session.send({ op: 'watchNext', name: this.#name });
      if (error !== undefined) return error;
      expect(changes).toEqual([]);
    }
  }

  async close(): Promise<void> {
    await this.#session.call({ op: 'watchClose', name: this.#name });
  }
}
