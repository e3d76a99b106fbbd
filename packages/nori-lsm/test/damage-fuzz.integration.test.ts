// Damages tables anywhere, repairs the reported key prefixes in random order, and crashes in between. A read must
// return what the model says, or fail on a key that the damage report contains.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { compareKeys } from '../src/base/bytes.js';
import { inlineExecutor, Lsm, type LsmOptions, WriteBatch } from '../src/index.js';
import { contains, damagedRanges, flipBit, idle, readTable, writeTable } from './damage-support.js';
import { Device } from './device-support.js';
import { DIR, FOREVER, namesOf } from './faults-support.js';
import { hex, Model, smallOptions, withSeed } from './support.js';

const GROUPS = [0, 1, 2, 3, 4];
const KEYS = 24;
const SEEDS = roundsFromEnv(3, 20, 'NORI_SEEDS');

const keyOf = (group: number, i: number): Uint8Array => Uint8Array.of(0, group, 1, i, 7);
const prefixOf = (group: number): Uint8Array => Uint8Array.of(0, group);
const bytesOf = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'hex'));

class Run {
  readonly #rng: Rng;
  readonly #options: Omit<LsmOptions, 'dir'>;
  readonly #model = new Model();
  readonly #unreadable = new Set<string>();
  readonly #device = Device.changing();
  #fs = new MemoryFileSystem();
  #db!: Lsm;
  #files = 0;
  failedReads = 0;

