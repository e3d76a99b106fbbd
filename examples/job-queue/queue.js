// A job queue for many producers and consumers. One hash tag keeps all its keys in one shard:
//
//   jobs:{NAME}:due:TIME:RANDOM   a job that waits until TIME, or whose lease ends at TIME
//   jobs:{NAME}:dead:ID           a job that has used up its attempts
//
// A claim moves the first due job to a new key at the end of its lease. Other consumers therefore never look at jobs in
// progress, and a job comes back by itself if its consumer dies. Only that claim knows the new key, so the key is also
// the proof of the lease.
import { randomUUID } from 'node:crypto';

/**
 * @typedef {import('norikv-client').NoriClient} Db
 * @typedef {import('norikv-client').Transaction} Tx
 * @typedef {{ id: string, payload: unknown, attempts: number, error?: string }} StoredJob
 * @typedef {StoredJob & { key: string }} Job
 */

/** Times are padded, so that they sort as text. */
const TIME_DIGITS = 14;

export class JobQueue {
  #db;
  #options;

  /**
   * @param {Db} db
   * @param {string} name
   * @param {{ leaseMs?: number, attempts?: number, retryMs?: number }} options
   */
  constructor(db, name, { leaseMs = 30_000, attempts = 5, retryMs = 1000 } = {}) {
    this.#db = db;
    this.#options = { leaseMs, attempts, retryMs };
    this.duePrefix = `jobs:{${name}}:due:`;
    this.deadPrefix = `jobs:{${name}}:dead:`;
  }

  /**
   * Adds a job if `tx` commits, and returns its ID. It reads nothing, so it causes no rerun.
   * @param {Tx} tx
   * @param {unknown} payload
   */
  enqueue(tx, payload, { delayMs = 0 } = {}) {
    const id = randomUUID();
    this.#schedule(tx, { id, payload, attempts: 0 }, delayMs);
    return id;
  }

  /** @returns {Promise<Job | undefined>} the first due job, which is leased for `leaseMs` */
  async claim() {
    for (;;) {
      const { found, job } = await this.#db.transact(async (tx) => {
        const range = { prefix: this.duePrefix, lt: this.#keyAt(Date.now() + 1) };
        const [first] = (await tx.page({ ...range, limit: 1, as: 'json' })).entries;
        return { found: first !== undefined, job: first && this.#lease(tx, first.key, first.value) };
      });
      if (job || !found) return job;
    }
  }

  /**
   * Removes the job, and commits the writes of `finish` with that.
   * @param {Job} job
   * @param {(tx: Tx) => unknown} finish
   * @returns {Promise<boolean>} false if the job was claimed again, or is already settled. Nothing is written then.
   */
  complete(job, finish = () => {}) {
    return this.#db.transact(async (tx) => {
      if ((await tx.get(job.key)) === undefined) return false;
      tx.delete(job.key);
      await finish(tx);
      return true;
    });
  }

  /**
   * Schedules another attempt, after a delay that doubles each time, or moves the job to the dead letters.
   * @param {Job} job
   * @param {unknown} error
   * @returns {Promise<boolean>} as {@link complete}
   */
  fail(job, error) {
    const { id, payload, attempts } = job;
    const failed = { id, payload, attempts, error: String(error) };
    return this.complete(job, (tx) => {
      if (attempts >= this.#options.attempts) tx.putJson(this.deadPrefix + id, failed);
      else this.#schedule(tx, failed, Math.min(this.#options.retryMs * 2 ** (attempts - 1), 86_400_000));
    });
  }

  /** @type {(tx: Tx, key: string, stored: StoredJob) => Job | undefined} Undefined if the job has no attempt left. */
  #lease(tx, key, stored) {
    tx.delete(key);
    if (stored.attempts >= this.#options.attempts) {
      tx.putJson(this.deadPrefix + stored.id, { ...stored, error: 'The lease expired' });
      return undefined;
    }
    const job = { ...stored, attempts: stored.attempts + 1 };
    return { ...job, key: this.#schedule(tx, job, this.#options.leaseMs) };
  }

  /** @type {(tx: Tx, job: StoredJob, delayMs: number) => string} Returns the job's new key. */
  #schedule(tx, job, delayMs) {
    // Any other delay would give a key that never becomes due.
    if (!(Number.isFinite(delayMs) && Math.abs(delayMs) < 1e12)) throw new RangeError(`Invalid delay: ${delayMs} ms`);
    const key = `${this.#keyAt(Date.now() + Math.ceil(delayMs))}:${randomUUID()}`;
    tx.putJson(key, job);
    return key;
  }

  /** @param {number} timeMs */
  #keyAt(timeMs) {
    return this.duePrefix + String(timeMs).padStart(TIME_DIGITS, '0');
  }
}
