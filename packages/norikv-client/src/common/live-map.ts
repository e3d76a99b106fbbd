import { checkSignal } from './checks.js';
import { errorText, invalidArgument, type NoriError } from './errors.js';
import { ExpiryTracker } from './expiry-tracker.js';
import { RECIPE_PROGRESS_MS, type RecipeClient } from './recipe-client.js';
import type { GetResult } from './types.js';
import { toEntry, toText } from './values.js';
import type { ChangeOrExpiry, Watch, WatchBatch, WatchRanges } from './watch-types.js';

/** Options of `liveMap`. */
export interface LiveMapOptions extends WatchRanges {
  /** Called after the contents or `stale` have changed, but not for the initial state. */
  readonly onChange?: (() => unknown) | undefined;
  /** Receives the error that ends the updates, and what `onChange` throws. Default: a warning. */
  readonly onError?: ((error: unknown) => unknown) | undefined;
  /** Closes the map. During the initial load, `liveMap` then fails with `CANCELLED`. */
  readonly signal?: AbortSignal | undefined;
}

/** A copy of the watched keys in memory, by their whole key. Keys that are not UTF-8 are left out. */
export interface LiveMap extends ReadonlyMap<string, GetResult> {
  /** The contents may be out of date: the watch is not synced, or has ended. */
  readonly stale: boolean;
  /** The error that ended the updates, such as a revoked token. */
  readonly error: NoriError | undefined;
  /** Ends the updates and the callbacks. The contents stay readable. */
  close(): void;
}

type Entries = Map<string, GetResult>;

/**
 * Applies a watch to a map. The initial state is collected aside, at the start and after each `reset`, and replaces the
 * contents with the first batch that has a cursor. Each batch is applied in one synchronous step, so readers never see
 * a part of a transaction or of a reload. Entries are replaced, never modified.
 */
export class WatchedMap implements LiveMap {
  readonly #client: RecipeClient;
  readonly #options: LiveMapOptions;
  readonly #feed: Watch<ChangeOrExpiry>;
  readonly #expiries: ExpiryTracker;
  readonly #leave: () => void;
  #entries: Entries = new Map();
  #loading: Entries | undefined = new Map();
  #isSynced = false;
  #error: NoriError | undefined;
  /** Why the map was closed. */
  #closed: NoriError | true | undefined;
  #isNotifying = false;
  #hasWarned = false;

  /** Resolves when the map has the initial state. */
  static async open(client: RecipeClient, options: LiveMapOptions): Promise<LiveMap> {
    const map = new WatchedMap(client, options);
    try {
      while (map.#loading !== undefined) {
        const { value } = await map.#feed.next();
        if (map.#closed !== undefined) throw map.#closed;
        map.#apply(value!);
      }
    } catch (error) {
      map.close();
      throw error;
    }
    // The callbacks may refer to the variable that the caller has yet to assign.
    client.scope.clock.after(0, () => void map.#follow());
    return map;
  }

  private constructor(client: RecipeClient, options: LiveMapOptions) {
    const { key, keys, prefix, prefixes, onChange, onError, signal } = options;
    if ([onChange, onError].some((callback) => callback !== undefined && typeof callback !== 'function')) {
      throw invalidArgument('onChange and onError must be functions');
    }
    this.#client = client;
    this.#options = { onChange, onError };
    const watch = { key, keys, prefix, prefixes, initial: true, progressIntervalMs: RECIPE_PROGRESS_MS };
    this.#feed = client.watch(watch, { reloads: true });
    this.#expiries = new ExpiryTracker(client, (expired) => this.#drop(expired));
    this.#leave = client.scope.join('live map', checkSignal(signal), (error) => {
      this.#closed ??= error;
      this.close();
    });
  }

  get stale(): boolean {
    return !this.#isSynced;
  }

  get error(): NoriError | undefined {
    return this.#error;
  }

