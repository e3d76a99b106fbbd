import fc from 'fast-check';
import { expect, test } from 'vitest';
import { bytesField, expiryField } from '../../../src/adapters/http/bytes-field.js';
import { EntryWriter } from '../../../src/adapters/http/entry-writer.js';

const utf8 = (text: string) => Buffer.from(text);
/** Text with all escapes, and the parts of UTF-8 sequences, which an escape may interrupt. */
const piece = fc.oneof(
  fc.string({ unit: 'binary-ascii' }).map(utf8),
  fc.string({ unit: 'binary', maxLength: 3 }).map(utf8),
  fc.constantFrom('"', '\\', '\n', '\0', '\ufeff').map(utf8),
);
const text = fc.tuple(fc.array(piece), fc.constantFrom(1, 1, 40)).map(([pieces, times]) => {
  return Buffer.concat(new Array(times).fill(Buffer.concat(pieces)));
});
const cutText = fc.tuple(text, fc.nat(9), text).map(([a, cut, b]) => Buffer.concat([a.subarray(0, -cut), b]));
const bytes = fc.oneof(text, cutText, fc.uint8Array({ maxLength: 300, size: 'max' }));
const entry = fc.record({
  key: bytes,
  value: bytes,
  version: fc.record({ term: fc.nat(), index: fc.maxSafeNat() }),
  expiresAtMs: fc.oneof(fc.constantFrom(0, undefined), fc.maxSafeNat()),
});

test('writes the same JSON as bytesField and JSON.stringify, for any bytes', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(entry, fc.boolean()), { maxLength: 5 }), (entries) => {
      const out = new EntryWriter();
      let expected = '';
      for (const [each, hasValue] of entries) {
        const { key, value, version, expiresAtMs } = each;
        out.ascii('{').fields(each, hasValue).ascii('}');
        const valueField = hasValue && bytesField('value', value);
        expected += JSON.stringify({ ...bytesField('key', key), ...valueField, version, ...expiryField(expiresAtMs) });
      }
      expect(out.take().toString('latin1')).toBe(Buffer.from(expected).toString('latin1'));
    }),
    { numRuns: 200 },
  );
});

test('what was taken is not overwritten by later output', () => {
  const out = new EntryWriter();
  const first = out.text('één').take();
  expect([out.bytes(Buffer.from('two')).take().toString(), first.toString()]).toEqual(['two', 'één']);
});
