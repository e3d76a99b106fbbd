// Directories of embedded stores, with what an application keeps beside them: cursors of pages and watches, and keys
// of key formats. NORI_UPDATE_GOLDEN=embedded-NAME writes a missing set, and `scripts/golden.sh` does that with a
// release. Existing sets are never changed. That of 0.8.0 comes from `startTestCluster` with `dataDir`.
// Its secrets protect nothing.
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import type { Change, NoriClient } from 'norikv-client';
import { date, float, integer, keyFormat, tag, text } from 'norikv-client/keys';
import { expect, test } from 'vitest';
import { openStore } from '../../src/embedded.js';
import { withDirectory } from '../cli/norikv.js';

const FOLDER = fileURLToPath(new URL('./golden', import.meta.url));

const ORDERS = keyFormat('shop', tag, 'order', date, integer, float, text);
/** In key order. */
const ORDER_VALUES = [
  ['{a%}', new Date(-1), -Number.MAX_SAFE_INTEGER, -Infinity, ''],
  ['{a%}', new Date(0), -1, -1.5, 'a b'],
  ['{a%}', new Date(0), 0, 0, 'a:{b}|'],
  ['{a%}', new Date(0), 7, 1e300, 'Ä'],
  ['{a%}', new Date(0), 7, 1e300, '\u{1F600}'],
  ['{a%}', new Date(Date.UTC(9999, 0)), Number.MAX_SAFE_INTEGER, Infinity, '%'],
] as const;
const ACCOUNTS = Array.from({ length: 8 }, (_, i) => `account:${i}`);
/** They take several batches of an initial state. */
const FILES = Array.from({ length: 12 }, (_, i) => `file:${10 + i}`);

type Balances = Record<string, number>;

/** The golden files store it as JSON under these names. */
interface Saved {
  readonly pages: { readonly options: object; readonly keys: string[] }[];
  /** Each with the consumer's copy at that cursor. */
  readonly watches: { readonly cursor: string; readonly balances: Balances }[];
  readonly initial: { readonly resume: string; readonly keys: string[] };
}

const keysOf = (entries: readonly { key: Uint8Array }[]): string[] => entries.map(({ key }) => `${Buffer.from(key)}`);

const apply = (balances: Balances, changes: readonly Change[]): void => {
  for (const { key, value } of changes) balances[`${Buffer.from(key)}`] = Number(Buffer.from(value!));
};

const transfer = async (db: NoriClient, round: number): Promise<void> => {
  const [from, ...to] = [0, 1, 3].map((offset) => ACCOUNTS[(round + offset) % ACCOUNTS.length]!);
  const writes = [{ key: from, by: -2 * round }, ...to.map((key) => ({ key, by: round }))];
  expect((await db.txn({ writes: writes.map((write) => ({ type: 'increment', ...write })) })).ok).toBe(true);
};

const writePages = async (db: NoriClient): Promise<Saved['pages']> => {
  for (const [at, values] of ORDER_VALUES.entries()) await db.put(ORDERS.key(...values), `${at}`);
  const pages = [];
  for (const range of [{ prefix: 'shop:' }, { prefix: 'shop:', reverse: true }, { gte: 'shop:', lt: 'shop;' }]) {
    const { cursor } = await db.page({ ...range, limit: 2 });
    const second = await db.page({ ...range, limit: 2, cursor });
    for (const each of [cursor, second.cursor, second.previous]) {
      const options = { ...range, limit: 2, cursor: each };
      pages.push({ options, keys: keysOf((await db.page(options)).entries) });
    }
  }
  return pages;
};

