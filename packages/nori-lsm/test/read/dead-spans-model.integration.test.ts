// Compares cursors with a model, in a database whose keys are mostly dead, so that they record and use many spans.
import { MemoryFileSystem } from 'nori-io/memory';
import { SSTableWriter } from 'nori-sstable';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { type BatchOperation, type Cursor, Lsm, type MergedCursor, type Snapshot } from '../../src/index.js';
import { TestClock, text, utf8, withSeed } from '../support.js';

const RUNS = process.env.NORI_SEED === undefined ? roundsFromEnv(16, 400) : 1;
const STEPS = 200;
const PREFIXES = ['a', 'b', 'c'];
const KEYS = 240;
const ALL = Number.POSITIVE_INFINITY;

const suffixOf = (i: number): string => String(i).padStart(3, '0');

/** The last point write of a key. Without a value, it is a delete. */
interface Entry {
  readonly write: number;
  readonly value?: string;
  readonly expiresAtMs?: number;
  readonly isInDeletedRange?: boolean;
}

interface State {
  readonly entries: ReadonlyMap<string, Entry>;
  readonly writes: number;
}

/** An open cursor, which other steps interrupt. */
interface Scan {
  readonly cursor: Cursor | MergedCursor;
  /** Positions the cursor. Returns the keys of its range, in its order. */
  position(): string[];
  row(): string;
  /** The key's row, or undefined. `either`: the cursor may omit the key. */
  expected(key: string): string | undefined | 'either';
  keys: string[];
  rows: string[];
  /** The clock's range since the cursor was positioned. */
  earliestMs: number;
  latestMs: number;
}

class Run {
  readonly #rng: Rng;
  readonly #fs = new MemoryFileSystem();
  readonly #clock = new TestClock();
  readonly #entries = new Map<string, Entry>();
  readonly #snapshots: (State & { readonly snapshot: Snapshot })[] = [];
  readonly #scans = new Set<Scan>();
  /** How far the time of some keys is behind the clock. */
  readonly #skewMs: number;
  readonly #prefixes: readonly string[];
  #db!: Lsm;
  #writes = 0;
  /** Flushes and compactions may have dropped the entries that expire up to here. */
  #droppedToMs = 0;

  constructor(rng: Rng) {
    this.#rng = rng;
    this.#skewMs = rng.pick([0, 0, 0, -20]);
    this.#prefixes = rng.chance(0.5) ? PREFIXES : ['b'];
  }

