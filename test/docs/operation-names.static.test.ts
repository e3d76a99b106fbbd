// Checks the table of operation names in docs/sdks.md against the source of each SDK.
import { expect, test } from 'vitest';
import { NoriClient } from '../../packages/norikv-client/src/index.js';
import { NoriClient as WebClient } from '../../packages/norikv-client/src/web.js';
import { filesBelow, readText } from '../support/workspace.js';

const [HEADER, , ...ROWS] = /^\| Operation \|.*?\n\n/ms
  .exec(readText('docs/sdks.md'))![0]
  .trim()
  .split('\n')
  .map((line) => line.split('|').map((cell) => cell.trim()));

/** The code spans of an SDK's column. */
const spansOf = (sdk: string): string[] =>
  ROWS.flatMap((row) => [...row[HEADER!.indexOf(sdk)]!.matchAll(/`(.+?)`/g)].map(([, span]) => span!));

const methodsOf = (prototype: object): string[] =>
  prototype === Object.prototype
    ? []
    : [...Object.getOwnPropertyNames(prototype), ...methodsOf(Object.getPrototypeOf(prototype))];

const TYPESCRIPT_METHODS = methodsOf(NoriClient.prototype);
/** These send no operation of their own, or are internal. */
const NOT_OPERATIONS = ['constructor', 'close', 'outside', 'stats', 'connectionError', 'sendTxn', 'skipToSequence'];

const TYPESCRIPT_TYPES = readText('packages/norikv-client/src/common/types.ts');
const PYTHON_CLIENT = /^class AsyncClient\b.*?^\w/ms.exec(readText('clients/python/src/norikv/_aio.py'))![0];
const GO = filesBelow('clients/go')
  .filter((path) => /^clients\/go\/\w+(?<!_test)\.go$/.test(path))
  .map(readText)
  .join('\n');

const has = (source: string, pattern: string): boolean => new RegExp(pattern, 'm').test(source);

/** Splits `Type.name`. A name alone belongs to `client`. */
const memberOf = (span: string, client: string): string[] => (span.includes('.') ? span.split('.') : [client, span]);

/** Whether the SDK declares what a span names. */
const DECLARES: Record<string, (span: string) => boolean> = {
  TypeScript(span) {
    const [, method, option] = /^(\w*)(?:.*\{ (\w+))?/.exec(span)!;
    const owner = method ? '\\w+' : 'KeyRange';
    const hasOption =
      !option || has(TYPESCRIPT_TYPES, `^export interface ${owner}\\b.*\\n(?:  .*\\n)*?  readonly ${option}\\?`);
    return hasOption && (!method || TYPESCRIPT_METHODS.includes(method));
  },
  Python(span) {
    const [, method = 'count', keyword] = /^(?:(\w+)(?:$|\(…, ))?(?:(\w+)=)?/.exec(span)!;
    return has(PYTHON_CLIENT, `^    (?:async )?def ${method}[[(]${keyword ? `[^)]*\\b${keyword}: ` : ''}`);
  },
  Go(span) {
    const [type, name] = memberOf(span, 'Client');
    return has(GO, `^func \\(\\w+ \\*?${type}\\) ${name}[[(]|^type ${type} struct \\{\\n(?:\\t.*\\n)*?\\t${name} `);
  },
  Java(span) {
    const [type, name] = memberOf(span, 'NoriClient');
    return has(readText(`clients/java/src/main/java/io/github/norikv/${type}.java`), `^  public .* ${name}\\(`);
  },
};

test.each(Object.entries(DECLARES))('%s declares every name in its column', (sdk, declares) => {
  expect(spansOf(sdk).length).toBeGreaterThan(20);
  expect(spansOf(sdk).filter((span) => !declares(span))).toEqual([]);
  expect(declares('unknown')).toBe(false);
});

test('every operation of the TypeScript client has a row, and the web client lacks only those that the page names', () => {
  const listed = [...spansOf('TypeScript'), ...NOT_OPERATIONS];
  expect(TYPESCRIPT_METHODS.filter((name) => !listed.includes(name))).toEqual([]);
  const known = [...methodsOf(WebClient.prototype), ...NOT_OPERATIONS];
  const lacked = TYPESCRIPT_METHODS.filter((name) => !known.includes(name)).map((name) => `\`${name}\``);
  expect(readText('docs/sdks.md')).toContain(`The web client lacks ${lacked.join(' and ')}.`);
});
