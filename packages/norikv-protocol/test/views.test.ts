// The fast codecs agree with protobuf-es on the fields of views.
import { create, toBinary } from '@bufbuild/protobuf';
import { expect, test } from 'vitest';
import {
  decodeTxnRequest,
  decodeTxnResponse,
  encodeScanResponse,
  encodeTxnRequest,
  encodeTxnResponse,
  ScanResponseDecoder,
  ScanResponseSchema,
  TxnFailure_Reason,
  TxnRequestSchema,
  TxnResponseSchema,
  ViewKind,
} from '../src/index.js';

const none = new Uint8Array(0);
const view = new Uint8Array(300).fill(9);
const RANGES = [
  { start: none, end: none },
  { start: Uint8Array.of(1), end: new Uint8Array(1025) },
];
const reference = (schema, fields) => toBinary(schema, create(schema, fields));

test.each([
  [{ view, unchanged: RANGES }, {}],
  [{ view, closeView: true }, {}],
  [{ openView: 'snapshot' }, { openView: ViewKind.SNAPSHOT }],
  [
    { openView: 'snapshot', implicit: true },
    { openView: ViewKind.SNAPSHOT, implicit: true },
  ],
  [{ openView: 'snapshot', snapshotPrefix: view }, { openView: ViewKind.SNAPSHOT }],
  [{ openView: 'transaction', scanPrefix: view }, { openView: ViewKind.TRANSACTION }],
  [{ openView: 'transaction', run: 300, contended: view }, { openView: ViewKind.TRANSACTION }],
])('transaction %#', (fields, inProtobuf) => {
  const txn = { checks: [], reads: [Uint8Array.of(5)], writes: [], ...fields };
  const bytes = reference(TxnRequestSchema, { ...txn, ...inProtobuf });
  expect(encodeTxnRequest(txn)).toEqual(bytes);
  expect(decodeTxnRequest(bytes)).toEqual(txn);
});

test('an unknown kind of view and too many ranges are refused', () => {
  expect(() => decodeTxnRequest(reference(TxnRequestSchema, { openView: 3 }))).toThrow('open_view is 3');
  const unchanged = new Array(1001).fill(RANGES[0]);
  expect(() => decodeTxnRequest(reference(TxnRequestSchema, { unchanged }))).toThrow('over 1000');
});

test.each([
  [{ ok: true, reads: [], writes: [], view }, { view }],
  [{ ok: false, reason: 'changed', index: 2 }, { failure: { reason: TxnFailure_Reason.CHANGED, index: 2 } }],
  [
    { ok: false, reason: 'bounds', index: 0, expiresAtMs: 2 ** 41 },
    { failure: { reason: TxnFailure_Reason.BOUNDS, expiresAtMs: 2n ** 41n } },
  ],
])('result %#', (result, message) => {
  const bytes = reference(TxnResponseSchema, message);
  expect(encodeTxnResponse(result)).toEqual(bytes);
  expect(decodeTxnResponse(bytes)).toEqual(result);
});

test.each(RANGES)('page %#', (covered) => {
  const page = { entries: [], nextToken: none, count: 3, covered };
  const bytes = reference(ScanResponseSchema, { ...page, count: 3n });
  expect(encodeScanResponse(page)).toEqual(bytes);
  expect(new ScanResponseDecoder().decode(bytes)).toEqual(page);
});

test('page with a view', () => {
  const page = { entries: [], nextToken: Uint8Array.of(1), covered: RANGES[1], view };
  expect(encodeScanResponse(page)).toEqual(reference(ScanResponseSchema, page));
  expect(new ScanResponseDecoder().decode(encodeScanResponse(page))).toEqual(page);
});
