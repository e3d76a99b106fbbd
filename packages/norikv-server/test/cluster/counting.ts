// Three kinds of counters that each detect a retried write that was applied twice. Callers retry until they know the
// outcome, so a count is right if no write was lost or duplicated.
import { type NoriClient, NoriError, type Version } from 'norikv-client';
import { expect } from 'vitest';
import { freshValue, textOfVersion } from './store-client.js';

/** Longer than any fault, so that every write ends with a known outcome. */
const TIMEOUT_MS = 120_000;
const options = { timeoutMs: TIMEOUT_MS };

const text = (bytes: Uint8Array | undefined): string | undefined =>
  bytes === undefined ? undefined : new TextDecoder().decode(bytes);
const codeOf = (error: unknown): string => (error instanceof NoriError ? error.code : String(error));

/** Returns true for a failed condition and rethrows any other error. */
const conditionFailed = (error: unknown): true => {
  const code = codeOf(error);
  if (code === 'VERSION_MISMATCH' || code === 'ALREADY_EXISTS') return true;
  throw error;
};

/** A number that is incremented by compare-and-set. A retry that is applied again fails its own condition. */
export class NumberCounter {
  readonly #key: string;
  #done = 0;

  constructor(name: string) {
    this.#key = `${name}/number`;
  }

  async increment(client: NoriClient): Promise<void> {
    for (;;) {
      const found = await client.get(this.#key, options);
      const condition = found === undefined ? { ifAbsent: true } : { ifVersion: found.version };
      try {
        await client.put(this.#key, String(Number(text(found?.value) ?? 0) + 1), { ...condition, ...options });
        this.#done++;
        return;
      } catch (error) {
        // Another caller won, and this write was not applied.
        conditionFailed(error);
      }
    }
  }

  async check(client: NoriClient): Promise<void> {
    const found = await client.get(this.#key, { consistency: 'linearizable', ...options });
    expect(Number(text(found?.value) ?? 0), this.#key).toBe(this.#done);
  }
}

/**
 * Slots that callers claim in order with `ifAbsent`. A retry that is applied again makes its caller claim two slots.
 */
export class SlotCounter {
  readonly #name: string;
  readonly #taken = new Map<number, string>();
  #next = 0;

  constructor(name: string) {
    this.#name = `${name}/slots`;
  }

  #key(slot: number): string {
    // The hash tag keeps a counter's slots in one shard.
    return `{${this.#name}}${slot}`;
  }

  async increment(client: NoriClient): Promise<void> {
    const value = freshValue();
    for (let slot = this.#next; ; slot++) {
      try {
        await client.put(this.#key(slot), value, { ifAbsent: true, ...options });
      } catch (error) {
        if (conditionFailed(error)) continue;
      }
      expect(this.#taken.has(slot), `${this.#key(slot)} was given away twice`).toBe(false);
      this.#taken.set(slot, value);
      this.#next = Math.max(this.#next, slot + 1);
      return;
    }
  }

  async check(client: NoriClient): Promise<void> {
    const found: string[] = [];
    for (let slot = 0; ; slot++) {
      const one = await client.get(this.#key(slot), { consistency: 'linearizable', ...options });
      if (one === undefined) break;
      found.push(text(one.value)!);
    }
    expect(found, this.#name).toEqual(found.map((_, slot) => this.#taken.get(slot)));
    expect(this.#taken.size, this.#name).toBe(found.length);
  }
}

/**
 * A key that a single caller writes and deletes unconditionally. A put that is applied twice leaves another version
 * than its response reported, and a delete that is applied twice reports a missing key.
 */
export class ToggledKey {
  readonly #key: string;
  #last: { readonly value: string; readonly version: Version } | undefined;

  constructor(name: string) {
    this.#key = `${name}/toggled`;
  }

  async increment(client: NoriClient): Promise<void> {
    if (this.#last !== undefined) {
      const { deleted } = await client.delete(this.#key, options);
      expect(deleted, `${this.#key} was there to be deleted`).toBe(true);
    }
    for (const value of [freshValue(), freshValue()]) {
      const { version } = await client.put(this.#key, value, options);
      this.#last = { value, version };
    }
    await this.check(client);
  }

  async check(client: NoriClient): Promise<void> {
    if (this.#last === undefined) return;
    const { value, version } = this.#last;
    const found = await client.get(this.#key, { consistency: 'linearizable', ...options });
    const seen = found === undefined ? 'nothing' : `${text(found.value)} ${textOfVersion(found.version)}`;
    expect(seen, this.#key).toBe(`${value} ${textOfVersion(version)}`);
  }
}
