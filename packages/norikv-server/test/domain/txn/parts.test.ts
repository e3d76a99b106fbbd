import fc from 'fast-check';
import { expect, test } from 'vitest';
import { splitTxn } from '../../../src/domain/txn/parts.js';

const keys = fc.array(fc.uint8Array({ minLength: 2, maxLength: 2, max: 9 }));
const groupOf = (item) => (item.key ?? item)[0] + 1;

test('a transaction is split by ascending group, and its layout leads to each item in order', async () => {
  await fc.assert(
    fc.property(keys, keys, keys, (checked, reads, written) => {
      const checks = checked.map((key) => ({ kind: 'absent', key }));
      const txn = { checks, reads, writes: written.map((key) => ({ kind: 'delete', key })) };
      const { parts, layout } = splitTxn(txn, groupOf);
      const groups = [...new Set(Object.values(txn).flat().map(groupOf))].sort((a, b) => a - b);
      expect(parts.map(({ group }) => group)).toEqual(groups);
      for (const [kind, items] of Object.entries(txn)) {
        expect(layout[kind].map((at) => groups[at])).toEqual(items.map(groupOf));
        for (const part of parts) expect(part.txn[kind]).toEqual(items.filter((item) => groupOf(item) === part.group));
      }
    }),
  );
});
