// A durable FIFO job queue on nori-lsm, with at-least-once delivery.
//
//   ready:<number>    waiting jobs, in arrival order
//   leased:<number>   reserved jobs, each with the end of its lease
//   last              the number of the newest job
//
// An atomic batch moves a job, so it is always in exactly one place.
import { Lsm } from 'nori-lsm';

const key = (place, number) => `${place}:${String(number).padStart(16, '0')}`;
const encode = (value) => JSON.stringify(value);

export class JobQueue {
  #db;
  #last;
  /** The lease expiry of each reserved job. */
  #leases = new Map();
  /** Serializes operations, because each reads state and then changes it. */
  #tail = Promise.resolve();

  static async open(dir) {
    const db = await Lsm.open({ dir });
    const last = await db.getJson('last');
    const queue = new JobQueue(db, last ?? 0);
    // Only one process can open the database, so the holders of these leases are gone.
    const leased = [];
    for await (const [, job] of db.scan({ prefix: 'leased:', as: 'json' })) leased.push(job.number);
    await queue.#requeue(leased);
    return queue;
  }

  constructor(db, last) {
    this.#db = db;
    this.#last = last;
  }

  /** Adds jobs atomically. They are durable when this resolves. */
  enqueue(...payloads) {
    return this.#serialize(async () => {
      const operations = payloads.map((payload, i) => {
        const job = { number: this.#last + 1 + i, payload, attempts: 0 };
        return { type: 'put', key: key('ready', job.number), value: encode(job) };
      });
      const last = this.#last + payloads.length;
      await this.#db.batch([...operations, { type: 'put', key: 'last', value: encode(last) }]);
      this.#last = last;
    });
  }

  /** Leases the oldest job for `visibilityMs`, after which it is redelivered. Undefined if the queue is empty. */
  reserve(visibilityMs = 30_000) {
    return this.#serialize(async () => {
      const now = Date.now();
      await this.#requeue([...this.#leases].filter(([, until]) => until <= now).map(([number]) => number));
      const waiting = await this.#oldest();
      if (waiting === undefined) return undefined;
      const { number, attempts } = waiting;
      const job = { ...waiting, attempts: attempts + 1, until: Date.now() + visibilityMs };
      await this.#db.batch([
        { type: 'delete', key: key('ready', number) },
        { type: 'put', key: key('leased', number), value: encode(job) },
      ]);
      this.#leases.set(number, job.until);
      return job;
    });
  }

  /** Completes a job. Returns false if its lease expired and the job was requeued or redelivered. */
  ack(job) {
    return this.#serialize(async () => {
      const leased = await this.#db.getJson(key('leased', job.number));
      if (leased === undefined || leased.attempts !== job.attempts) return false;
      await this.#db.delete(key('leased', job.number));
      this.#leases.delete(job.number);
      return true;
    });
  }

  async close() {
    await this.#tail;
    await this.#db.close();
  }

  async #oldest() {
    for await (const [, job] of this.#db.scan({ prefix: 'ready:', limit: 1, as: 'json' })) return job;
  }

  /** Requeues leased jobs at their original positions. */
  async #requeue(numbers) {
    if (numbers.length === 0) return;
    const operations = [];
    for (const number of numbers) {
      const { until, ...job } = await this.#db.getJson(key('leased', number));
      operations.push({ type: 'delete', key: key('leased', number) });
      operations.push({ type: 'put', key: key('ready', number), value: encode(job) });
    }
    await this.#db.batch(operations);
    for (const number of numbers) this.#leases.delete(number);
  }

  #serialize(work) {
    const result = this.#tail.then(work);
    this.#tail = result.catch(() => {});
    return result;
  }
}
