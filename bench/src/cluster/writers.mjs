import { setTimeout as sleep } from 'node:timers/promises';
import { keyAt, valuesOf } from './keys.mjs';
import { VALUE_BYTES } from './records.mjs';

/** @typedef {import('norikv-client').NoriClient} NoriClient */
/** @typedef {{ fromMs: number, toMs: number }} Span */

const PROBE_PAUSE_MS = 20;

/** Puts to random records, and to one key of each Raft group, whose gaps it records. */
export class Writers {
  /** @type {number[]} When each put of a record was acknowledged. */
  #acknowledgedMs = [];
  /** @type {Span} */
  longestGap = { fromMs: 0, toMs: 0 };
  /** @type {Record<string, number>} */
  errors = {};
  #isStopped = false;
  #loops;

  /** @param {NoriClient} client @param {string[]} probeKeys @param {{ records: number, callers: number }} sizes */
  constructor(client, probeKeys, { records, callers }) {
    const values = valuesOf(64, VALUE_BYTES);
    const putRecord = async () => {
      const index = Math.floor(Math.random() * records);
      await client.put(keyAt(index), values[index % values.length]);
      this.#acknowledgedMs.push(performance.now());
    };
    const probe = (key) => {
      let fromMs = performance.now();
      return async () => {
        await sleep(PROBE_PAUSE_MS);
        await client.put(key, values[0]);
        const toMs = performance.now();
        if (toMs - fromMs > this.longestGap.toMs - this.longestGap.fromMs) this.longestGap = { fromMs, toMs };
        fromMs = toMs;
      };
    };
    this.#loops = [...new Array(callers).fill(putRecord), ...probeKeys.map(probe)].map((put) => this.#repeat(put));
  }

  /** @param {() => Promise<void>} put A failed one is repeated even after the stop, so that every gap ends. */
  async #repeat(put) {
    for (let failures = 0; !this.#isStopped || failures === 1;) {
      try {
        await put();
        failures = 0;
      } catch (error) {
        failures++;
        this.errors[error.code] = (this.errors[error.code] ?? 0) + 1;
        await sleep(PROBE_PAUSE_MS);
      }
    }
  }

  /** @type {(span: Span) => number} */
  perSecond({ fromMs, toMs }) {
    return (1000 * this.#acknowledgedMs.filter((atMs) => atMs >= fromMs && atMs < toMs).length) / (toMs - fromMs);
  }

  async stop() {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }
}
