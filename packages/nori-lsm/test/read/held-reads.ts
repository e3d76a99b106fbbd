// A database whose asynchronous table reads complete only when the test releases them.
import { MemoryFileSystem } from 'nori-io/memory';
import { type Cursor, type KeyedStore, Lsm, type LsmOptions } from '../../src/index.js';
import { TestClock } from '../support.js';

export const DIR = '/db';
export const KEYS = 200;

export const keyAt = (i: number): string => `key:${String(i).padStart(4, '0')}`;
export const valueAt = (i: number): string => `${i}`.padEnd(100, '.');

/** Resolves after all pending microtasks. */
export const idle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Holds the asynchronous reads of a file system. */
export class HeldReads {
  readonly #fs: MemoryFileSystem;
  #held: (() => void)[] = [];

  constructor(fs: MemoryFileSystem) {
    this.#fs = fs;
    fs.onRead = () => new Promise<void>((resolve) => this.#held.push(resolve));
  }

  get count(): number {
    return this.#held.length;
  }

  /** Lets later reads pass. Those that are held stay held. */
  stopHolding(): void {
    this.#fs.onRead = undefined;
  }

  /** Releases the held reads in rounds until `work` settles. Returns the number of reads in each round. */
  async rounds(work: Promise<unknown> | undefined): Promise<number[]> {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => (isSettled = true));
    const counts: number[] = [];
    for (await idle(); !isSettled; await idle()) {
      if (this.count > 0) counts.push(this.count);
      for (const release of this.#held.splice(0)) release();
    }
    return counts;
  }

  /** Releases reads until `work` settles, and returns its result. */
  async run<T>(work: T | Promise<T>): Promise<T> {
    await this.rounds(Promise.resolve(work));
    return work;
  }
}

/** Writes `KEYS` entries, two to a block, interleaved over `runs` flushes. */
export const fill = async (db: Lsm, store: KeyedStore = db, runs = 1): Promise<void> => {
  for (let run = 0; run < runs; run++) {
    const indexes = Array.from({ length: KEYS }, (_, i) => i).filter((i) => i % runs === run);
    await store.batch(indexes.map((i) => ({ type: 'put', key: keyAt(i), value: valueAt(i) })));
    await db.flush();
  }
};

export const SLOW_OPTIONS = {
  dir: DIR,
  diskReads: 'async',
  concurrentReadsMax: 100,
  blockCacheBytes: 0,
  blockBytes: 256,
  memtableBytes: 1 << 20,
  bloomBitsPerKey: 20,
  autoCompact: false,
} as const;

/** Opens a filled database. It has no block cache unless `options` gives it one. */
export const openFilled = async (
  options: Partial<LsmOptions> = {},
  runs = 1,
): Promise<{ readonly db: Lsm; readonly fs: MemoryFileSystem; readonly clock: TestClock }> => {
  const fs = new MemoryFileSystem();
  const clock = new TestClock();
  const db = await Lsm.open({ ...SLOW_OPTIONS, fs, clock, ...options });
  await fill(db, db, runs);
  return { db, fs, clock };
};

export const tablesIn = async (fs: MemoryFileSystem): Promise<string[]> =>
  (await fs.readdir(DIR)).filter((name) => name.endsWith('.sst')).map((name) => `${DIR}/${name}`);

/** Completes the cursor's move. */
export const finish = async (cursor: Cursor): Promise<void> => {
  while (cursor.isUnderWay) {
    await cursor.pendingRead;
    cursor.resume();
  }
};