  async perform(): Promise<void> {
    const rng = this.#rng;
    const clock = this.#clock;
    await this.#fs.mkdir('/tables');
    const readNowMs = (key: Uint8Array): number => clock.nowMs + this.#skewOf(text(key)!);
    this.#db = await Lsm.open({
      dir: '/db',
      fs: this.#fs,
      clock,
      wal: rng.chance(0.5),
      autoCompact: false,
      l0Stop: 1000,
      blockBytes: 256,
      tableBytes: rng.pick([1024, 65_536]),
      blockCacheBytes: rng.pick([0, 1 << 20]),
      diskReads: rng.pick(['sync', 'async'] as const),
      keyFiles: rng.pick(['always', 'never'] as const),
      ...(this.#skewMs !== 0 && { expiry: { readNowMs, durableNowMs: () => clock.nowMs + this.#skewMs } }),
    });
    const steps: [weight: number, step: () => unknown][] = [
      [6, () => this.#write(this.#someKeys(KEYS).map((key) => ({ type: 'delete', key })))],
      [4, () => this.#write(this.#someKeys(KEYS).map((key) => this.#put(key, rng.range(1, 30))))],
      [2, () => this.#write(this.#someKeys(KEYS).map((key) => this.#put(key)))],
      [8, () => this.#write(this.#someKeys(2).map((key) => this.#put(key, rng.pick([undefined, 10]))))],
      [3, () => this.#write(this.#someKeys(2).map((key) => ({ type: 'delete', key })))],
      [1, () => this.#overwrite()],
      [4, () => this.#positionDuringScan()],
      [2, () => this.#writeDuringScan()],
      [1, () => this.#ingestDuringScans()],
      [2, () => this.#consumeDuringScan()],
      [2, () => this.#compactDuringScan()],
      [2, () => this.#deleteRange()],
      [1, () => this.#ingest()],
      [2, () => this.#maintain(() => this.#db.flush())],
      [1, () => this.#maintain(() => this.#db.compact())],
      [5, () => this.#moveClock(rng.range(-30, 45))],
      [3, () => this.#renewSnapshot()],
      [24, () => this.#scan()],
      [5, () => this.#scans.size < 4 && this.#open()],
      [16, () => this.#scans.size > 0 && this.#advance(rng.pick([...this.#scans]), rng.range(1, 30))],
    ];
    const choices = steps.flatMap(([weight, step]) => new Array<() => unknown>(weight).fill(step));
    for (let i = 0; i < STEPS; i++) await rng.pick(choices)();
    for (const { snapshot } of this.#snapshots) snapshot.close();
    await this.#db.close();
  }

  #skewOf(key: string): number {
    return Number(key.slice(1)) % 50 < 40 ? this.#skewMs : 0;
  }

  /** Consecutive keys. */
  #someKeys(most: number): string[] {
    const rng = this.#rng;
    const count = rng.range(1, most);
    const from = rng.int(KEYS - count + 1);
    const prefix = rng.pick(this.#prefixes);
    return Array.from({ length: count }, (_, i) => prefix + suffixOf(from + i));
  }

  #put(key: string, ttlMs?: number): BatchOperation {
    return { type: 'put', key, value: `${this.#writes}.${this.#rng.int(1000)}`, ...(ttlMs && { ttlMs }) };
  }

  async #write(operations: BatchOperation[]): Promise<void> {
    await this.#db.batch(operations);
    const write = ++this.#writes;
    for (const { key, value, ttlMs } of operations as { key: string; value?: string; ttlMs?: number }[]) {
      const expiry = ttlMs && { expiresAtMs: this.#clock.nowMs + ttlMs };
      this.#entries.set(key, value === undefined ? { write } : { write, value, ...expiry });
    }
  }

  /** Leaves many versions of one key. Without a snapshot, a write could replace the previous one in place. */
  async #overwrite(): Promise<void> {
    const [key] = this.#someKeys(1) as [string];
    const renewAt = this.#rng.int(60);
    for (let i = this.#rng.range(10, 60); i > 0; i--) {
      const snapshot = this.#db.snapshot();
      await this.#write([this.#rng.chance(0.8) ? this.#put(key) : { type: 'delete', key }]);
      snapshot.close();
      if (i === renewAt) this.#renewSnapshot();
    }
  }

  #allKeys(): string[] {
    return this.#prefixes.flatMap((prefix) => Array.from({ length: KEYS }, (_, i) => prefix + suffixOf(i)));
  }

  async #positionDuringScan(): Promise<void> {
    const scan = this.#open();
    for (let i = 0; i < 8; i++) {
      for (let moves = this.#rng.int(12); moves > 0; moves--) scan.cursor.resume();
      this.#position(scan);
    }
    while (scan.cursor.valid || scan.cursor.isUnderWay) {
      if (scan.cursor.valid) scan.cursor.next();
      else await scan.cursor.pendingRead;
      scan.cursor.resume();
    }
    this.#position(scan);
    await this.#advance(scan, ALL);
    await this.#scan();
  }

  /** The spans are forgotten after some sources of a cursor have sought past one, and before the others have. */
  async #ingestDuringScans(): Promise<void> {
    await this.#write(this.#allKeys().map((key) => this.#put(key)));
    await this.#maintain(() => this.#db.flush());
    await this.#write(this.#allKeys().map((key) => ({ type: 'delete', key })));
    for (let i = 0; i < 2; i++) await this.#scan();
    const scans = Array.from({ length: 12 }, () => this.#open());
    for (const { cursor } of scans) for (let moves = this.#rng.int(8); moves > 0; moves--) cursor.resume();
    await this.#ingest();
    for (const scan of scans) await this.#advance(scan, ALL);
  }

  /** The cursor misses the write, which may be in a sealed memtable by the time the cursor passes its key. */
  async #writeDuringScan(): Promise<void> {
    await this.#write(this.#allKeys().map((key) => ({ type: 'delete', key })));
    if (this.#rng.chance(0.7)) await this.#maintain(() => this.#db.flush());
    const scan = this.#open();
    await this.#write(this.#someKeys(1).map((key) => this.#put(key)));
    const flush = this.#rng.chance(0.5) && this.#maintain(() => this.#db.flush());
    await Promise.all([this.#advance(scan, ALL), flush]);
    await this.#scan();
  }

  /** Later cursors extend and join the spans, while an older one still has to see their keys. */
  async #consumeDuringScan(): Promise<void> {
    const keys = this.#allKeys().filter((key) => key.startsWith('b'));
    await this.#write(keys.map((key) => this.#put(key)));
    await this.#write(keys.splice(0, 40).map((key) => ({ type: 'delete', key })));
    const scan = this.#open();
    await this.#write(keys.map((key) => ({ type: 'delete', key })));
    await this.#scan();
    this.#position(scan);
    await this.#advance(scan, ALL);
  }

  /** Compaction removes a deleted key and its tombstone from between expired keys. An older cursor still has the key. */
  async #compactDuringScan(): Promise<void> {
    for (const { snapshot } of this.#snapshots.splice(0)) snapshot.close();
    await this.#write(this.#allKeys().map((key) => this.#put(key, 10)));
    const live = this.#someKeys(1);
    await this.#write(live.map((key) => this.#put(key)));
    this.#moveClock(10);
    const scan = this.#open();
    await this.#scan();
    this.#moveClock(-10);
    await this.#write(live.map((key) => ({ type: 'delete', key })));
    await this.#maintain(() => this.#db.compact());
    this.#moveClock(10);
    for (let i = 0; i < 2; i++) await this.#scan();
    this.#position(scan);
    await this.#advance(scan, ALL);
  }

  async #deleteRange(): Promise<void> {
    const keys = this.#someKeys(KEYS);
    await this.#db.deleteRange({ gte: keys[0]!, lte: keys.at(-1)! });
    for (const key of keys) {
      const entry = this.#entries.get(key);
      if (entry !== undefined) this.#entries.set(key, { ...entry, isInDeletedRange: true });
    }
  }

  async #ingest(): Promise<void> {
    const write = ++this.#writes;
    const path = `/tables/${write}.sst`;
    const keys = this.#someKeys(3);
    const writer = SSTableWriter.createSync({ fs: this.#fs, path });
    for (const key of keys) writer.add(utf8(key), 1, 1, 0, utf8(`${write}`));
    writer.finishSync();
    await this.#maintain(() => this.#db.ingest([path]));
    for (const key of keys) this.#entries.set(key, { write, value: `${write}` });
  }

  async #maintain(work: () => Promise<unknown>): Promise<void> {
    this.#droppedToMs = Math.max(this.#droppedToMs, this.#clock.nowMs);
    await work();
    await this.#db.buildKeyFiles();
  }

  #moveClock(ms: number): void {
    const nowMs = (this.#clock.nowMs += ms);
    for (const scan of this.#scans) {
      scan.earliestMs = Math.min(scan.earliestMs, nowMs);
      scan.latestMs = Math.max(scan.latestMs, nowMs);
    }
  }

  #renewSnapshot(): void {
    if (this.#snapshots.length > this.#rng.int(4)) this.#snapshots.shift()!.snapshot.close();
    else this.#snapshots.push({ snapshot: this.#db.snapshot(), entries: new Map(this.#entries), writes: this.#writes });
  }

  #scan(): Promise<void> {
    return this.#advance(this.#open(), ALL);
  }

  #open(): Scan {
    const rng = this.#rng;
    const anySnapshot = (chance: number) =>
      this.#snapshots.length > 0 && rng.chance(chance) ? rng.pick(this.#snapshots) : undefined;
    const at = anySnapshot(0.3);
    const entries = at?.entries ?? new Map(this.#entries);
    const droppedToMs = this.#droppedToMs;
    const [from, to] = rng.chance(0.6) ? [0, KEYS] : [rng.int(KEYS / 2), KEYS - rng.int(KEYS / 2)];
    const suffixes = Array.from({ length: to - from }, (_, i) => suffixOf(from + i));
    const reverse = rng.chance(0.5);
    const ordered = (keys: string[]): string[] => (reverse ? keys.reverse() : keys);
    const showExpired = rng.chance(0.25);
    const common = { reverse, showExpired, stepsMax: rng.range(1, 12), asyncReads: rng.chance(0.5) };
    const options = { ...common, ...(at && { snapshot: at.snapshot }) };
    const isMerged = rng.chance(0.5);
    const deletedAfter = isMerged ? anySnapshot(0.3) : undefined;
    const expiredToMs =
      isMerged && rng.chance(0.4) ? PREFIXES.map(() => this.#clock.nowMs + rng.range(-30, 30)) : undefined;
    // A cursor that omits tables must leave no spans behind. Its own rows are not checked.
    const expiringTablesOnly = !isMerged && rng.chance(0.2);

    const rowOf = (key: string, value: string): string => `${key} ${isMerged ? value.length : value}`;
    const expected = (key: string): ReturnType<Scan['expected']> => {
      const entry = entries.get(key);
      if (expiringTablesOnly) return 'either';
      if (entry === undefined) return undefined;
      const { write, value, isInDeletedRange, expiresAtMs = Number.POSITIVE_INFINITY } = entry;
      const showsDelete = deletedAfter !== undefined && write > deletedAfter.writes;
      // Compaction may turn an expired entry into a tombstone, and may drop a tombstone in a deleted range.
      if (showsDelete && (isInDeletedRange || expiresAtMs <= droppedToMs)) return 'either';
      if (value === undefined) return showsDelete ? rowOf(key, '') : undefined;
      if (isInDeletedRange || expiresAtMs <= (expiredToMs?.[PREFIXES.indexOf(key[0]!)] ?? 0)) return undefined;
      if (!showExpired && expiresAtMs <= scan.earliestMs + this.#skewOf(key)) return undefined;
      if (!showExpired && expiresAtMs <= scan.latestMs + this.#skewOf(key)) return 'either';
      return expiresAtMs <= droppedToMs ? 'either' : rowOf(key, value);
    };

    const merged = (): Pick<Scan, 'cursor' | 'position' | 'row'> => {
      const showDeletedAfter = deletedAfter?.snapshot.seq;
      const bounds = { gte: suffixOf(from), lt: suffixOf(to) };
      const cursor = this.#db.mergedCursor(PREFIXES.map(utf8), {
        ...options,
        ...bounds,
        showDeletedAfter,
        expiredToMs,
      });
      const position = (): string[] => {
        cursor.first();
        return ordered(suffixes.flatMap((suffix) => PREFIXES.map((prefix) => prefix + suffix)));
      };
      return {
        cursor,
        position,
        row: () => `${PREFIXES[cursor.prefixIndex]}${text(cursor.key)} ${cursor.valueLength}`,
      };
    };
    const plain = (): Pick<Scan, 'cursor' | 'position' | 'row'> => {
      const prefix = rng.pick(this.#prefixes);
      const bounds = { gte: prefix + suffixOf(from), lt: prefix + suffixOf(to) };
      const cursor = this.#db.cursor({ ...options, ...bounds, expiringTablesOnly, unpositioned: true });
      const position = (): string[] => {
        const keys = ordered(suffixes.map((suffix) => prefix + suffix)).slice(rng.pick([0, rng.int(to - from)]));
        const end = rng.chance(0.2) ? rng.int(keys.length) : keys.length;
        cursor.seek(keys[0]!, keys[end]);
        return keys.slice(0, end);
      };
      return { cursor, position, row: () => `${text(cursor.key)} ${text(cursor.value)}` };
    };
    const scan: Scan = { ...(isMerged ? merged() : plain()), expected, keys: [], rows: [], earliestMs: 0, latestMs: 0 };
    this.#scans.add(scan);
    this.#position(scan);
    return scan;
  }

  #position(scan: Scan): void {
    scan.earliestMs = scan.latestMs = this.#clock.nowMs;
    scan.rows = [];
    scan.keys = scan.position();
  }

  async #advance(scan: Scan, moves: number): Promise<void> {
    const { cursor } = scan;
    for (let i = 0; i < moves && (cursor.valid || cursor.isUnderWay); i++) {
      if (cursor.valid) {
        scan.rows.push(scan.row());
        cursor.next();
      } else {
        if (cursor.pendingRead !== undefined) await cursor.pendingRead;
        cursor.resume();
      }
    }
    if (cursor.valid || cursor.isUnderWay) {
      if (this.#rng.chance(0.1)) this.#position(scan);
      return;
    }
    const rows = scan.rows.filter((row) => scan.expected(row.split(' ')[0]!) !== 'either');
    const expected = scan.keys.map(scan.expected).filter((row) => row !== undefined && row !== 'either');
    expect(rows.join('\n')).toBe(expected.join('\n'));
    if (moves < ALL && this.#rng.chance(0.7)) this.#position(scan);
    else {
      cursor.close();
      this.#scans.delete(scan);
    }
  }
}

test('cursors that seek past dead keys return what the model does', { timeout: 600_000 }, async () => {
  const first = seedFromEnv();
  for (let seed = first; seed < first + RUNS; seed++) await withSeed(seed, () => new Run(new Rng(seed)).perform());
});
