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
];
