// The input of `norikv import`: the forms that it accepts, the errors that it names, and round trips from the export.
import { gzipSync } from 'node:zlib';
import { Rng, seedFromEnv } from 'nori-testkit';
import { LIMITS } from 'norikv-protocol';
import { describe, expect, test } from 'vitest';
import { exportLines } from '../../../src/backup/transfer/export-lines.js';
import type { ImportRow } from '../../../src/backup/transfer/import-row.js';
import { InputError } from '../../../src/backup/transfer/input-error.js';
import { JsonReader, type JsonValue, ROW_CHARS_MAX } from '../../../src/backup/transfer/json-reader.js';
import { readRows } from '../../../src/backup/transfer/read-rows.js';
import type { ScanEntry } from '../../../src/domain/kv/read.js';

const seed = seedFromEnv();
const ROUNDS = Number(process.env.NORI_ROUNDS ?? 300);
const NOW_MS = 1_800_000_000_000;
const ROW = '{"key":"a","value":"1"}';

const read = async (chunks: Iterable<Uint8Array>): Promise<ImportRow[]> => {
  const all: ImportRow[] = [];
  for await (const rows of readRows(chunks)) all.push(...rows);
  return all;
};

/** The rows, or the message of the InputError. */
const outcomeOf = (chunks: Iterable<Uint8Array>): Promise<ImportRow[] | string> =>
  read(chunks).catch((error: unknown) => {
    if (error instanceof InputError) return error.message;
    throw error;
  });

function* split(bytes: Uint8Array, size: () => number): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length;) {
    const chunk = bytes.subarray(at, at + size());
    at += chunk.length;
    yield chunk;
  }
}

const exported = async (entries: readonly ScanEntry[]): Promise<string> => {
  let text = '';
  await exportLines(entries, async (chunk) => {
    text += chunk;
  });
  return text;
};

test('an export that is cut at any byte is refused, unless a part is asked for', async () => {
  const entries = ['a', 'b', 'c'].map((key) => ({
    key: Buffer.from(key),
    value: Buffer.from('1'),
    version: { term: 1, index: 1 },
  }));
  const text = await exported(entries);
  for (let length = 0; length < text.trimEnd().length; length++)
    expect(await outcomeOf([Buffer.from(text.slice(0, length))]), `${length}`).toEqual(expect.any(String));
  const part = [Buffer.from(text.slice(0, text.indexOf('\n')))];
  expect(await outcomeOf(part)).toContain('--partial');
  expect((await Array.fromAsync(readRows(part, { isPartial: true }))).flat()).toHaveLength(1);
  expect(await read([Buffer.from(text + (await exported([])) + text)])).toHaveLength(6);
  expect(await read([Buffer.from(await exported([]))])).toEqual([]);
});

const contentOf = (rows: readonly (ImportRow | ScanEntry)[]): string[] =>
  rows.map(({ key, value, expiresAtMs }) =>
    [Buffer.from(key).toString('hex'), Buffer.from(value).toString('hex'), expiresAtMs].join(),
  );

const PIECES = [...'a "\\\n\r\0\x1a\x1b\x7f\x85{}[],é\u2028\ufeff\ufffd\uffff😀'].map((each) => Buffer.from(each));
/** The last is a lone surrogate. */
const INVALID_UTF8 = [[0xff], [0xc3], [0xed, 0xa0, 0x80]].map((bytes) => Buffer.from(bytes));

const randomEntries = (rng: Rng): ScanEntry[] => {
  const bytes = (countMin: number): Buffer =>
    Buffer.concat(
      Array.from({ length: countMin + rng.int(6) }, () => rng.pick(rng.chance(0.05) ? INVALID_UTF8 : PIECES)),
    );
  return Array.from({ length: rng.int(5) }, () => ({
    key: bytes(1),
    value: bytes(0),
    version: { term: rng.int(9), index: rng.int(999) },
    expiresAtMs: rng.chance(0.5) ? 0 : NOW_MS + rng.int(1e9),
  }));
};

const pretty = (json: string): string => JSON.stringify(JSON.parse(json), undefined, 2);
const LAYOUTS: readonly ((lines: readonly string[]) => string)[] = [
  (lines) => lines.join('\n'),
  (lines) => `\n \t\n${lines.join('\n\n')}\n\n`,
  (lines) => `[\n${lines.join(',\n')}\n]\n`,
  (lines) => `[${lines.join()}]`,
  (lines) => pretty(`[${lines.join()}]`),
  (lines) => lines.map(pretty).join('\n'),
  (lines) => lines.map((line) => `\ufeff${line}\n`).join(''),
  (lines) => lines.map((line) => `\ufeff[${line}]\n\x1a`).join(''),
];

/** An export as a person might have saved it. */
const randomFile = async (rng: Rng, entries: readonly ScanEntry[]): Promise<Buffer> => {
  const lines = (await exported(entries)).split('\n').filter(Boolean);
  const text = rng
    .pick(LAYOUTS)(lines)
    .replaceAll('\n', rng.pick(['\n', '\r\n', '\r']));
  return Buffer.from(rng.pick(['', '\ufeff']) + text + rng.pick(['', '', '\x1a']));
};