/** Saves cursors while transfers are in flight, so that some lie between the parts of a transaction. */
const writeWatches = async (db: NoriClient): Promise<Saved['watches']> => {
  const [watches, balances] = [[], {}];
  let transfers: Promise<unknown> | undefined;
  for await (const { changes, cursor, whole } of db.watch({ prefix: 'account:', progressIntervalMs: 200 })) {
    apply(balances, changes);
    if (!whole) continue;
    if (watches.push({ cursor, balances: { ...balances } }) === 6) break;
    transfers ??= Promise.all(
      [0, 1, 2].map(async (caller) => {
        for (let round = 1; round <= 20; round++) await transfer(db, 20 * caller + round);
      }),
    );
  }
  await transfers;
  return watches;
};

const writeInitial = async (db: NoriClient): Promise<Saved['initial']> => {
  for (const key of FILES) await db.put(key, key.repeat(60_000));
  const keys = [];
  for await (const { changes, resume } of db.watch({ prefix: 'file:', initial: true })) {
    keys.push(...keysOf(changes));
    if (resume !== undefined && keys.length > 0) return { resume, keys };
    expect(keys).toEqual([]);
  }
};

const write = async (dataDir: string, path: string): Promise<void> => {
  const db = await openStore(dataDir);
  const saved = { pages: await writePages(db), watches: await writeWatches(db), initial: await writeInitial(db) };
  await db.close();
  const files = readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
    .filter((name) => !name.includes('LOCK') && statSync(join(dataDir, name)).isFile())
    .map((name) => [name, readFileSync(join(dataDir, name), 'latin1')]);
  mkdirSync(FOLDER, { recursive: true });
  writeFileSync(path, brotliCompressSync(JSON.stringify({ saved, files })));
};

const set = process.env.NORI_UPDATE_GOLDEN;
if (set?.startsWith('embedded-') === true && !existsSync(join(FOLDER, `${set}.br`))) {
  await withDirectory((dir) => write(dir, join(FOLDER, `${set}.br`)));
}

const checkKeys = async (db: NoriClient): Promise<void> => {
  const keys = keysOf(await Array.fromAsync(db.scan(ORDERS.range(['{a%}']))));
  expect(keys).toEqual(ORDER_VALUES.map((values) => ORDERS.key(...values)));
  expect(keys.map((key) => ORDERS.parse(key))).toEqual(ORDER_VALUES);
};

const checkWatches = async (db: NoriClient, watches: Saved['watches']): Promise<void> => {
  await transfer(db, 100);
  const expected = {};
  apply(expected, await Array.fromAsync(db.scan({ prefix: 'account:' })));
  for (const { cursor, balances } of watches) {
    for await (const { changes, whole, synced } of db.watch({ prefix: 'account:', cursor })) {
      apply(balances, changes);
      expect([whole, Object.values(balances).reduce((sum, balance) => sum + balance, 0)]).toEqual([true, 0]);
      if (synced) break;
    }
    expect(balances).toEqual(expected);
  }
};

const checkInitial = async (db: NoriClient, { resume, keys }: Saved['initial']): Promise<void> => {
  for await (const { changes, cursor, reset } of db.watch({ prefix: 'file:', initial: true, cursor: resume })) {
    expect(reset).toBe(false);
    keys.push(...keysOf(changes));
    if (cursor !== undefined) break;
  }
  expect(keys).toEqual(FILES);
};

test.each(readdirSync(FOLDER))(
  '%s: opens, has its keys, and continues its pages and watches',
  { timeout: 60_000 },
  (name) =>
    withDirectory(async (dataDir) => {
      const { saved, files } = JSON.parse(brotliDecompressSync(readFileSync(join(FOLDER, name))).toString());
      for (const [file, content] of files) {
        mkdirSync(dirname(join(dataDir, file)), { recursive: true, mode: 0o700 });
        writeFileSync(join(dataDir, file), content, { encoding: 'latin1', mode: 0o600 });
      }
      await using db = await openStore(dataDir);
      await checkKeys(db);
      for (const { options, keys } of saved.pages) expect(keysOf((await db.page(options)).entries)).toEqual(keys);
      await checkWatches(db, saved.watches);
      await checkInitial(db, saved.initial);
    }),
);
