// Parses a YAML configuration file, keeping the line of each key for error messages.
import { isAlias, isMap, isScalar, isSeq, LineCounter, type Node, parseDocument, type Scalar } from 'yaml';
import { ConfigError } from './config-error.js';
import { asWord } from './text.js';
import { aliasProblem, structureProblem, type YamlProblem } from './yaml-limits.js';

/** Values of a configuration file. */
export interface ConfigFile {
  readonly path: string;
  readonly values: Readonly<Record<string, unknown>>;
  /** 1-based line of each key. */
  readonly lines: ReadonlyMap<string, number>;
}

/** Zero-width and wide Unicode spaces. Pasted text contains them, and YAML does not treat them as white space. */
const WIDTHLESS = '\\u200b\\u2060\\ufeff';
const WIDE = '\\u00a0\\u2000-\\u200a\\u202f\\u205f\\u3000';
const SPACES = `[ \\t${WIDE}${WIDTHLESS}]+`;
const BEFORE_KEY = new RegExp(`^${SPACES}`, 'gmu');
const BEHIND_KEY = new RegExp(`(?<=^[\\w -]+:)${SPACES}`, 'gmu');

/** Normalizes line endings and the spaces around keys, preserving line numbers. */
const tidied = (text: string): string => {
  const plain = (spaces: string): string =>
    spaces.replace(new RegExp(`[${WIDTHLESS}]`, 'gu'), '').replace(new RegExp(`[${WIDE}]`, 'gu'), ' ');
  const lines = text.replace(/\r\n?|[\u0085\u2028\u2029]/g, '\n');
  return lines.replace(BEFORE_KEY, plain).replace(BEHIND_KEY, plain);
};

/** Adds a hint for common mistakes to a parser error. */
const explained = (message: string, line: string): string => {
  if (message.includes('multiple documents'))
    return 'a second document begins here (---); a configuration file must have only one';
  if (line.startsWith('```')) return 'this line is not YAML; remove the Markdown fences';
  const text = message.replace(/\s+/g, ' ');
  if (/\[[0-9a-f:]*:/i.test(line)) return `${text}; put addresses that begin with [ in quotes`;
  if (/^\s*[\w-]+:[^\s]/.test(line)) return `${text}; add a space after the colon`;
  if (message.startsWith('Alias')) return `${text}; put text that begins with * in quotes`;
  if (message.includes('escape')) return `${text}; put text with backslashes in single quotes`;
  return text;
};

/** @throws ConfigError with file and line if the text is not a YAML mapping */
export const parseConfigFile = (path: string, text: string): ConfigFile => {
  const tidy = tidied(text);
  const refuse = (problem: YamlProblem | undefined): void => {
    if (problem === undefined) return;
    const before = tidy.slice(0, problem.offset).split('\n');
    throw new ConfigError('INVALID_CONFIG', [
      `${path}:${before.length}:${before.at(-1)!.length + 1}: ${problem.message}`,
    ]);
  };
  refuse(structureProblem(tidy));
  const lineCounter = new LineCounter();
  const document = parseDocument(tidy, { lineCounter, prettyErrors: false, stringKeys: true });
  const problem = document.errors[0];
  if (problem !== undefined) {
    const { line, col } = lineCounter.linePos(problem.pos[0]);
    const why = explained(problem.message, tidy.split('\n')[line - 1]!);
    throw new ConfigError('INVALID_CONFIG', [`${path}:${line}:${col}: ${why}`]);
  }
  const root = document.contents;
  if (root === null || (isScalar(root) && root.value === null)) return { path, values: {}, lines: new Map() };
  if (!isMap(root)) {
    throw new ConfigError('INVALID_CONFIG', [`${path}:1: the file must be a mapping, with one "name: value" per line`]);
  }
  refuse(aliasProblem(document));
  const lines = new Map<string, number>();
  const values: Record<string, unknown> = Object.create(null);
  const resolved = (node: unknown): unknown => (isAlias(node) ? node.resolve(document) : node);
  for (const { key, value: given } of root.items) {
    if (!isScalar(key)) continue;
    const value = resolved(given);
    const items = isSeq(value) ? value.items.map(resolved) : undefined;
    const name = asWord(String(key.value));
    if (lines.has(name)) {
      const { line, col } = lineCounter.linePos(key.range?.[0] ?? 0);
      throw new ConfigError('INVALID_CONFIG', [`${path}:${line}:${col}: ${name} is given twice`]);
    }
    lines.set(name, lineCounter.linePos(key.range?.[0] ?? 0).line);
    if (isScalar(value) && typeof value.value === 'number' && String(value.value) !== value.source) {
      // Keep the source text: a node may be named 007.
      values[name] = value.source;
    } else if (items?.every(isScalar)) {
      values[name] = (items as Scalar[]).map((item) => (typeof item.value === 'number' ? item.source : item.value));
    } else values[name] = given === null ? null : (given as Node).toJS(document, { maxAliasCount: -1 });
  }
  return { path, values, lines };
};