describe(`properties (seed ${seed})`, () => {
  test('an export reads back exactly in every layout, wherever the chunks end', async () => {
    const rng = new Rng(seed);
    for (let round = 0; round < ROUNDS; round++) {
      const entries = randomEntries(rng);
      if (entries.length === 0) continue;
      const file = await randomFile(rng, entries);
      const sizeMax = rng.pick([1, 7, 200]);
      expect(contentOf(await read(split(file, () => 1 + rng.int(sizeMax))))).toEqual(contentOf(entries));
    }
  });

  test('an export has no control characters except its line breaks', async () => {
    const text = await exported([{ key: PIECES[0]!, value: Buffer.concat(PIECES), version: { term: 1, index: 1 } }]);
    expect(text.match(/[\p{Cc}\u2028\ufeff]/gu)).toEqual(['\n']);
  });

  test('damaged input gives the same rows or one-line error, wherever the chunks end', async () => {
    const rng = new Rng(seed);
    for (let round = 0; round < ROUNDS; round++) {
      const whole = await randomFile(rng, randomEntries(rng));
      const file = whole.subarray(0, rng.int(3 * whole.length + 1));
      for (let left = rng.int(3); left > 0 && file.length > 0; left--) {
        file[rng.int(file.length)] = rng.chance(0.5) ? rng.int(256) : rng.pick(PIECES)[0]!;
      }
      const outcome = await outcomeOf([file]);
      expect(await outcomeOf(split(file, () => 1 + rng.int(20)))).toEqual(outcome);
      if (typeof outcome === 'string') expect(outcome).not.toMatch(/\p{Cc}/u);
    }
  });

  test('the reader accepts the same rows as JSON.parse', () => {
    const rng = new Rng(seed);
    const plain = (value: JsonValue): unknown => {
      if (value instanceof Map) return Object.fromEntries([...value].map(([name, each]) => [name, plain(each)]));
      return Array.isArray(value) ? value.map(plain) : value;
    };
    const attempt = (parse: () => unknown): unknown => {
      try {
        return parse();
      } catch (error) {
        if (error instanceof InputError || error instanceof SyntaxError) return 'refused';
        throw error;
      }
    };
    const valid = String.raw`[-0.5e+3, 10, true, null, {"inner": [false, {}]}, "x\n\u00e9\\\"/"]`;
    for (let round = 0; round < 5 * ROUNDS; round++) {
      const at = rng.int(valid.length);
      const inserted = rng.pick(['', ...'"\\,:[]{}0-+.eu \t\n\0']);
      const text = `{"outer":${valid.slice(0, at)}${inserted}${valid.slice(at + rng.int(3))}}`;
      const ours = attempt(() => {
        const rows: unknown[] = [];
        const reader = new JsonReader((row) => rows.push(plain(row)));
        reader.push(text);
        reader.end();
        return rows[0];
      });
      expect(ours, text).toEqual(attempt(() => JSON.parse(text)));
    }
  });
});

test('an array that is cut anywhere is refused', async () => {
  const file = Buffer.from(`[\n${ROW},\n{"key":"é","value":"\\u00e9","expiresAtMs":${NOW_MS}}\n]`);
  for (let length = 1; length < file.length; length++) {
    expect(await outcomeOf([file.subarray(0, length)])).toMatch(/^line \d.*truncated$/);
  }
});

test.each([
  ['{"key":"a","keyBase64":null,"value":"","valueBase64":null,"expiresAtMs":null}', { key: 'a', expiresAtMs: 0 }],
  ['{"keyBase64":"YQ","value":"","expiresAtMs":0}', { key: 'a', expiresAtMs: 0 }],
  ['{"key":"a","valueBase64":"_-8=\\n"}', { value: Buffer.of(0xff, 0xef) }],
  ['{"key":"a","value":"","expiresAtMs":1.8000000000005e12,"version":"1.2"}', { expiresAtMs: NOW_MS + 1 }],
  ['{"key":"a","value":"","expiresAtMs":"1800000000000"}', { expiresAtMs: NOW_MS }],
])('accepts %s', async (text, row) => {
  expect(await read([Buffer.from(text)])).toMatchObject([row]);
});

