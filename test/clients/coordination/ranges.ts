// Keys-only scans, counts and prefix deletes. ranges.release.test.ts has those that span pages.
import { expect } from 'vitest';
import { range } from '../scenarios/scenario.js';
import { type CoordinationCase, HOUR_MS, inHours, put } from './case.js';

/** With the neighbours of the prefix `b\xff`. */
const KEYS = ['b', 'b\xfe', 'b\xff', 'b\xff\x00', 'b\xff\xff', 'c'];
const PREFIX = 'b\xff';
const MATCHES = KEYS.filter((key) => key.startsWith(PREFIX));

const entriesOf = (keys: readonly string[]): object => ({ entries: keys.map((key) => ({ key })) });

export const RANGES: readonly CoordinationCase[] = [
  {
    name: 'keys-only scans and counts select the keys of a scan',
    async run({ untagged: db }) {
      await Promise.all(KEYS.map((key) => db.put(key, 'value', key === 'c' ? HOUR_MS : undefined)));
      for (const [selection, keys] of [
        [{ prefix: PREFIX }, MATCHES],
        [{ start: 'b\xfe', end: 'c', consistency: 'linearizable' }, KEYS.slice(1, -1)],
        [{ prefix: 'none' }, []],
      ] as const) {
        expect(await db.call({ op: 'scan', keysOnly: true, ...selection })).toEqual(entriesOf(keys));
        expect(await db.call({ op: 'count', ...selection })).toEqual({ count: keys.length });
      }
      const last = await db.call({ op: 'scan', prefix: '', keysOnly: true, withExpiry: true, reverse: true, limit: 2 });
      expect(last.entries).toEqual([{ key: 'c', expiresAtMs: inHours(1) }, { key: 'b\xff\xff' }]);
    },
  },
  {
    name: 'a range delete removes the keys of a scan, and refuses a range that may be too wide by mistake',
    async run({ untagged: db, raw }) {
      await Promise.all([...'abcdef'].map((key) => db.put(key, '')));
      const open = [{}, { prefix: '' }, { start: db.prefix }, { after: db.prefix }, { end: db.prefix }];
      for (const selection of [...open, { prefix: db.prefix, start: '' }, { prefix: db.prefix, end: 'c' }]) {
        await raw.fails({ op: 'deleteRange', ...selection }, 'INVALID_ARGUMENT');
      }
      expect(await db.call({ op: 'count', prefix: '', after: 'd' })).toEqual({ count: 2 });
      expect(await db.call({ op: 'deleteRange', prefix: '', end: 'b' })).toEqual({ deleted: 1 });
      expect(await db.call({ op: 'deleteRange', after: 'b', end: 'e' })).toEqual({ deleted: 2 });
      expect(await db.call({ op: 'deleteRange', prefix: '', start: 'f' })).toEqual({ deleted: 1 });
      expect(await db.call({ op: 'scan', prefix: '' })).toMatchObject(entriesOf(['b', 'e']));
    },
  },
  {
    name: 'a prefix delete of more keys than a transaction holds reports their exact number',
    async run({ untagged: db }) {
      const keys = [...range(1100).map((i) => `many:${i}`), 'many', 'many;'];
      for (const part of [keys.slice(0, 551), keys.slice(551)]) await db.txn({ writes: part.map((key) => put(key)) });
      expect(await db.call({ op: 'deletePrefix', prefix: 'many:' })).toEqual({ deleted: 1100 });
      expect(await db.call({ op: 'scan', prefix: '', keysOnly: true })).toEqual(entriesOf(['many', 'many;']));
    },
  },
  {
    name: 'a prefix delete removes only its keys, and a watch sees each deletion',
    async run({ untagged: db }) {
      await Promise.all(KEYS.map((key) => db.put(key, 'value')));
      const watch = await db.started({ prefixes: [''] });
      expect(await db.call({ op: 'deletePrefix', prefix: PREFIX })).toEqual({ deleted: MATCHES.length });
      await watch.until(() => watch.changes.length >= MATCHES.length);
      expect(watch.changes.map(({ kind, key }) => `${kind} ${key}`).sort()).toEqual(
        MATCHES.map((key) => `delete ${key}`),
      );
      await watch.close();
      expect(await db.call({ op: 'deletePrefix', prefix: PREFIX })).toEqual({ deleted: 0 });
      expect(await db.call({ op: 'scan', prefix: '' })).toMatchObject(entriesOf(['b', 'b\xfe', 'c']));
    },
  },
];
