// A database in memory whose time passes only when a test says so.
import { MemoryFileSystem } from 'nori-io/memory';
import { VirtualClock } from 'nori-testkit';
import { expect, onTestFinished } from 'vitest';
import { inlineExecutor, Lsm } from '../../src/index.js';

export const KIB = 1024;
export const MIB = 1024 * KIB;

export const keyOf = (prefix, i) => `${prefix}${String(i).padStart(7, '0')}`;
export const times = (count, make) => Array.from({ length: count }, (_, i) => make(i));
export const put = (key, bytes, more = {}) => ({ type: 'put', key, value: new Uint8Array(bytes), ...more });
export const remove = (key) => ({ type: 'delete', key });

export class AgedDatabase {
  clock = new VirtualClock();
  fs = new MemoryFileSystem();
  db;
  #options;

  static async open(options = {}) {
    const aged = new AgedDatabase();
    aged.#options = { dir: '/db', wal: false, ...options };
    await aged.#open();
    onTestFinished(() => aged.run(aged.db.close()));
    return aged;
  }

  async #open(more = {}) {
    const { fs, clock } = this;
    this.db = await this.run(Lsm.open({ fs, clock, executor: inlineExecutor(fs), ...this.#options, ...more }));
  }

  async reopen(more) {
    await this.run(this.db.close());
    await this.#open(more);
  }

  /** Lets as little time pass as `work` needs. */
  async run(work) {
    let isDone = false;
    const done = () => {
      isDone = true;
    };
    work.then(done, done);
    while (!isDone) await this.clock.advanceAsync(1);
    return work;
  }

  async write(operations) {
    for (let i = 0; i < operations.length; i += 500) await this.run(this.db.batch(operations.slice(i, i + 500)));
  }

  flush() {
    return this.run(this.db.flush());
  }

  compact() {
    return this.run(this.db.compact());
  }

  /** @param each runs once a second */
  async pass(seconds, each) {
    for (let second = 0; second < seconds; second++) {
      await each?.(second);
      await this.clock.advanceAsync(1000);
    }
  }

  get tableBytes() {
    return this.db.stats().tableBytes;
  }

  /** Asserts that no file is touched any more, and that no timer is left that would keep a process alive. */
  async expectIdle() {
    await this.pass(120);
    const before = this.fs.stats();
    await this.clock.advanceAsync(86_400_000);
    expect(this.fs.stats()).toEqual(before);
    expect(this.clock.pending).toBe(0);
  }
}
