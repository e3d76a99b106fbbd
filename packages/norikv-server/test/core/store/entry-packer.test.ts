import { expect, test } from 'vitest';
import { EntryPacker, type PendingWrites } from '../../../src/core/store/entry-packer.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import type { WriteRequest } from '../../../src/ports/kv.js';
import { utf8 } from '../fixture.js';

const put = (key: string): WriteRequest => ({
  operations: [
    {
      kind: 'put',
      key: utf8(key),
      value: utf8('v'),
      ttlMs: 0,
      ifAbsent: false,
      ifVersion: undefined,
      tag: 0,
    },
  ],
  identity: undefined,
  deadlineMs: Number.POSITIVE_INFINITY,
  sink: { value: () => {}, absent: () => {}, written: () => {}, failed: () => {} },
  cancelled: false,
});

test('thousands of writes to one group are split into small entries, in order', () => {
  const requests = Array.from({ length: 2000 }, (_, i) => put(`k${i}`));
  const pending: PendingWrites = new Map([[asGroupId(1), requests]]);
  const entries = new EntryPacker().pack(pending, {
    monotonicMs: 0,
    entryFormat: 2,
    entryTimeMs: () => 0,
    allowance: () => Number.POSITIVE_INFINITY,
    taken: () => {},
  });
  const packed = entries.map(({ context }) => context as WriteRequest[]);
  expect(packed.map(({ length }) => length)).toEqual([512, 512, 512, 464]);
  expect(packed.flat()).toEqual(requests);
});
