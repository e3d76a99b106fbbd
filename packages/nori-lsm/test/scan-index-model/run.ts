// A database with scan indexes on a simulated disk, its model, and the steps that change them.
import { MemoryFileSystem } from 'nori-io/memory';
import { SSTableWriter } from 'nori-sstable';
import type { Rng } from 'nori-testkit';
import { expect } from 'vitest';
import { type KeyedStore, Lsm, type Snapshot } from '../../src/index.js';
import { randomOptions } from '../metamorphic/options.js';
import { hardKeys, hex, Model, TestClock, utf8 } from '../support.js';
import { countTorn, damageScanIndex, readScanIndexes, SCAN_INDEX_FAULTS } from './faults.js';

const DIR = '/db';
const TTL_MS_MAX = 100;
/** The horizon lags by this much, so that some entries have expired and may not be dropped. */
const HORIZON_LAG_MS = 30;

export const unhex = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'hex'));

/** Keys without their prefix, as hex. Fixed widths make the tables of a run look alike. */
const drawSuffixes = (rng: Rng): string[] => {
  // A key block holds only a few of these, so the versions of a key often span two blocks.
  if (rng.chance(0.25)) return Array.from({ length: 6 }, () => hex(rng.bytes(800)));
  const count = rng.pick([4, 30, 30, 300]);
  if (rng.chance(0.25)) return Array.from({ length: count }, (_, i) => hex(utf8(`user:${1_000_000 + 7 * i}`)));
  // Ties in the first bytes, trailing zeros, and keys that are longer than a key block.
  const ties = ['', '00', '0000', '00000000', '0000000000', 'ffffffff', 'ffffffff00', 'ffffffffff'];
  const long = rng.chance(0.15) ? ['61'.repeat(5000), `${'61'.repeat(5000)}00`, hex(rng.bytes(5000))] : [];
  return [...new Set([...hardKeys(rng, count).map(hex), ...ties, ...long])];
};

const drawPrefixes = (rng: Rng, areMany: boolean): string[] => {
  const length = rng.pick(areMany ? [1, 2, 2, 7] : [0, 1, 2, 2, 2, 5]);
  // A cursor uses no directory if only some of its prefixes start with the escaped byte 255.
  const bytes = areMany && rng.chance(0.8) ? [0, 1, 2, 3, 254] : [0, 1, 2, 254, 255, 255];
  const draw = (): string => hex(Uint8Array.from({ length }, () => rng.pick(bytes)));
  return [...new Set(Array.from({ length: rng.pick(areMany ? [8, 24] : [2, 5, 24]) }, draw))];
};

/** One run. Keys are hex strings, whose order is that of their bytes, so the model needs no code of the database. */
export class Run {
  readonly rng: Rng;
  readonly prefixes: readonly string[];
  readonly suffixes: readonly string[];
  readonly model = new Model();
  readonly snapshots: { readonly snapshot: Snapshot; readonly model: Model }[] = [];
  readonly clock = new TestClock();
  /** Counts an event that the runs exist to reach. */
  readonly count: (event: string, times?: number) => void;
  /** Key directories need several prefixes, room in the cache, and runs that stay in L0. */
  readonly wantsDirectories: boolean;
  db!: Lsm;
  /** The database, or a keyspace of it. */
  store!: KeyedStore;
  /** In a run without faults, the database must discard no scan index. */
  readonly #hasFaults: boolean;
  readonly #isWindows: boolean;
  readonly #keyspace: string | undefined;
  readonly #valueBytes: readonly number[];
  readonly #ttlShare: number;
  readonly #formerScanIndexes: Uint8Array[] = [];
  readonly #formerDirectories: Uint8Array[] = [];
  #fs: MemoryFileSystem;

  constructor(rng: Rng, count: Run['count'], wantsDirectories: boolean, platform?: 'posix' | 'windows') {
    this.#fs = new MemoryFileSystem({ platform });
    this.#isWindows = platform === 'windows';
    this.wantsDirectories = wantsDirectories;
    this.rng = rng;
    this.count = count;
    this.prefixes = drawPrefixes(rng, wantsDirectories);
    this.suffixes = drawSuffixes(rng);
    this.#hasFaults = rng.chance(0.75);
    this.#keyspace = rng.pick([undefined, undefined, 'default', 'own']);
    this.#valueBytes = rng.pick([[8], [0, 1, 8, 40], [0, 8, 8, 255, 256, 1000]]);
    this.#ttlShare = rng.pick([0, 0.02, 0.4]);
  }

