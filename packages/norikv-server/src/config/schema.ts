// The zod schema, generated from `SETTINGS`. It accepts both YAML values and strings, so one schema validates files,
// environment variables and flags.
// A namespace import lets the build drop the rest of zod.
import * as z from 'zod';
import { formatAddress, parseAddress } from './address.js';
import { commandLine, commandWords, keyCommandProblem, keyPathProblem } from './key-source.js';
import { parseMemorySize } from './memory-size.js';
import { originProblem, parseOrigin } from './origin.js';
import { AUTO, acceptsAuto, allowedOf, NODE_ID, SETTINGS, type Setting, type SettingKind } from './settings.js';
import { asWord, pathProblem, shown, trimmed } from './text.js';

const refuse = (setting: Setting, value: unknown): string => {
  const problem = setting.problemOf?.(value) ?? problemOf(setting.kind, value);
  const what = setting.kind.type === 'key-source' ? 'the value' : shown(value);
  return `${what} is not allowed${problem === undefined ? `; allowed: ${allowedOf(setting)}` : `: ${problem}`}`;
};

const problemOf = (kind: SettingKind, value: unknown): string | undefined => {
  if (kind.type === 'key-source') {
    return (kind.isCommand ? keyCommandProblem : keyPathProblem)(keySourceOf(value, kind.isCommand) ?? '');
  }
  const texts = listOf(value)?.filter((item) => typeof item === 'string');
  if (kind.type === 'origins') return texts?.map((text) => originProblem(trimmed(text))).find(Boolean);
  return kind.type === 'text' && kind.isPath && typeof value === 'string' ? pathProblem(trimmed(value)) : undefined;
};

/** A command may be a list of words, and may begin and end with the quotes of different words. */
const keySourceOf = (value: unknown, isCommand: boolean): string | undefined => {
  if (isCommand && Array.isArray(value) && value.length > 0) {
    return value.every((word) => typeof word === 'string') ? commandLine(value) : undefined;
  }
  if (typeof value !== 'string') return undefined;
  return isCommand && /^\s*['"]/.test(value) && commandWords(value).length > 1 ? value.trim() : trimmed(value);
};

/** Returns the items of an array or of a comma-separated string. */
const listOf = (value: unknown): unknown[] | undefined => {
  const items = typeof value === 'string' ? value.split(',') : value;
  return Array.isArray(items) ? items : undefined;
};

const SWITCH_WORDS: Readonly<Record<string, boolean>> = {
  true: true,
  yes: true,
  on: true,
  '1': true,
  false: false,
  no: false,
  off: false,
  '0': false,
};

const switchOf = (value: unknown): boolean | undefined => {
  const word = String(value).toLowerCase();
  return Object.hasOwn(SWITCH_WORDS, word) ? SWITCH_WORDS[word] : undefined;
};

/** Returns the value as `NodeConfig` holds it, or undefined if it is invalid. */
const convert = (kind: SettingKind, given: unknown): unknown => {
  const text = typeof given === 'string' ? trimmed(given) : given;
  // Chinese and Japanese input methods produce full-width letters and digits.
  const value = typeof text === 'string' && kind.type !== 'text' ? text.normalize('NFKC') : text;
  switch (kind.type) {
    case 'text': {
      // A YAML key without a value is null. For a path, that is more likely a mistake than a choice.
      const name = typeof value === 'number' ? String(value) : value === null && !kind.isPath ? '' : value;
      return typeof name === 'string' && kind.pattern.test(name) && problemOf(kind, name) === undefined
        ? name
        : undefined;
    }
    case 'key-source':
      return problemOf(kind, given) === undefined ? keySourceOf(given, kind.isCommand) : undefined;
    case 'address':
      return typeof value === 'string' ? parseAddress(value) : undefined;
    case 'advertised': {
      if (value === '') return '';
      const address = typeof value === 'string' ? parseAddress(value) : undefined;
      return address === undefined || address.port === 0 ? undefined : formatAddress(address);
    }
    case 'addresses':
      return convertList(value, (item) => {
        const address = parseAddress(item);
        return address === undefined || address.port === 0 ? undefined : formatAddress(address);
      });
    case 'hosts':
      return convertList(value, (item) => {
        const address = parseAddress(`${item.includes(':') && !item.startsWith('[') ? `[${item}]` : item}:0`);
        return address?.host.toLowerCase();
      });
    case 'node-ids':
      return convertList(value, (item) => (NODE_ID.test(item) ? item : undefined));
    case 'origins':
      return convertList(value, parseOrigin);
    case 'memory':
      return typeof value === 'string' || typeof value === 'number' ? parseMemorySize(String(value)) : undefined;
    case 'port-range': {
      // Text editors turn the hyphen into a dash.
      const [low = 0, high = 0] = /^(\d{1,5}) *[-–—] *(\d{1,5})$/.exec(String(value))?.slice(1).map(Number) ?? [];
      return low >= 1 && low <= high && high <= 65_535 ? { low, high } : undefined;
    }
    case 'integer': {
      const number = typeof value === 'string' && /^\d{1,15}$/.test(value) ? Number(value) : value;
      if (typeof number !== 'number' || !Number.isInteger(number)) return undefined;
      if (number === 0 && kind.zeroDisables) return 0;
      return number < kind.min || number > kind.max ? undefined : number * (kind.scale ?? 1);
    }
    case 'choice': {
      const isOn = switchOf(value);
      if (kind.switched !== undefined && isOn !== undefined) return kind.switched[isOn ? 1 : 0];
      return typeof value === 'string' ? kind.choices.find((choice) => choice === value.toLowerCase()) : undefined;
    }
    case 'switch':
      return switchOf(value);
  }
};

const convertList = (value: unknown, convertItem: (item: string) => string | undefined): string[] | undefined => {
  const items = listOf(value);
  if (items === undefined) return undefined;
  const converted: string[] = [];
  for (const item of items) {
    if (typeof item !== 'string') return undefined;
    const text = trimmed(item);
    if (text === '' && items.length === 1) continue;
    const result = convertItem(text);
    if (result === undefined) return undefined;
    converted.push(result);
  }
  return converted;
};

const settingSchema = (setting: Setting) =>
  z.unknown().transform((value, context) => {
    if (acceptsAuto(setting) && typeof value === 'string' && asWord(value) === AUTO) return AUTO;
    const converted = convert(setting.kind, value);
    if (converted !== undefined) return converted;
    context.addIssue({ code: 'custom', message: refuse(setting, value) });
    return z.NEVER;
  });

/** Validates one source. All settings are optional, and unknown names are rejected. */
export const partialConfigSchema = z.strictObject(
  Object.fromEntries(SETTINGS.map((setting) => [setting.key, settingSchema(setting).optional()])),
);
