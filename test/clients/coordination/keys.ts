// docs/keys.md. Requests have the values of parts as text, and dates as Unix milliseconds.
import { expect } from 'vitest';
import VECTORS from '../key-formats.json' with { type: 'json' };
import type { CoordinationCase } from './case.js';

export const KEY_FORMATS: readonly CoordinationCase[] = [
  {
    name: 'key formats match the shared vectors',
    async run({ raw: db }) {
      const format = (type: string, more: object) => ({ op: 'keyFormat', layout: ['k', `<${type}>`], ...more });
      for (const [type, { sorted, invalidValues, invalidKeys }] of Object.entries(VECTORS)) {
        for (const [part, encoded] of sorted) {
          const text = `k:${encoded}`;
          expect(await db.call(format(type, { parts: [part] }))).toEqual({ text });
          expect(await db.call(format(type, { text }))).toEqual({ text });
        }
        for (const part of invalidValues) await db.fails(format(type, { parts: [part] }), 'INVALID_ARGUMENT');
        for (const key of invalidKeys) await db.fails(format(type, { text: `k:${key}` }), 'INVALID_ARGUMENT');
        await db.fails(format(type, { parts: [] }), 'INVALID_ARGUMENT');
      }
    },
  },
  {
    name: 'the range of a key format selects by the values of its parts',
    async run({ raw: db, untagged: { prefix: tenant } }) {
      const request = { op: 'keyFormat', layout: ['<tag>', 'day', '<integer>', '<text>'] };
      for (const day of ['-1', '9', '10', '11']) {
        await db.put((await db.call<{ text: string }>({ ...request, parts: [tenant, day, 'ann'] })).text, '');
      }
      for (const [bounds, count] of [
        [{}, 4],
        [{ from: '9' }, 3],
        [{ to: '10' }, 3],
        [{ from: '0', before: '10' }, 1],
      ] as const) {
        expect(await db.call({ ...request, parts: [tenant], bounds }), JSON.stringify(bounds)).toEqual({ count });
      }
      await db.fails({ ...request, parts: [tenant], bounds: { to: '1', before: '2' } }, 'INVALID_ARGUMENT');
    },
  },
  {
    name: 'the range of a key format has the bounds of its type, and deletes no key of another format',
    async run({ raw: db, untagged: { prefix: tenant } }) {
      const key = async (layout: string[], ...parts: string[]) => {
        const { text } = await db.call<{ text: string }>({
          op: 'keyFormat',
          layout: ['<tag>', ...layout],
          parts: [tenant, ...parts],
        });
        await db.put(text, '');
        return text;
      };
      for (const type of ['integer', 'int64', 'date']) {
        const layout = [type, `<${type}>`];
        for (const part of ['-5', '1000', '1001']) await key(layout, part);
        const others = [
          await key([type, 'by-user', '<text>'], 'ann'),
          await key([type, '<text>'], '%'),
          await key([type, '<tag>'], 'a'),
        ];
        const request = { op: 'keyFormat', layout: ['<tag>', ...layout], parts: [tenant] };
        expect(await db.call({ ...request, bounds: {} }), type).toEqual({ count: 3 });
        expect(await db.call({ ...request, layout: ['<tag>', type, '<tag>'], bounds: {} }), type).toEqual({ count: 1 });
        others.push(await key([...layout, 'item'], '-5'));
        expect(await db.call({ ...request, bounds: { from: '1000' }, delete: true }), type).toEqual({ deleted: 2 });
        expect(await db.call({ ...request, bounds: { to: '-5' }, delete: true }), type).toEqual({ deleted: 1 });
        for (const other of others) expect(await db.get(other), other).toBeDefined();
      }
      await db.fails({ op: 'keyFormat', layout: ['k', '<tag>'], parts: [], bounds: { from: 'a' } }, 'INVALID_ARGUMENT');
    },
  },
  {
    name: 'a format without a fixed name reads within its type, and deletes only between two given bounds',
    async run({ raw: db }) {
      const request = { op: 'keyFormat', layout: ['<date>', '<integer>'], parts: [] };
      for (const bounds of [{}, { before: '0' }, { from: '0' }]) {
        expect(await db.call({ ...request, bounds })).toEqual({ count: 0 });
        await db.fails({ ...request, bounds, delete: true }, 'INVALID_ARGUMENT');
      }
      expect(await db.call({ ...request, bounds: { from: '0', to: '1' }, delete: true })).toEqual({ deleted: 0 });
    },
  },
];