  close(): void {
    this.#closed ??= true;
    this.#stop();
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: string): GetResult | undefined {
    return this.#entries.get(key);
  }

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  keys(): ReturnType<Entries['keys']> {
    return this.#entries.keys();
  }

  values(): ReturnType<Entries['values']> {
    return this.#entries.values();
  }

  entries(): ReturnType<Entries['entries']> {
    return this.#entries.entries();
  }

  [Symbol.iterator](): ReturnType<Entries['entries']> {
    return this.entries();
  }

  forEach(callback: (entry: GetResult, key: string, map: LiveMap) => void, thisArg?: unknown): void {
    for (const [key, entry] of this.#entries) callback.call(thisArg, entry, key, this);
  }

  async #follow(): Promise<void> {
    try {
      for await (const batch of this.#feed) if (this.#closed === undefined && this.#apply(batch)) this.#notify();
    } catch (error) {
      const wasSynced = this.#isSynced;
      this.#error = error as NoriError;
      this.#stop();
      this.#report('A live map is no longer updated', error);
      if (wasSynced) this.#notify();
    }
  }

  #stop(): void {
    this.#isSynced = false;
    this.#leave();
    this.#expiries.close();
    void this.#feed.return();
  }

  /** Returns whether readers can see a difference. */
  #apply({ changes, cursor, synced, reset }: WatchBatch<ChangeOrExpiry>): boolean {
    if (reset) this.#loading = new Map();
    let hasChanged = false;
    for (const change of changes) hasChanged = this.#applyChange(change) || hasChanged;
    if (this.#loading !== undefined) {
      hasChanged = cursor !== undefined;
      if (hasChanged) this.#swap(this.#loading);
    }
    hasChanged ||= synced !== this.#isSynced;
    this.#isSynced = synced;
    return hasChanged;
  }

  #swap(loaded: Entries): void {
    this.#entries = loaded;
    this.#loading = undefined;
    this.#expiries.clear();
    for (const [key, { expiresAtMs }] of loaded) this.#expiries.set(key, expiresAtMs);
  }

  #applyChange(change: ChangeOrExpiry): boolean {
    const entries = this.#loading ?? this.#entries;
    const key = this.#toName(change.key);
    // A delete or touch may concern a key that has been dropped as expired.
    const value = key === undefined ? undefined : (change.value ?? entries.get(key)?.value);
    if (key === undefined || value === undefined) return false;
    if (change.kind === 'delete') entries.delete(key);
    else entries.set(key, toEntry(value, change.version, change.expiresAtMs ?? 0));
    if (this.#loading === undefined) this.#expiries.set(key, entries.get(key)?.expiresAtMs);
    return true;
  }

  #toName(key: Uint8Array): string | undefined {
    try {
      return toText(key);
    } catch {
      if (!this.#hasWarned) this.#client.scope.warn('NoriKV: a live map leaves out keys that are not UTF-8; use watch');
      this.#hasWarned = true;
      return undefined;
    }
  }

  /** Keys that are confirmed by one response cause one call of `onChange`. */
  #drop(key: string): void {
    this.#entries.delete(key);
    if (this.#isNotifying) return;
    this.#isNotifying = true;
    void Promise.resolve().then(() => {
      this.#isNotifying = false;
      this.#notify();
    });
  }

  #notify(): void {
    if (this.#closed === undefined) guarded(this.#options.onChange, (error) => this.#report('onChange failed', error));
  }

  #report(what: string, error: unknown): void {
    const { onError } = this.#options;
    const warn = (cause: unknown): void => this.#client.scope.warn(`NoriKV: ${what}: ${errorText(cause)}`);
    if (onError === undefined) warn(error);
    else guarded(() => onError(error), warn);
  }
}

/** Calls a callback of the application, and passes on what it throws or rejects with. */
const guarded = (callback: (() => unknown) | undefined, onError: (error: unknown) => void): void => {
  new Promise((resolve) => resolve(callback?.())).catch(onError);
};