  /** Entries that expire at or before this time may have been dropped. */
  get horizonMs(): number {
    return this.clock.nowMs - HORIZON_LAG_MS;
  }

  async open(): Promise<void> {
    const { rng, clock } = this;
    const delays = rng.fork();
    // Reads complete out of order.
    this.#fs.onRead = async () => {
      for (let turns = delays.int(8); turns > 0; turns--) await undefined;
    };
    this.db = await Lsm.open({
      ...randomOptions(rng, { wal: true, clock }),
      dir: DIR,
      fs: this.#fs,
      durability: 'sync',
      paceBackground: false,
      memtableBytes: rng.pick([16_384, 262_144]),
      tableBytes: rng.pick([2048, 16_384, 1 << 20]),
      diskReads: rng.pick(['sync', 'async'] as const),
      keyFiles: rng.pick(['always', 'always', 'always', 'always', 'auto', 'never'] as const),
      maxOpenFiles: rng.pick([4, 1000]),
      expiry: { readNowMs: () => clock.nowMs, durableNowMs: () => this.horizonMs },
      ...(this.wantsDirectories && { keyFiles: 'always', blockCacheBytes: 1 << 20, l0Trigger: 6, l0Stop: 12 }),
    });
    this.store = this.#keyspace === 'own' ? await this.db.openKeyspace('own') : this.db;
    if (this.#keyspace !== undefined) await (await this.db.openKeyspace('other')).put(unhex(this.key()), 'foreign');
  }

