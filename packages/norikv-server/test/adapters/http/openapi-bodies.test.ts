// The schemas of request bodies admit the same combinations of fields as the node's parsers.
import { createRequire } from 'node:module';
import { expect, test } from 'vitest';
import { parseBatch } from '../../../src/adapters/http/batch-body.js';
import openapi from '../../../src/adapters/http/openapi.json' with { type: 'json' };
import { parseTxn } from '../../../src/adapters/http/txn-body.js';

// The JSON Schema implementation that the OpenAPI validator brings.
const Ajv = createRequire(createRequire(import.meta.url).resolve('@seriousme/openapi-schema-validator'))(
  'ajv/dist/2020',
);
const ajv = new Ajv({ strict: false, validateFormats: false, validateSchema: false }).addSchema(openapi, 'api');

const PARSERS = {
  Operation: (item) => parseBatch(Buffer.from(JSON.stringify([item]))),
  TxnWrite: (item) => parseTxn(JSON.stringify({ writes: [item] })),
  KeyRange: (item) => parseTxn(JSON.stringify({ unchanged: [item] })),
  TxnCheck: (item) => parseTxn(JSON.stringify({ checks: [item] })),
};
const VALUES = {
  ...{ key: 'a', keyBase64: 'YQ==', value: 'b', valueBase64: 'Yg', ttlMs: 5, keepTtl: true, by: 1, min: 0, max: 9 },
  ...{ expiresAtMs: 5, ifAbsent: true, ifVersion: '1.2', consistency: 'stale_ok', maxStalenessMs: 5 },
  ...{ prefix: 'a', prefixBase64: 'YQ', start: 'a', startBase64: 'YQ', end: 'b', endBase64: 'Yg' },
  ...{ version: '1.2', absent: true, present: true },
};

const expectAgreement = (name, items) => {
  const isValid = ajv.getSchema(`api#/components/schemas/${name}`);
  const isParsed = (item) => {
    try {
      return Boolean(PARSERS[name](item));
    } catch {
      return false;
    }
  };
  expect(items.some(isParsed)).toBe(true);
  expect(items.filter((item) => isValid(item) !== isParsed(item))).toEqual([]);
};

test.each([
  ...['get', 'put', 'delete'].map((op) => ['Operation', { op }]),
  ...['put', 'delete', 'increment', 'touch'].map((type) => ['TxnWrite', { type }]),
  ['TxnCheck', {}],
  ['KeyRange', {}],
])('every set of fields of %s %j', (name, kind) => {
  const items = [kind];
  for (const field of Object.keys(openapi.components.schemas[name].properties)) {
    if (!(field in kind)) items.push(...items.map((item) => ({ ...item, [field]: VALUES[field] })));
  }
  expectAgreement(name, items);
});

test('base64 in both alphabets, with or without padding', () => {
  const texts = ['', 'Y', 'YQ', 'YQ==', 'YQ===', '+/+/', '-_-', 'YWJjZ', 'Y Q', 'Y=Q', 'ü', 'A'.repeat(1_398_102)];
  expectAgreement(
    'Operation',
    texts.map((valueBase64) => ({ op: 'put', key: 'a', valueBase64 })),
  );
});
