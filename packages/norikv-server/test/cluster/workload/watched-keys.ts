// One watch with expiries, over keys that are put, deleted and left to expire. It must deliver every acknowledged write
// once and in order, no write that has failed, and one event for each expiry. In the end it has the store's state.
import { type Rng, sleep } from 'nori-testkit';
import type { Version } from 'norikv-client';
import { expect } from 'vitest';
import { freshValue, isNewer, textOfVersion } from '../store-client.js';
import { FINAL_READ, type Part, SdkPart, textOf } from './part.js';

const WRITERS = 2;
const REUSED_KEYS = 12;
/** Longer than a round and all its clock jumps. */
const LONG_TTL_MS = 3_600_000;

export class WatchedKeys extends SdkPart implements Part {
  readonly progress = { put: 0, delete: 0, expire: 0, resumed: 0 };
  readonly quota = { put: 20, delete: 1, expire: 5 };
  /** How long `verify` waits for the last events. */
  catchUpMs = 60_000;
  readonly #prefix = `${this.name} watched/`;
  /** Each as `kind key version`. */
  readonly #acknowledged: string[] = [];
  readonly #delivered = new Set<string>();
  /** By value. */
  readonly #puts = new Map<string, { key: string; isShortLived: boolean; hasFailed: boolean; events: number }>();
  /** The state that the events add up to. A key that is gone keeps its version. */
  readonly #state = new Map<string, { version: Version; value?: string }>();
  /** Rejects when the watch ends or delivers a wrong event. */
  #watching!: Promise<never>;

  override async connect(): Promise<void> {
    await super.connect();
    await new Promise<void>((started, failed) => {
      this.#watching = this.#watch(started);
      this.#watching.catch(failed);
    });
  }

  async #watch(started: () => void): Promise<never> {
    const options = { prefix: this.#prefix, progressIntervalMs: 1000 };
    for (let cursor: string | undefined; ; await sleep(250)) {
      try {
        for await (const batch of this.db.watch({ ...options, cursor })) {
          started();
          for (const change of batch.changes) this.#apply(change);
          cursor = batch.cursor;
        }
        throw new Error('Watch: the stream has ended');
      } catch (error) {
        // A replica that has just moved has no history, and the others may be unreachable. Only a first batch has a
        // deadline.
        if (error.code !== 'COMPACTED') await this.attempt(Promise.reject(error));
        this.progress.resumed++;
      }
    }
  }

  #apply(change): void {
    const { version } = change;
    const kind = change.expired ? 'expire' : change.kind;
    const key = textOf(change.key);
    const event = `${kind} ${key} ${textOfVersion(version)}`;
    const before = this.#state.get(key);
    const message = `Watch: ${event} after ${JSON.stringify(before)}`;
    if (kind !== 'put') expect(before?.value, `${message} needs a value`).toBeDefined();
    if (kind === 'expire') {
      expect(version, message).toEqual(before.version);
      expect(this.#puts.get(before.value).isShortLived, `${message} must be due`).toBe(true);
    } else if (before !== undefined) expect(isNewer(version, before.version), `${message} must be newer`).toBe(true);
    const value = kind === 'put' ? textOf(change.value) : undefined;
    if (value !== undefined) {
      expect(this.#puts.get(value), message).toMatchObject({ key, events: 0 });
      this.#puts.get(value).events++;
    }
    this.#state.set(key, { version, value });
    this.#delivered.add(event);
    this.progress[kind]++;
  }

  async run(isDone: () => boolean): Promise<void> {
    const writers = Array.from({ length: WRITERS }, async () => {
      for (const rng = this.rng.fork(); !isDone(); await sleep(rng.int(60))) await this.#write(rng);
    });
    await Promise.race([Promise.all(writers), this.#watching]);
  }

  async #write(rng: Rng): Promise<void> {
    const reused = this.#prefix + rng.int(REUSED_KEYS);
    if (rng.chance(0.2)) {
      const result = await this.attempt(this.db.delete(reused));
      if (result.deleted) this.#acknowledged.push(`delete ${reused} ${textOfVersion(result.version)}`);
      return;
    }
    const value = freshValue();
    const isShortLived = rng.chance(0.5);
    // No later write hides the missing expiry of a key that is written once.
    const key = isShortLived && rng.chance(0.5) ? this.#prefix + value : reused;
    const put = { key, isShortLived, hasFailed: false, events: 0 };
    this.#puts.set(value, put);
    const options = isShortLived ? { ttlMs: rng.range(50, 1500) } : rng.pick([{}, { ttlMs: LONG_TTL_MS }]);
    const result = await this.attempt(this.db.put(key, value, options));
    put.hasFailed = result === 'failed';
    if (typeof result !== 'string') this.#acknowledged.push(`put ${key} ${textOfVersion(result.version)}`);
  }

  /** What the watch has yet to deliver. */
  async #missing(): Promise<string[]> {
    const stored = new Map<string, string>();
    for await (const { key, value } of this.db.scan({ prefix: this.#prefix, ...FINAL_READ })) {
      stored.set(textOf(key), textOf(value));
    }
    const missing = this.#acknowledged.filter((event) => !this.#delivered.has(event));
    for (const key of new Set([...stored.keys(), ...this.#state.keys()])) {
      const value = this.#state.get(key)?.value;
      if (this.#puts.get(value)?.isShortLived) missing.push(`expire ${key}`);
      else if (value !== stored.get(key)) missing.push(`the change of ${key} from ${value} to ${stored.get(key)}`);
    }
    return missing;
  }

  async verify(): Promise<void> {
    const untilMs = performance.now() + this.catchUpMs;
    let missing: string[];
    do {
      await Promise.race([sleep(250), this.#watching]);
      missing = await this.#missing();
    } while (missing.length > 0 && performance.now() < untilMs);
    expect(missing.length, `Watch: events are missing: ${missing.slice(0, 10)}`).toBe(0);
    const phantoms = [...this.#puts.values()].filter(({ hasFailed, events }) => hasFailed && events > 0);
    expect(phantoms, 'Watch: events of puts that have failed').toEqual([]);
  }
}
