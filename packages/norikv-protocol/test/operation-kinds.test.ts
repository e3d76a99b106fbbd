import { create } from '@bufbuild/protobuf';
import { expect, test } from 'vitest';
import {
  OPERATION_KIND,
  OPERATIONS,
  OperationFrameSchema,
  OperationReader,
  PUT_KIND,
  RULE_OF_KIND,
  validateOperationFrame,
} from '../src/index.js';

const key = Uint8Array.of(1);
const putKinds = Object.values(PUT_KIND);
const known = [...Object.values(OPERATION_KIND), ...putKinds];

test('the released kinds keep their bytes', () => {
  expect(OPERATION_KIND).toMatchObject({ get: 1, put: 2, delete: 3, scan: 4, txn: 5, readTxn: 6 });
  expect(PUT_KIND).toEqual({ keepTtl: 7, expiresAt: 8 });
});

test.each(Object.entries(OPERATIONS))('%s has a byte of its own, and a consistent rule', (name, rule) => {
  expect(RULE_OF_KIND[OPERATION_KIND[name]]).toBe(rule);
  expect(RULE_OF_KIND).toHaveLength(256);
  expect(Object.keys(rule)).toEqual(Object.keys(OPERATIONS.get));
  expect(rule.isWrite ? rule.hasConsistency : rule.options.length > 0).toBe(false);
});

test('each row of a frame with all kinds gets its own elements of the columns', () => {
  const kinds = [...known, ...known.toReversed()];
  const frame = create(OperationFrameSchema, {
    kinds: Uint8Array.from(kinds),
    keys: kinds.map(() => key),
    clientId: new Uint8Array(16),
  });
  const expected = kinds.map((kind, row) => {
    const { column, isWrite, hasConsistency } = RULE_OF_KIND[kind];
    const mark = row + 1;
    frame[column]?.push(Uint8Array.of(mark));
    if (isWrite) frame.sequences.push(mark);
    if (hasConsistency) frame.maxStalenessesMs.push(mark);
    return {
      kind: putKinds.includes(kind) ? OPERATION_KIND.put : kind,
      value: column === 'values' ? [mark] : [],
      scan: column === 'scans' ? [mark] : [],
      txn: column === 'txns' ? [mark] : [],
      sequence: isWrite ? mark : 0,
      maxStalenessMs: hasConsistency ? mark : 0,
    };
  });
  expect(validateOperationFrame(frame)).toBeUndefined();
  const reader = new OperationReader();
  const read = [];
  for (reader.reset(frame); reader.next();) {
    const { kind, value, scan, txn, sequence, maxStalenessMs } = reader;
    read.push({ kind, value: [...value], scan: [...scan], txn: [...txn], sequence, maxStalenessMs });
  }
  expect(read).toEqual(expected);
});

test('every unknown kind is refused by the validation and by the reader, whichever columns it comes with', () => {
  const shapes = [{}, { values: [key] }, { txns: [key] }, { clientId: new Uint8Array(16), sequences: [1] }];
  const reader = new OperationReader();
  for (let kind = 0; kind < 256; kind++) {
    if (known.includes(kind)) continue;
    for (const columns of shapes) {
      const frame = create(OperationFrameSchema, { kinds: Uint8Array.of(kind), keys: [key], ...columns });
      const message = `kinds[0] is ${kind}: allowed are 1 (get), 2 (put), 3 (delete), 4 (scan), 5 (transaction), 6 (`;
      expect(validateOperationFrame(frame)).toContain(message);
      reader.reset(frame);
      expect(() => reader.next()).toThrow(message);
    }
  }
});
