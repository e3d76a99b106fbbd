import { expect, test } from 'vitest';
import { bytesField } from '../../src/adapters/http/bytes-field.js';
import { formatVersion } from '../../src/adapters/http/version-text.js';
import { CommandFailure, describeFailure, usageFailure } from '../../src/cli/failure.js';
import { bytesCell, formatTable } from '../../src/cli/output.js';
import { ConfigError } from '../../src/config/config-error.js';
import { StartupError } from '../../src/domain/startup-error.js';

test('tables are as wide as their cells, without trailing spaces', () => {
  expect(
    formatTable([
      ['A', 'B'],
      ['long', ''],
      ['x', 'y'],
    ]),
  ).toBe('A     B\nlong\nx     y\n');
});

test('bytes are text in JSON where they are UTF-8, base64 otherwise', () => {
  expect(bytesField('value', new TextEncoder().encode('héllo'))).toEqual({ value: 'héllo' });
  expect(bytesField('value', new Uint8Array())).toEqual({ value: '' });
  expect(bytesField('value', Uint8Array.of(0xff, 0))).toEqual({ valueBase64: '/wA=' });
});

test('table cells escape control characters and are truncated', () => {
  expect(bytesCell(new TextEncoder().encode('a\n\tb'))).toBe("$'a\\n\\tb'");
  expect(bytesCell(Uint8Array.of(255, 254))).toBe("$'\\xff\\xfe'");
  expect(bytesCell(new TextEncoder().encode('x'.repeat(100)))).toHaveLength(60);
  expect(bytesCell(new TextEncoder().encode('a\u007f\u009b2J'))).toBe("$'a\\x7f\\u009b2J'");
});

test('truncating a table cell does not split a UTF-8 sequence', () => {
  for (const start of ['', 'x', 'xx']) {
    expect(bytesCell(new TextEncoder().encode(start + '€'.repeat(100)))).toBe(
      `${start}${'€'.repeat(57 - start.length)}...`,
    );
  }
});

test('versions are formatted as TERM.INDEX', () => {
  expect(formatVersion({ term: 1, index: 42 })).toBe('1.42');
});

test('failures become one line and an exit code', () => {
  const coded = Object.assign(new Error('Two\n  lines.'), { code: 'UNAVAILABLE' });
  expect(describeFailure(coded)).toEqual({ exitCode: 1, line: 'norikv: UNAVAILABLE: Two lines.' });
  expect(describeFailure(usageFailure('x'))).toEqual({ exitCode: 2, line: 'norikv: USAGE: x' });
  expect(describeFailure(new CommandFailure('NOT_FOUND', 'x', 3)).exitCode).toBe(3);
  expect(describeFailure(new ConfigError('INVALID_CONFIG', ['a', 'b']))).toEqual({
    exitCode: 2,
    line: 'norikv: INVALID_CONFIG: a; b',
  });
  expect(describeFailure(new StartupError('NODE_REMOVED', 'x')).exitCode).toBe(4);
  expect(describeFailure(new StartupError('ADDRESS_IN_USE', 'x')).exitCode).toBe(1);
  expect(describeFailure(new Error('odd'))).toEqual({ exitCode: 1, line: 'norikv: INTERNAL: odd' });
});