  constructor(seed: number) {
    const rng = new Rng(seed);
    this.#rng = rng;
    this.#options = {
      ...smallOptions(rng),
      blockBytes: rng.pick([64, 256]),
      compression: rng.pick(['none', 'lz4'] as const),
      diskReads: rng.pick(['async', 'sync', 'auto'] as const),
      wal: false,
      tolerateDamage: true,
    };
  }

  async run(): Promise<void> {
    const rng = this.#rng;
    await this.#open();
    for (let round = 0; round < 3; round++) {
      for (let i = rng.range(1, 4); i > 0; i--) await this.#write();
      for (let i = rng.range(1, 2); i > 0; i--) await this.#damage();
      for (let step = 0; step < 6; step++) {
        const group = rng.pick(GROUPS);
        const steps = [
          () => this.#write(),
          () => this.#replace(group),
          () => this.#crash(),
          () => this.#db.scrub({ start: rng.next() }),
          () => this.#check(group),
          () => this.#check(group),
        ];
        await rng.pick(steps)();
      }
    }
    await this.#repairAll();
    await this.#db.close();
  }

  async #open(): Promise<void> {
    const fs = this.#fs;
    const device = { fs: this.#device.below(fs), clock: this.#device.delay(systemClock) };
    this.#db = await Lsm.open({ ...this.#options, dir: DIR, ...device, executor: inlineExecutor(fs) });
  }

  /** Ignores stalls, as a state machine with its own log may. */
  async #write(): Promise<void> {
    const rng = this.#rng;
    const batch = new WriteBatch();
    for (let i = rng.range(5, 60); i > 0; i--) {
      const [key, value] = [keyOf(rng.pick(GROUPS), rng.int(KEYS)), rng.bytes(rng.int(40))];
      if (rng.chance(0.15)) {
        batch.delete(key);
        this.#model.delete(key);
      } else {
        batch.put(key, value, 0);
        this.#model.put(key, value);
      }
    }
    this.#db.apply(batch);
    await this.#db.flush();
  }

  async #damage(): Promise<void> {
    const rng = this.#rng;
    // A compaction output that is damaged before its installation is only an orphan.
    await idle(this.#fs);
    const names = (await namesOf(this.#fs, /\.sst$/)).filter((name) => !this.#unreadable.has(`${DIR}/${name}`));
    if (names.length === 0) return;
    const path = `${DIR}/${rng.pick(names)}`;
    const size = (await this.#fs.stat(path))?.sizeBytes ?? 0;
    if (size === 0) return;
    const kind = rng.int(10);
    if (kind === 0) await this.#fs.unlink(path);
    else if (kind === 1) {
      this.#fs.inject({ on: 'read', path, times: FOREVER });
      this.#unreadable.add(path);
    } else {
      if (kind > 2) flipBit(this.#fs, path, rng.int(size));
      const file = await this.#fs.open(path, 'write');
      if (kind === 2) await file.truncate(rng.int(size));
      await file.datasync();
      await file.close();
    }
  }

  /** Crashes during a random one of the next file operations, or after them. */
  async #crash(): Promise<void> {
    const fs = this.#fs;
    let left = this.#rng.int(40);
    let crashed: MemoryFileSystem | undefined;
    fs.onOperation = () => {
      if (left-- === 0) crashed = fs.crash(this.#rng);
    };
    // The replacement has the model's keys, so the crash may keep or lose it.
    await this.#replace(this.#rng.pick(GROUPS));
    await idle(fs);
    left = -1;
    this.#fs = crashed ?? fs.crash(this.#rng);
    await this.#db.close();
    await this.#open();
  }

  #entriesOf(group: number): [string, string][] {
    return this.#model.list(0).filter(([key]) => key.startsWith(hex(prefixOf(group))));
  }

  async #replace(group: number): Promise<void> {
    const entries = this.#entriesOf(group).map((entry) => entry.map(bytesOf));
    const path = writeTable(this.#fs, `/data/${this.#files++}.sst`, entries);
    await this.#db.ingest([path], { replace: { prefix: prefixOf(group) } });
  }

  #isDamaged(group: number): boolean {
    return damagedRanges(this.#db).some(
      ({ gte, lt }) =>
        compareKeys(gte, prefixOf(group + 1)) < 0 && (lt === undefined || compareKeys(prefixOf(group), lt) < 0),
    );
  }

  async #check(group: number): Promise<void> {
    const db = this.#db;
    const attempt = async (read: () => Promise<unknown>, expected: unknown, mayFail: () => boolean): Promise<void> => {
      let found: unknown;
      try {
        found = await read();
      } catch (error) {
        this.failedReads++;
        expect(error).toMatchObject({ code: expect.stringMatching(/^LSM_(CORRUPT|MISSING)_TABLE$/) });
        expect(mayFail(), String((error as Error).stack)).toBe(true);
        return;
      }
      expect(found).toEqual(expected);
    };
    const checkKey = async (i: number): Promise<void> => {
      const key = keyOf(group, i);
      const get = async () => (i % 2 === 0 ? db.getSync(key) : db.get(key));
      const isReported = () => damagedRanges(db).some((range) => contains(range, key));
      await attempt(() => get().then((value) => value && hex(value)), this.#model.get(key, 0), isReported);
    };
    await Promise.all(Array.from({ length: KEYS }, (_, i) => checkKey(i)));
    const entries = this.#entriesOf(group);
    const isDamaged = () => this.#isDamaged(group);
    await attempt(() => this.#scan(group, false), entries, isDamaged);
    await attempt(() => this.#scan(group, true), entries.toReversed(), isDamaged);
    await attempt(() => this.#export(group), entries, isDamaged);
  }

  /** Seeks an unbounded cursor, whose sources include the tables of all other groups. */
  async #scan(group: number, reverse: boolean): Promise<string[][]> {
    const cursor = this.#db.cursor({ reverse, unpositioned: true, asyncReads: true });
    const found: string[][] = [];
    try {
      if (reverse) cursor.seek(keyOf(group, KEYS), prefixOf(group));
      else cursor.seek(prefixOf(group), prefixOf(group + 1));
      for (; ; cursor.next()) {
        for (; cursor.isUnderWay; cursor.resume()) await cursor.pendingRead;
        if (!cursor.valid) return found;
        found.push([hex(cursor.key), hex(cursor.value)]);
      }
    } finally {
      cursor.close();
    }
  }

  async #export(group: number): Promise<string[][]> {
    const { tables } = await this.#db.exportTables(`/data/export-${this.#files++}`, { prefix: prefixOf(group) });
    return tables.flatMap(({ path }) => readTable(this.#fs, path).map((entry) => entry.map(hex)));
  }

  async #repairAll(): Promise<void> {
    await this.#db.scrub();
    // A repaired group must be readable, while its neighbours are still damaged.
    for (const group of this.#rng.shuffle([...GROUPS])) {
      if (!this.#isDamaged(group)) continue;
      await this.#replace(group);
      expect(this.#isDamaged(group)).toBe(false);
      await this.#check(group);
    }
    expect(this.#db.damage()).toEqual([]);
    // The removal must not wait for a backoff.
    await idle(this.#fs);
    expect((await this.#db.verify()).problems).toEqual([]);
    await this.#db.compact();
    expect(this.#db.backgroundError).toBeUndefined();
    for (const group of GROUPS) await this.#check(group);
  }
}

test('damage anywhere gives no wrong value, and replacing the reported ranges removes it', async () => {
  const seeds = Array.from({ length: process.env.NORI_SEED ? 1 : SEEDS }, (_, i) => seedFromEnv() + i);
  let failedReads = 0;
  for (const seed of seeds) {
    const run = new Run(seed);
    await withSeed(seed, () => run.run());
    failedReads += run.failedReads;
  }
  if (seeds.length > 1) expect(failedReads).toBeGreaterThan(0);
}, 300_000);