test.each([
  ['{"key":"a","value":"1"', 'line 3: invalid JSON: the row has no closing "}"'],
  ['{"key":"a","value":"1', 'line 3, column 22: invalid JSON: the line ends inside a string'],
  ["{'key':'a'}", 'line 3, column 2: invalid JSON: expected a field name in double quotes'],
  ['{"key":"a","value":"C:\\Users"}', 'line 3, column 23: invalid JSON: a backslash'],
  ['{"key":"a","value":"\t"}', 'must be written as "\\t"'],
  ['{\r\n  "key": "a"\r\n  "value": "1"\r\n}', 'line 5, column 3: invalid JSON: expected "," or "}"'],
  ['key,value', 'not CSV'],
  ['// note', 'JSON has no comments'],
  ['{"key":"a","value":"1",}', 'Remove the comma'],
  ['{"key":"a","value":"1","expiresAtMs":NaN}', 'JSON has no NaN'],
  ['\0\0', 'binary or damaged'],
  [`{"version":${'['.repeat(99)}`, 'nested more than 32 deep'],
  ['{"key":"a","key":"b","value":"1"}', 'the field "key" is repeated'],
  ['{"key":"a","value":"1","ttl":5}', 'line 3: unknown field "ttl"; give the expiry as expiresAtMs'],
  ['{"key":"a","found":false}', 'the row has no value'],
  ['{"Key":"a","value":"1"}', 'unknown field "Key"; the fields are key,'],
  ['{"\\u001b[2J":1}', 'unknown field "\\u001b[2J"'],
  ['{"key":"a","keyBase64":"YQ==","value":"1"}', 'both key and keyBase64'],
  ['{"key":"a","valueBase64":"a b"}', 'valueBase64 is not valid base64'],
  ['{"key":"a","valueBase64":"YWJjZ"}', 'valueBase64 is not valid base64'],
  ['{"key":"a","value":{"n":1}}', 'value is an object, but must be a string'],
  ['{"key":7,"value":"1"}', 'key is a number'],
  ['{"key":"a","value":null}', 'value is null'],
  ['{"key":"a","version":{"term":1,"index":2}}', 'the row has no value or valueBase64'],
  ['{"key":"","value":"1"}', 'the key is empty'],
  ['{"key":"a","value":"\\ud83d"}', 'value has a lone surrogate'],
  ['{"key":"a","value":"1","expiresAtMs":1800000000}', 'looks like seconds'],
  ['{"key":"a","value":"1","expiresAtMs":1800000000000000}', 'looks like microseconds'],
  ['{"key":"a","value":"1","expiresAtMs":"2030-01-01"}', 'expiresAtMs is a string'],
])('refuses %j', async (line, message) => {
  expect(await outcomeOf([Buffer.from(`${ROW}\r\n\r${line}\n${ROW}\n`)])).toContain(message);
});

test.each([
  ['gzip', gzipSync(ROW), 'compressed with gzip'],
  ['Latin-1', Buffer.from(`${ROW}\n{"key":"é","value":""}`, 'latin1'), 'line 2, column 9: byte 0xe9 is not valid'],
  ['UTF-32', Buffer.of(0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0), 'UTF-32'],
  ['UTF-16 appended to UTF-8', Buffer.concat([Buffer.from(ROW), Buffer.from(ROW, 'utf16le')]), 'mixes UTF-8 and'],
  ['UTF-16', Buffer.from(`\ufeff${ROW}`, 'utf16le'), 'the input is UTF-16'],
  ['UTF-16 without a BOM', Buffer.from(ROW, 'utf16le').swap16(), 'the input is UTF-16'],
])('names the cause for %s', async (_name, file, message) => {
  expect(await outcomeOf([file])).toContain(message);
});

test('the limits count bytes, and the largest row fits with every byte escaped', async () => {
  const row = (key: string, value: string) => split(Buffer.from(JSON.stringify({ key, value })), () => 256 * 1024);
  const [largest] = await read(row('\0'.repeat(LIMITS.keyBytesMax), '\0'.repeat(LIMITS.valueBytesMax)));
  expect(largest!.value.length).toBe(LIMITS.valueBytesMax);
  expect(await outcomeOf(row('é'.repeat(513), ''))).toBe('line 1: the key has 1026 bytes; the limit is 1024');
  expect(await outcomeOf(row('k', 'x'.repeat(LIMITS.valueBytesMax + 1)))).toContain('the value has 1048577 bytes');
});

test('an endless row is refused as soon as it exceeds the limit', async () => {
  const chunk = Buffer.alloc(1024 * 1024, 'x');
  let bytes = 0;
  function* endless(): Generator<Uint8Array> {
    yield Buffer.from(`${ROW}\n{"key":"a","value":"`);
    for (; ; bytes += chunk.length) yield chunk;
  }
  expect(await outcomeOf(endless())).toContain('line 2: the row has more than');
  expect(bytes).toBeLessThanOrEqual(ROW_CHARS_MAX);
});

test('an array on one line yields rows before it ends', async () => {
  const rows = readRows([Buffer.from(`[${ROW},${ROW},{"key"`), Buffer.from(':"b","value":""}]')]);
  expect((await rows.next()).value).toHaveLength(2);
});

test('limits the JSON values of each row, not those of the input', async () => {
  const row = (count: number): string => `{"key":"a","value":"1","version":[${'{},'.repeat(count - 4)}{}]}\n`;
  expect(await read(split(Buffer.from(row(10_000).repeat(3)), () => 1000))).toHaveLength(3);
  for (const count of [10_001, 2_700_000]) {
    expect(await outcomeOf([Buffer.from(row(count))])).toContain('the row has more than 10000 JSON values');
  }
});
