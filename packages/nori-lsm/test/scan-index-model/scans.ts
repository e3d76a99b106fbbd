// Random scans of a run, compared with its model. The database and its scan indexes change while they are open.

import { expect } from 'vitest';
import type { MergedCursor, RangeOptions } from '../../src/index.js';
import { openMerged, provideDirectories } from '../read/merged-support.js';
import { hex, type Model } from '../support.js';
import { type Run, unhex } from './run.js';

/** More calls than this mean that a cursor makes no progress. */
const CALLS_MAX = 100_000;

type Bounds = Partial<Record<'gt' | 'gte' | 'lt' | 'lte', string>>;

interface Row {
  readonly key: string;
  readonly prefixIndex: number;
  readonly value: string;
  readonly expiresAtMs: number;
}

/** Draws bounds on, just before and just after keys. A few ranges are empty or inverted. */
const drawBounds = ({ rng }: Run, key: () => string): Bounds => {
  const near = (): string => rng.pick([key(), key(), key().slice(0, -2), `${key()}00`]);
  const ends = [near(), near()];
  if (rng.chance(0.95)) ends.sort();
  return {
    ...(rng.chance(0.5) && { [rng.pick(['gt', 'gte'])]: ends[0] }),
    ...(rng.chance(0.5) && { [rng.pick(['lt', 'lte'])]: ends[1] }),
  };
};

const isWithin = (key: string, { gt, gte = key, lt, lte = key }: Bounds): boolean =>
  key >= gte && key <= lte && (gt === undefined || key > gt) && (lt === undefined || key < lt);

const bytesOf = (bounds: Bounds): Partial<Record<keyof Bounds, Uint8Array>> =>
  Object.fromEntries(Object.entries(bounds).map(([name, key]) => [name, unhex(key)]));

const hasExpired = (expiresAtMs: number, nowMs: number): boolean => expiresAtMs > 0 && expiresAtMs <= nowMs;

const rowsOf = (model: Model, prefixes: readonly string[], bounds: Bounds, reverse: boolean, nowMs: number): Row[] => {
  const { length } = prefixes[0]!;
  const rows = [...model.entries]
    .map(([key, entry]) => ({ key: key.slice(length), prefixIndex: prefixes.indexOf(key.slice(0, length)), ...entry }))
    .filter((row) => row.prefixIndex >= 0 && isWithin(row.key, bounds) && !hasExpired(row.expiresAtMs, nowMs))
    .sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key) || a.prefixIndex - b.prefixIndex);
  return reverse ? rows.reverse() : rows;
};

const drawView = ({ rng, snapshots, model }: Run): Pick<RangeOptions, 'snapshot'> & { readonly model: Model } =>
  snapshots.length > 0 && rng.chance(0.4) ? rng.pick(snapshots) : { model };

/** Returns a function that now and then changes the database, or scans it with a second cursor. */
const disturbances = (run: Run): (() => Promise<void> | undefined) => {
  const { rng } = run;
  let left = rng.pick([0, 0, 1, 3]);
  const share = rng.pick([0.02, 0.3]);
  return () => {
    if (!rng.chance(share) || left-- <= 0) return undefined;
    run.count('change under a cursor');
    return rng.chance(0.25) ? checkMergedCursor(run) : run.change();
  };
};

/** Walks one merged cursor along the rows that it must return. */
class MergedWalk {
  readonly #run: Run;
  readonly #cursor: MergedCursor;
  /** The rows that are still to come. */
  readonly #rows: Row[];
  readonly #options: { readonly reverse: boolean; readonly showExpired: boolean };
  readonly #disturb: () => Promise<void> | undefined;
  readonly #kept: Row[] = [];
  #calls = 0;

  constructor(run: Run, cursor: MergedCursor, rows: Row[], options: { reverse: boolean; showExpired: boolean }) {
    this.#run = run;
    this.#cursor = cursor;
    this.#rows = rows;
    this.#options = options;
    this.#disturb = disturbances(run);
  }

