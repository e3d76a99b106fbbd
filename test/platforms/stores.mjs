// Small nori-lsm stores with known contents.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { Lsm } from 'norikv/lsm';

/** @typedef {Parameters<typeof Lsm.open>[0]} Options */

/** @type {<T>(options: Options, use: (db: Lsm) => Promise<T>) => Promise<T>} */
export const withStore = async (options, use) => {
  const db = await Lsm.open(options);
  return use(db).finally(() => db.close());
};

/** Writes `kib` KiB, and then the key that sorts last. @type {(db: Lsm, kib?: number) => Promise<void>} */
export const populate = async (db, kib = 64) => {
  for (let at = 0; at < kib; at += 8) await db.put(`filler-${at}`, randomBytes(8192));
  await db.put('last', 'kept');
};

/** @type {(options: Options, value?: string) => Promise<void>} */
export const assertKept = (options, value = 'kept') =>
  withStore(options, async (db) => assert.equal(new TextDecoder().decode(await db.get('last')), value));
