// The writes of a quiet application, one at a time: heartbeats, an outbox and sessions.
import type { Rng } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { expect } from 'vitest';

const PREFIX = 'quiet:';
const DEVICES = 300;
const OUTBOX_LENGTH = 50;
const SESSION_TTL_MS = 30_000;
/** A session that expires this close to a check may be present or absent. */
const EXPIRY_MARGIN_MS = 5_000;

export class QuietWriter {
  writes = 0;
  readonly #rng: Rng;
  /** The acknowledged values. */
  readonly #values = new Map<string, string>();
  /** When each session expires, at the earliest and at the latest. Oldest first. */
  readonly #sessions = new Map<string, readonly [number, number]>();
  readonly #outbox: string[] = [];

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  async write(db: NoriClient): Promise<void> {
    const value = String(++this.writes).padEnd(100, '.');
    const put = async (key: string, options = {}) => {
      await db.put(key, value, options);
      this.#values.set(key, value);
    };
    const draw = this.#rng.next();
    if (draw < 0.5) return put(`${PREFIX}device:${this.#rng.int(DEVICES)}`);
    const id = String(this.writes).padStart(10, '0');
    if (draw < 0.6) {
      const [key, sentMs] = [`${PREFIX}session:${id}`, Date.now()];
      await put(key, { ttlMs: SESSION_TTL_MS });
      this.#sessions.set(key, [sentMs + SESSION_TTL_MS, Date.now() + SESSION_TTL_MS]);
      this.#forgetExpired();
    } else if (this.#outbox.length < OUTBOX_LENGTH) {
      this.#outbox.push(`${PREFIX}outbox:${id}`);
      await put(this.#outbox.at(-1));
    } else {
      const key = this.#outbox.shift();
      expect(await db.delete(key), key).toMatchObject({ deleted: true });
      this.#values.delete(key);
    }
  }

  /** Expects exactly the acknowledged keys that were neither deleted nor have expired. Returns their number. */
  async check(db: NoriClient): Promise<number> {
    this.#forgetExpired();
    const found = new Map<string, string>();
    for await (const { key, value } of db.scan({ prefix: PREFIX })) {
      found.set(Buffer.from(key).toString(), Buffer.from(value).toString());
    }
    for (const [key, [earliestMs]] of this.#sessions) {
      if (earliestMs < Date.now() + EXPIRY_MARGIN_MS && !found.has(key)) this.#values.delete(key);
    }
    expect(Object.fromEntries(found)).toEqual(Object.fromEntries(this.#values));
    return found.size;
  }

  #forgetExpired(): void {
    for (const [key, [, latestMs]] of this.#sessions) {
      if (latestMs > Date.now() - EXPIRY_MARGIN_MS) return;
      this.#sessions.delete(key);
      this.#values.delete(key);
    }
  }
}