  async check(): Promise<void> {
    const { rng } = this.#run;
    const cursor = this.#cursor;
    const keepShare = rng.pick([0, 0.3, 1, 1]);
    await this.#disturb();
    cursor.first();
    // A walk that reaches its limit ends with a move that may be suspended.
    for (let left = rng.pick([5, 50, Number.POSITIVE_INFINITY]); left > 0; left--) {
      await this.#finishMove();
      if (!cursor.valid) {
        expect(this.#rows[0], 'the entry after the end').toBeUndefined();
        break;
      }
      const row = this.#takeRow();
      if (row !== undefined && rng.chance(keepShare) && cursor.keep() !== this.#kept.push(row) - 1) {
        throw new Error('keep() does not count from 0');
      }
      if (rng.chance(0.02)) await this.#readKept();
      await this.#disturb();
      cursor.next();
    }
    await this.#readKept();
    const values = this.#kept.map((_, n) => cursor.keptValue(n));
    cursor.close();
    await this.#disturb();
    expect(values.map(hex)).toEqual(this.#kept.map(({ value }) => value));
    this.#run.count('value read', values.length);
  }

  /** Undefined for an entry that a compaction was free to drop. */
  #takeRow(): Row | undefined {
    const { prefixIndex, expiresAtMs, valueLength } = this.#cursor;
    if (this.#options.showExpired && hasExpired(expiresAtMs, this.#run.horizonMs)) return undefined;
    const row = this.#rows.shift();
    const found = String([hex(this.#cursor.key), prefixIndex, expiresAtMs, valueLength]);
    const expected = row && String([row.key, row.prefixIndex, row.expiresAtMs, row.value.length / 2]);
    if (found === expected) return row;
    throw new Error(`returned ${found} instead of ${expected} (key, prefix, expiry, value length)`);
  }

  async #finishMove(): Promise<void> {
    const cursor = this.#cursor;
    while (cursor.isUnderWay) {
      this.#run.count(cursor.pendingRead === undefined ? 'suspended by stepsMax' : 'suspended by a read');
      const [passed, next] = [cursor.passedKey && hex(cursor.passedKey), this.#rows[0]?.key];
      if (passed !== undefined && next !== undefined && (this.#options.reverse ? passed <= next : passed >= next)) {
        throw new Error(`has passed "${passed}" without returning "${next}"`);
      }
      if (this.#run.rng.chance(0.02)) await this.#readKept();
      await this.#wait();
      cursor.resume();
    }
  }

  async #readKept(): Promise<void> {
    while (!this.#cursor.readKept()) await this.#wait();
  }

  async #wait(): Promise<void> {
    if (++this.#calls > CALLS_MAX) throw new Error('makes no progress');
    await this.#disturb();
    await this.#cursor.pendingRead;
  }
}

export const checkMergedCursor = async (run: Run): Promise<void> => {
  const { rng } = run;
  const prefixes = rng.shuffle(run.prefixes).slice(0, rng.pick([1, 3, 24, 24]));
  if (run.wantsDirectories && rng.chance(0.8)) prefixes.sort();
  if (run.wantsDirectories && rng.chance(0.7)) await provideDirectories(run.db, prefixes.map(unhex), run.store);
  const bounds = drawBounds(run, () => rng.pick(run.suffixes));
  const { snapshot, model } = drawView(run);
  const options = {
    reverse: rng.chance(0.5),
    showExpired: rng.chance(0.5),
    stepsMax: rng.pick([undefined, 1, 3, 64]),
    asyncReads: rng.chance(0.6),
    fillCache: rng.chance(0.7),
  };
  const rows = rowsOf(model, prefixes, bounds, options.reverse, options.showExpired ? run.horizonMs : run.clock.nowMs);
  const { keyFiles, keyDirectories, levels } = run.db.stats();
  const tables = levels.reduce((sum, level) => sum + level.tables, 0);
  const share = keyFiles.tables === 0 ? 'no' : keyFiles.tables < tables ? 'some' : 'all';
  if (tables > 0) run.count(`scan with ${share} scan indexes`);
  if (keyDirectories.runs > 0) run.count('scan with key directories');
  const cursor = openMerged(run.store, prefixes.map(unhex), {
    ...bytesOf(bounds),
    ...options,
    ...(snapshot && { snapshot }),
  });
  await new MergedWalk(run, cursor, rows, options).check().catch((error: Error) => {
    const scan = JSON.stringify({ prefixes, ...bounds, ...options, snapshot: snapshot?.seq });
    throw new Error(`The merged cursor ${scan}: ${error.message}`, { cause: error });
  });
};

export const checkKeys = async (run: Run): Promise<void> => {
  const { rng } = run;
  const bounds = drawBounds(run, () => run.key());
  const drawn = rng.chance(0.4) ? run.key().slice(0, 2 * rng.int(5)) : undefined;
  const prefix = Object.values(bounds).every((bound) => !bound || bound.startsWith(drawn)) ? drawn : undefined;
  const { snapshot, model } = drawView(run);
  const options = { reverse: rng.chance(0.5), limit: rng.pick([undefined, undefined, 1, 50]) };
  const expected = rowsOf(model, [''], bounds, options.reverse, run.clock.nowMs)
    .map(({ key }) => key)
    .filter((key) => key.startsWith(prefix ?? ''))
    .slice(0, options.limit);
  const range = { ...bytesOf(bounds), ...(prefix && { prefix: unhex(prefix) }), ...(snapshot && { snapshot }) };
  const disturb = disturbances(run);
  const found: Uint8Array[] = [];
  for await (const key of run.store[rng.pick(['keys', 'keysSync'] as const)]({ ...range, ...options })) {
    found.push(key);
    await disturb();
  }
  expect(found.map(hex), JSON.stringify({ prefix, ...bounds, ...options, snapshot: snapshot?.seq })).toEqual(expected);
  run.count('key iterated', found.length);
};
