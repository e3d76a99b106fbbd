import { expect, test } from 'vitest';
import { parseTxn } from '../../../src/adapters/http/txn-body.js';
import { NodeError } from '../../../src/domain/node-error.js';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const key = bytes('k');
const version = { term: 2, index: 10 };
const SAMPLE = JSON.stringify({
  checks: [
    { key: 'k', version: '2.10' },
    { key: 'k', version },
    { key: 'k', absent: true },
    { keyBase64: 'aw==', present: true },
  ],
  reads: ['k', { keyBase64: '/w==' }],
  writes: [
    { type: 'put', key: 'k', value: '"key":"{\\', ttl_ms: '5' },
    { type: 'delete', key: 'k' },
    { type: 'increment', key: 'k', min: '-9223372036854775808', max: Number.MAX_SAFE_INTEGER },
    { type: 'touch', key: 'k', ttlMs: null },
  ],
});

test('parses every kind of check, read and write', () => {
  expect(parseTxn(SAMPLE)).toEqual({
    checks: [
      { kind: 'version', key, version },
      { kind: 'version', key, version },
      { kind: 'absent', key },
      { kind: 'present', key },
    ],
    reads: [key, Uint8Array.of(0xff)],
    writes: [
      { kind: 'put', key, value: bytes('"key":"{\\'), ttlMs: 5 },
      { kind: 'delete', key },
      { kind: 'increment', key, by: 1n, min: -(2n ** 63n), max: 2n ** 53n - 1n, ttlMs: 0 },
      { kind: 'touch', key, ttlMs: 0 },
    ],
  });
});

const check = (fields: string): string => `{"checks":[{"key":"k",${fields}}]}`;
const write = (type: string, fields = ''): string => `{"writes":[{"type":"${type}","key":"k"${fields}}]}`;

test.each([
  ['', 'it is empty'],
  ['{"reads":[],}', 'Remove any comma before }'],
  ['{"reads":["k",]}', 'Remove any comma before ]'],
  ['// note\n{}', 'JSON has no comments'],
  ['[]', 'must be an object with the fields checks, reads, writes'],
  ['{"check":[]}', "Unknown field 'check'"],
  ['{"checks":[{}],"ch\\u0065cks":[]}', "'checks' twice"],
  ['{"reads":"k"}', 'reads is a string: must be an array'],
  ['{"reads":["k",7]}', 'reads[1]: key is a number'],
  [JSON.stringify({ reads: new Array(1001).fill('k') }), 'the limit is 1000'],
  [`${'{"a":'.repeat(99)}1${'}'.repeat(99)}`, 'nested too deeply'],
  [check('"version":2.10'), 'checks[0]: version is 2.1: must be a string'],
  [check('"version":null'), 'version is null'],
  [check('"version":{"term":2}'), 'version is'],
  [check('"absent":false'), 'absent is false'],
  [check('"absent":true,"present":true'), 'exactly one'],
  ['{"writes":[{"op":"put"}]}', 'writes[0]: type is missing'],
  [write('incr'), "type is 'incr'"],
  [write('put', ',"value":1'), 'value is a number'],
  [write('put', ',"value":"","ttlMs":0'), 'ttlMs is 0'],
  [write('put', ',"value":"","ifAbsent":true'), "Unknown field 'ifAbsent'"],
  [write('touch'), 'needs ttlMs'],
  [write('increment', ',"by":9007199254740993'), 'write it as a string'],
  ...['1.5', 'null', '""', '"0x10"', '"9223372036854775808"'].map((by) => [
    write('increment', `,"by":${by}`),
    `by is ${by}`,
  ]),
])('refuses invalid transaction %#', (text, message) => {
  expect(() => parseTxn(text)).toThrow(message);
});

test('a document with any one token replaced is parsed or refused with INVALID_ARGUMENT', () => {
  const tokens = SAMPLE.match(/"(?:[^"\\]|\\.)*"|\w+|./g)!;
  for (const at of tokens.keys()) {
    for (const token of ['', 'null', '1e999', '[]', '{}', '"', '"\\ud800"', '"__proto__"', ':']) {
      try {
        parseTxn(tokens.with(at, token).join(''));
      } catch (error) {
        expect(error instanceof NodeError ? error.code : error).toBe('INVALID_ARGUMENT');
      }
    }
  }
});

test('limits the JSON values before parsing, and counts none inside a string', () => {
  expect(() => parseTxn(`{"reads":[${'{},'.repeat(100_000)}`)).toThrow('too many JSON values');
  const value = '"{},\\'.repeat(150_000);
  expect(parseTxn(JSON.stringify({ writes: [{ type: 'put', key: 'a', value }] })).writes).toHaveLength(1);
});
