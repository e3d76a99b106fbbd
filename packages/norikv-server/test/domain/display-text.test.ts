import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import {
  displayedKey,
  displayKey,
  displayLine,
  displayLines,
  escapeControls,
  splitAtControls,
} from '../../src/domain/display-text.js';

const seed = seedFromEnv();
const ROUNDS = Number(process.env.NORI_ROUNDS ?? 1000);
const PIECES = [
  ..." \\'$a\n\t\r\x1b\x7f\x9b\xa0\u202e\u2066\u2028\u200b\ufeff\ufffd\u{e0041}é€😀",
  "$'",
  '\\x41',
  '\\n',
];
/** Overlong forms, a surrogate, a code point above U+10FFFF, and a truncated character. */
const INVALID = ['c080', 'e08080', 'f0808080', 'eda080', 'f4908080', 'e282'].map((hex) => Buffer.from(hex, 'hex'));
const SHORT: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', '\\': '\\', "'": "'" };

/** Reads displayed text back, by the shell's rules for $'...'. */
const parse = (shown: string): Buffer => {
  if (!shown.startsWith("$'")) return Buffer.from(shown);
  expect(shown).toMatch(/^\$'([^\\']|\\.)*'$/);
  const parts = shown.slice(2, -1).split(/\\(x\w{2}|u\w{4}|U\w{8}|.)/);
  return Buffer.concat(
    parts.map((part, at) => {
      if (at % 2 === 0) return Buffer.from(part);
      if (part[0] === 'x') return Buffer.from(part.slice(1), 'hex');
      return Buffer.from(SHORT[part] ?? String.fromCodePoint(Number.parseInt(part.slice(1), 16)));
    }),
  );
};

test(`any bytes are displayed without control characters, and can be read back (seed ${seed})`, () => {
  const rng = new Rng(seed);
  const piece = () => (rng.chance(0.8) ? Buffer.from(rng.pick(PIECES)) : rng.pick([rng.bytes(3), ...INVALID]));
  for (let round = 0; round < ROUNDS; round++) {
    const bytes = Buffer.concat(Array.from({ length: rng.int(6) }, piece));
    const [key, line, lines] = [displayKey(bytes), displayLine(bytes), displayLines(bytes)];
    for (const shown of [key, line, lines]) expect(parse(shown).toString('hex')).toBe(bytes.toString('hex'));
    expect(key + line + lines.replace(/[\n\t]/g, '')).not.toMatch(/[\p{Cc}\p{Bidi_Control}\u2028\ufeff]/u);
    expect(Buffer.from(displayedKey(key))).toEqual(bytes);
    expect(key).not.toMatch(/^ | $|[\xa0\u200b\u{e0041}]/u);
  }
});

test.each(['user:42', 'a  b', 'C:\\new', '{"a":"it\'s\\n"}', 'größe 日本語 😀'])('%s is displayed as it is', (text) => {
  for (const display of [displayKey, displayLine, displayLines]) expect(display(Buffer.from(text))).toBe(text);
});

test('values keep the joiners of emoji, and only displayLines keeps line feeds and tabs', () => {
  expect(displayLine(Buffer.from('👩\u200d💻'))).toBe('👩\u200d💻');
  expect(displayKey(Buffer.from('a\u200db'))).toBe("$'a\\u200db'");
  expect(displayLine(Buffer.from('a\n\tb'))).toBe("$'a\\n\\tb'");
  expect(displayLines(Buffer.from('a\n\tb'))).toBe('a\n\tb');
  expect(displayLines(Buffer.from('a\r\nb'))).toBe("$'a\\r\nb'");
  expect(displayLine(Buffer.from('c3a9ff', 'hex'))).toBe("$'é\\xff'");
});

test('escaped JSON has the same meaning', () => {
  const value = { [PIECES.join('')]: PIECES };
  const escaped = escapeControls(JSON.stringify(value, undefined, '\t'));
  expect(escaped).not.toMatch(/[\x7f\x9b\u202e]/);
  expect(JSON.parse(escaped)).toEqual(value);
});

test('text is split into ordinary parts and control characters', () => {
  expect(splitAtControls('\ufeffa\n\tb\0\u202ec')).toEqual(['', '\ufeff', 'a\n\tb', '\0\u202e', 'c']);
});
