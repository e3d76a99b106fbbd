import { checkSignal } from './checks.js';
import { errorText, invalidArgument, type NoriError } from './errors.js';
import { probeExpiries } from './expiry-probe.js';
import { ExpiryTracker } from './expiry-tracker.js';
import { LoadDeadline } from './load-deadline.js';
import { RECIPE_PROGRESS_MS, type RecipeClient } from './recipe-client.js';
import type { AnyFormat, Format, GetResult, ResultBytes } from './types.js';
import { decodeValue, keyText, toEntry, toFormat, toText } from './values.js';
import { toWatchRequest } from './watch-request.js';
import type { ChangeOrExpiry, Watch, WatchBatch, WatchOptions, WatchRanges } from './watch-types.js';

/** Options of `liveMap`. */
export interface LiveMapOptions extends WatchRanges {
  /**
   * `bytes` (the default), `text` or `json`. The last two select the overload with `As`, which decodes the values. A
   * key with an invalid value is then left out, and reported to `onError`.
   */
  readonly as?: 'bytes' | undefined;
  /** Called after the contents or `stale` have changed, but not for the initial state. */
  readonly onChange?: (() => unknown) | undefined;
  /** Receives the error that ends the updates, and what `onChange` throws. Default: a warning. */
  readonly onError?: ((error: unknown) => unknown) | undefined;
  /** Closes the map. During the initial load, `liveMap` then fails with `CANCELLED`. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A copy of the watched keys in memory, by their whole key. A key that is not UTF-8 is left out, and
 * reported to `onError`.
 */
export interface LiveMap<Value = ResultBytes> extends ReadonlyMap<string, GetResult<Value>> {
  /** The contents may be out of date: the watch is not synced or has ended, or expired keys have yet to be dropped. */
  readonly stale: boolean;
  /** The error that ended the updates, such as a revoked token. */
  readonly error: NoriError | undefined;
  /** Ends the updates and the callbacks. The contents stay readable. */
  close(): void;
}

type Entries = Map<string, GetResult<unknown>>;
type Batch = WatchBatch<ChangeOrExpiry>;

/** What a map needs while its cluster has no expiry events. */
interface Fallback {
  readonly tracker: ExpiryTracker;
  readonly stopProbe: () => void;
  isLate: boolean;
  /** Set while the tracker waits for the map to catch up. */
  onSynced?: (() => void) | undefined;
}

/**
 * Applies a watch to a map. The initial state is collected aside, at the start and after each `reset`, and replaces the
 * contents with the first batch that has a cursor. Each batch is applied in one synchronous step, so readers never see
 * a part of a transaction or of a reload. Entries are replaced, never modified.
 *
 * The watch asks for expiry events. While the cluster has none, an {@link ExpiryTracker} finds the expired keys.
 */
export class WatchedMap implements LiveMap<unknown> {
  readonly #client: RecipeClient;
  readonly #options: LiveMapOptions;
  readonly #watched: WatchOptions;
  readonly #format: Format | undefined;
  /** Errors of invalid keys and values. They are reported between batches, and not before the caller has the map. */
  readonly #invalid: unknown[] = [];
  readonly #leave: () => void;
  #feed: Watch<ChangeOrExpiry>;
  #fallback: Fallback | undefined;
  /** The position of the contents. Undefined during the first load. */
  #cursor: string | undefined;
  #entries: Entries = new Map();
  #loading: Entries | undefined = new Map();
  #isSynced = false;
  #error: NoriError | undefined;
  /** Why the map was closed. */
  #closed: NoriError | true | undefined;

  /** Resolves when the map has the initial state. */
  static async open(client: RecipeClient, options: AnyFormat<LiveMapOptions>): Promise<LiveMap<unknown>> {
    const map = new WatchedMap(client, options);
    const deadline = new LoadDeadline(client.scope, (error) => map.#abort(error));
    try {
      while (map.#loading !== undefined) {
        await map.#read((batch) => {
          deadline.record(batch);
          map.#apply(batch);
        });
        if (map.#closed !== undefined) throw map.#closed;
      }
    } catch (error) {
      map.close();
      throw error;
    } finally {
      deadline.stop();
    }
    // The callbacks may refer to the variable that the caller has yet to assign.
    client.scope.clock.after(0, () => void map.#follow());
    return map;
  }

  private constructor(client: RecipeClient, options: AnyFormat<LiveMapOptions>) {
    const { onChange, onError, signal } = options;
    if ([onChange, onError].some((callback) => callback !== undefined && typeof callback !== 'function')) {
      throw invalidArgument('onChange and onError must be functions');
    }
    this.#client = client;
    this.#format = toFormat(options.as);
    this.#options = { onChange, onError };
    // The caller may reuse its arrays, and later watches need the same ranges.
    const request = toWatchRequest(options as WatchOptions);
    this.#watched = {
      ...(request.keys.length > 0 && { keys: request.keys }),
      ...(request.prefixes[0]?.length && { prefixes: request.prefixes }),
      progressIntervalMs: RECIPE_PROGRESS_MS,
    };
    this.#feed = this.#watch(undefined);
    this.#leave = client.scope.join('live map', checkSignal(signal), (error) => this.#abort(error));
  }