  /** @throws Error if a bad scan index has counted as damage, or a good one as bad */
  async close(): Promise<void> {
    const { keyFiles, keyDirectories, backgroundError } = this.db.stats();
    this.count('built', keyFiles.built);
    this.count('discarded', keyFiles.discarded);
    this.count('directory discarded', keyDirectories.discarded);
    expect(this.store.damage()).toEqual([]);
    // On Windows, a discarded file keeps its name while the build of a key directory reads it. The next scan retries.
    expect(keyFiles.failedBuilds).toBeLessThanOrEqual(this.#isWindows ? keyFiles.discarded : 0);
    expect(backgroundError).toBeUndefined();
    if (!this.#hasFaults) expect(keyFiles.discarded).toBe(0);
    this.snapshots.length = 0;
    await this.db.close();
  }

  /** A whole key. A few are shorter than a prefix. */
  key(): string {
    const { rng } = this;
    const prefix = rng.pick(this.prefixes);
    return rng.chance(0.01) ? prefix.slice(0, -2) : prefix + rng.pick(this.suffixes);
  }

  /** A step that may also happen while cursors are open. */
  async change(): Promise<void> {
    const roll = this.rng.int(100);
    if (roll < 50) await this.write();
    else if (roll < 58) await this.store.deleteRange(this.#deleteModelRange());
    else if (roll < 66) await this.#ingest();
    else if (roll < 70) await this.db.compact();
    else if (roll < 76) await this.db.buildKeyFiles();
    else if (roll < 79) await this.db.scrub();
    else if (roll < 85) await this.#writeVersions();
    else await this.#damage('while open');
  }

  async write(flushes: boolean = this.rng.chance(0.6)): Promise<void> {
    const { rng, model, clock } = this;
    const deleteShare = rng.pick([0, 0.2, 0.2, 0.9]);
    const operations = Array.from({ length: rng.pick([1, 8, 40, 2 * this.suffixes.length]) }, () => {
      const key = unhex(this.key());
      if (rng.chance(deleteShare)) {
        model.delete(key);
        return { type: 'delete', key } as const;
      }
      const [value, ttlMs] = [this.#value(), this.#ttlMs()];
      model.put(key, value, ttlMs && clock.nowMs + ttlMs);
      return { type: 'put', key, value, ...(ttlMs > 0 && { ttlMs }) } as const;
    });
    await this.store.batch(operations);
    if (flushes) await this.db.flush();
  }

  /** Reopens the database under other options, often after a power loss in a flush, a compaction or a build. */
  async restart(): Promise<void> {
    const { rng, db } = this;
    const fs = this.#fs;
    if (rng.chance(0.6)) await db.buildKeyFiles();
    if (this.#hasFaults && rng.chance(0.4)) {
      let operations = rng.int(30);
      fs.onOperation = () => {
        if (operations-- === 0) this.#fs = fs.crash(rng);
      };
      await rng.pick<() => Promise<unknown>>([() => db.flush(), () => db.compact(), () => db.buildKeyFiles()])();
      fs.onOperation = undefined;
      if (this.#fs === fs) this.#fs = fs.crash(rng);
      this.count('torn by a power loss', await countTorn(fs, this.#fs, DIR));
    }
    await this.close();
    if (this.#fs === fs) await this.#damage('while closed');
    await this.open();
    // Otherwise the scan indexes are opened during the next steps.
    if (rng.chance(0.6)) await this.db.buildKeyFiles();
  }

  /** Snapshots keep several versions of a key in one table. */
  async #writeVersions(): Promise<void> {
    for (let left = this.rng.range(1, 3); left > 0; left--) {
      this.snapshots.push({ snapshot: this.store.snapshot(), model: this.model.copy() });
      await this.write(left === 1);
    }
  }

  /** Unique unless it is very short, and compressible. */
  #value(): Uint8Array {
    const { rng } = this;
    const value = new Uint8Array(rng.chance(0.0005) ? 70_000 : rng.pick(this.#valueBytes));
    value.set(rng.bytes(Math.min(6, value.length)));
    return value;
  }

  #ttlMs(): number {
    return this.rng.chance(this.#ttlShare) ? this.rng.range(1, TTL_MS_MAX) : 0;
  }

  /** Deletes a range from the model, within one prefix or across several, and returns it. */
  #deleteModelRange(): { readonly gte: Uint8Array; readonly lte: Uint8Array } {
    const { rng, model } = this;
    const prefix = rng.pick(this.prefixes);
    const end = (): string => (rng.chance(0.8) ? prefix + rng.pick(this.suffixes) : this.key());
    const [first, last] = [end(), end()].sort() as [string, string];
    for (const key of model.entries.keys()) if (key >= first && key <= last) model.entries.delete(key);
    return { gte: unhex(first), lte: unhex(last) };
  }

  async #ingest(): Promise<void> {
    const { rng, model, clock } = this;
    const options = rng.chance(0.5) ? { replace: this.#deleteModelRange() } : {};
    const path = `/${hex(rng.bytes(8))}.sst`;
    const writer = SSTableWriter.createSync({ fs: this.#fs, path, blockBytes: 256 });
    const keys = new Set(Array.from({ length: rng.pick([3, 60]) }, () => this.key()));
    for (const key of [...keys].sort().map(unhex)) {
      // The database overrides the stored sequence numbers, whether they are lower or higher than its own.
      const sequence = rng.pick([1, 2 ** 40]);
      if (rng.chance(0.15)) {
        writer.add(key, sequence, 2, 0, new Uint8Array(0));
        model.delete(key);
        continue;
      }
      const [value, ttlMs] = [this.#value(), this.#ttlMs()];
      writer.add(key, sequence, 1, ttlMs && clock.nowMs + ttlMs, value);
      model.put(key, value, ttlMs && clock.nowMs + ttlMs);
    }
    writer.finishSync();
    await this.store.ingest([path], options);
    if (rng.chance(0.5)) await this.db.buildKeyFiles();
  }

  async #damage(when: string): Promise<void> {
    if (!this.#hasFaults) return;
    const { rng } = this;
    const files = await readScanIndexes(this.#fs, DIR);
    this.#formerScanIndexes.push(...files.values());
    const directories = await readScanIndexes(this.#fs, DIR, '.kdir');
    this.#formerDirectories.push(...directories.values());
    for (const path of directories.keys()) {
      await damageScanIndex(this.#fs, path, rng.pick(SCAN_INDEX_FAULTS), this.#formerDirectories, rng);
    }
    let turn = rng.int(SCAN_INDEX_FAULTS.length);
    for (const path of rng.shuffle([...files.keys()]).slice(0, rng.pick([1, 5, 20, 20]))) {
      const fault = SCAN_INDEX_FAULTS[turn++ % SCAN_INDEX_FAULTS.length]!;
      if (await damageScanIndex(this.#fs, path, fault, this.#formerScanIndexes, rng)) this.count(`${fault} ${when}`);
    }
  }
}