  get stale(): boolean {
    return !this.#isSynced || this.#fallback?.isLate === true;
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

  get(key: string): GetResult<unknown> | undefined {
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

  forEach(callback: (entry: GetResult<unknown>, key: string, map: LiveMap<unknown>) => void, thisArg?: unknown): void {
    for (const [key, entry] of this.#entries) callback.call(thisArg, entry, key, this);
  }

  #watch(cursor: string | undefined): Watch<ChangeOrExpiry> {
    const options = { ...this.#watched, initial: true, expiries: this.#fallback === undefined, cursor };
    return this.#client.watch(options, { reloads: true, isPatient: this.#cursor !== undefined });
  }

  /** Continues with a new watch, after `cursor` or with the initial state. */
  #replaceFeed(cursor?: string): void {
    void this.#feed.return();
    this.#feed = this.#watch(cursor);
  }

  /** Waits for one batch, and passes it on unless its watch has been replaced or closed. */
  async #read(onBatch: (batch: Batch) => void): Promise<void> {
    const feed = this.#feed;
    try {
      const { value } = await feed.next();
      if (value && feed === this.#feed && this.#closed === undefined) onBatch(value);
    } catch (error) {
      if (feed !== this.#feed || this.#closed !== undefined) return;
      if ((error as NoriError).code !== 'UNIMPLEMENTED' || this.#fallback !== undefined) throw error;
      this.#reload(this.#createFallback());
    }
  }

  #createFallback(): Fallback {
    const catchUp = (): Promise<void> =>
      new Promise((resolve) => {
        fallback.onSynced = resolve;
        // A new stream is synced only when it has the writes before its start. A reload replaces all keys anyway.
        if (this.#loading === undefined) this.#replaceFeed(this.#cursor);
      });
    const update = (expired: readonly string[], isLate: boolean): void => {
      const wasStale = this.stale;
      fallback.isLate = isLate;
      for (const key of expired) this.#entries.delete(key);
      if (expired.length > 0 || this.stale !== wasStale) this.#notify();
    };
    const fallback: Fallback = {
      tracker: new ExpiryTracker(this.#client, { catchUp, update }),
      stopProbe: probeExpiries(this.#client, this.#watched, () => this.#reload(undefined)),
      isLate: false,
    };
    return fallback;
  }

  /** Changes how the map learns of expiries. It loads the keys again, because earlier expiries have no event. */
  #reload(fallback: Fallback | undefined): void {
    const wasStale = this.stale;
    this.#setFallback(fallback);
    this.#isSynced = false;
    this.#loading = new Map();
    this.#replaceFeed();
    if (!wasStale) this.#notify();
  }

  #setFallback(fallback: Fallback | undefined): void {
    this.#fallback?.tracker.close();
    this.#fallback?.stopProbe();
    this.#fallback = fallback;
  }

  async #follow(): Promise<void> {
    try {
      while (this.#closed === undefined) {
        for (const error of this.#invalid.splice(0)) this.#report('A live map leaves out a key', error);
        await this.#read((batch) => this.#apply(batch) && this.#notify());
      }
    } catch (error) {
      const wasStale = this.stale;
      this.#error = error as NoriError;
      this.#stop();
      this.#report('A live map is no longer updated', error);
      if (!wasStale) this.#notify();
    }
  }

  #abort(error: NoriError): void {
    this.#closed ??= error;
    this.#stop();
  }

  #stop(): void {
    this.#isSynced = false;
    this.#leave();
    this.#setFallback(undefined);
    void this.#feed.return();
  }

  /** Returns whether readers can see a difference. */
  #apply({ changes, cursor, synced, reset }: Batch): boolean {
    const wasStale = this.stale;
    if (reset) this.#loading = new Map();
    let hasChanged = false;
    for (const change of changes) hasChanged = this.#applyChange(change) || hasChanged;
    if (this.#loading !== undefined) {
      hasChanged = cursor !== undefined;
      if (hasChanged) this.#swap(this.#loading);
    }
    this.#cursor = cursor ?? this.#cursor;
    const fallback = this.#fallback;
    // A catch-up for the tracker makes the map stale only if it is late.
    if (synced || cursor === undefined || fallback?.onSynced === undefined) this.#isSynced = synced;
    if (synced && fallback?.onSynced !== undefined) {
      fallback.onSynced();
      fallback.onSynced = undefined;
    }
    return hasChanged || this.stale !== wasStale;
  }

  #swap(loaded: Entries): void {
    this.#entries = loaded;
    this.#loading = undefined;
    this.#fallback?.tracker.clear();
    for (const [key, { expiresAtMs }] of loaded) this.#fallback?.tracker.set(key, expiresAtMs);
  }

  #applyChange(change: ChangeOrExpiry): boolean {
    const entries = this.#loading ?? this.#entries;
    const key = this.#toName(change.key);
    if (key === undefined) return false;
    const kept = change.kind === 'touch' ? entries.get(key)?.value : undefined;
    const value = change.kind === 'put' ? this.#decode(key, change.value) : kept;
    // The key may have been dropped as expired, or left out of the initial state.
    if (value === undefined && !entries.has(key)) return false;
    if (value === undefined) entries.delete(key);
    else entries.set(key, toEntry(value, change.version, change.expiresAtMs ?? 0));
    if (this.#loading === undefined) this.#fallback?.tracker.set(key, entries.get(key)?.expiresAtMs);
    return true;
  }

  #decode(key: string, value: Uint8Array): unknown {
    try {
      return decodeValue(key, value, this.#format);
    } catch (error) {
      this.#invalid.push(error);
      return undefined;
    }
  }

  #toName(key: Uint8Array): string | undefined {
    const name = toText(key);
    if (name === undefined) this.#invalid.push(invalidArgument(`Key ${keyText(key)} is not UTF-8; use watch`));
    return name;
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
