// Parses a transaction in JSON, for `POST /txn` and `norikv txn`. It has the shape that the JavaScript SDK takes:
//
//   {"checks":[{"key":"a","version":"2.1"}],"reads":["a"],"writes":[{"type":"increment","key":"a","by":"-1"}]}
//
// The node checks the sizes of keys and values, and the rules that involve several fields.

import { LIMITS } from 'norikv-protocol';
import { invalid } from '../../core/requests/validation.js';
import { prefixEnd } from '../../core/scan/scan-range.js';
import { LEADER_CONSISTENCIES, type LeaderConsistency } from '../../domain/kv/read.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { TxnCheck, TxnWrite } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import type { Version } from '../../domain/kv/version.js';
import { INT64_RANGE, parseInt64 } from './int64-text.js';
import {
  bytesElement,
  bytesOf,
  durationOf,
  type Fields,
  isObject,
  kindOf,
  knownFields,
  listOf,
  nonEmptyPrefix,
  parseStrictJson,
  shown,
} from './json-body.js';
import { choiceParameter } from './query.js';
import { parseVersion, versionJson } from './version-text.js';
import { parseView } from './view-text.js';

const KEY = ['key', 'keyBase64'] as const;
const RANGE_FIELDS = ['prefix', 'prefixBase64', 'start', 'startBase64', 'end', 'endBase64'] as const;
const UNBOUNDED = new Uint8Array(0);
const CONDITIONS = ['version', 'absent', 'present'] as const;
const WRITE_FIELDS = {
  put: ['value', 'valueBase64', 'ttlMs', 'keepTtl', 'expiresAtMs'],
  delete: [],
  increment: ['by', 'min', 'max', 'ttlMs'],
  touch: ['ttlMs'],
} as const;
const WRITE_TYPES = Object.keys(WRITE_FIELDS) as readonly TxnWrite['kind'][];

const int64Of = (fields: Fields, name: string): bigint | undefined => {
  const given = fields.get(name);
  if (given === undefined) return undefined;
  if (Number.isSafeInteger(given)) return BigInt(given as number);
  if (Number.isInteger(given)) {
    throw invalid(`${name} is beyond 2^53 - 1, where JSON numbers lose digits: write it as a string, in quotes`);
  }
  const value = typeof given === 'string' ? parseInt64(given) : undefined;
  if (value === undefined) throw invalid(`${name} is ${shown(given)}: must be ${INT64_RANGE}`);
  return value;
};

/** A number is refused, because 2.10 and 2.1 are different versions. */
const toVersion = (given: unknown): Version => {
  const text = typeof given === 'object' ? versionJson(given) : given;
  const version = typeof text === 'string' ? parseVersion(text) : undefined;
  if (version !== undefined) return version;
  throw invalid(`version is ${shown(given)}: must be a string such as "2.1", or {"term":2,"index":1}`);
};

const toCheck = (given: unknown): TxnCheck => {
  const fields = knownFields(given, [...KEY, ...CONDITIONS]);
  const key = bytesOf(fields, 'key');
  const [kind, other] = CONDITIONS.filter((name) => fields.has(name));
  if (kind === undefined || other !== undefined)
    throw invalid('A check needs exactly one of version, absent and present');
  const value = fields.get(kind);
  if (kind === 'version') return { kind, key, version: toVersion(value) };
  if (value === true) return { kind, key };
  throw invalid(`${kind} is ${shown(value)}: write "absent":true or "present":true`);
};

const expiryOf = (fields: Fields): { ttlMs: number; keepTtl?: true; expiresAtMs?: number } => {
  const keepTtl = fields.get('keepTtl') ?? false;
  if (typeof keepTtl !== 'boolean')
    throw invalid(`keepTtl is ${shown(keepTtl)}: must be true or false, without quotes`);
  if (keepTtl && fields.has('ttlMs')) throw invalid('keepTtl and ttlMs are mutually exclusive');
  const ttlMs = durationOf(fields, 'ttlMs');
  const expiresAtMs = durationOf(fields, 'expiresAtMs');
  if (expiresAtMs === 0) return { ttlMs, ...(keepTtl && { keepTtl }) };
  if (keepTtl || ttlMs !== 0) throw invalid('expiresAtMs, ttlMs and keepTtl are mutually exclusive');
  return { ttlMs, expiresAtMs };
};

const toWrite = (given: unknown): TxnWrite => {
  if (!isObject(given)) throw invalid(`${kindOf(given)} must be an object, such as {"type":"delete","key":"a"}`);
  if (!('type' in given)) throw invalid(`type is missing: allowed are ${WRITE_TYPES.join(', ')}`);
  const kind = choiceParameter(
    'type',
    typeof given.type === 'string' ? given.type : shown(given.type),
    WRITE_TYPES,
    'put',
  );
  const fields = knownFields(given, ['type', ...KEY, ...WRITE_FIELDS[kind]]);
  const key = bytesOf(fields, 'key');
  switch (kind) {
    case 'put':
      return { kind, key, value: bytesOf(fields, 'value'), ...expiryOf(fields) };
    case 'delete':
      return { kind, key };
    case 'increment': {
      const [by = 1n, min, max] = ['by', 'min', 'max'].map((name) => int64Of(fields, name));
      return { kind, key, by, min, max, ttlMs: durationOf(fields, 'ttlMs') };
    }
    case 'touch':
      if (!fields.has('ttlMs')) throw invalid('A touch needs ttlMs: milliseconds from now, or null for no expiry');
      return { kind, key, ttlMs: fields.get('ttlMs') === null ? 0 : durationOf(fields, 'ttlMs') };
  }
};

/** Either the `covered` of a page, or a prefix. */
const toRange = (given: unknown): KeyRange => {
  const fields = knownFields(given, RANGE_FIELDS);
  const [prefix, start = UNBOUNDED, end = UNBOUNDED] = ['prefix', 'start', 'end'].map((name) =>
    fields.has(name) || fields.has(`${name}Base64`) ? bytesOf(fields, name) : undefined,
  );
  if (fields.size === 0 || (prefix !== undefined && fields.size > 1)) {
    throw invalid('A range needs either a prefix, or start and end as in the field covered of a page');
  }
  return prefix === undefined ? { start, end } : { start: nonEmptyPrefix(prefix), end: prefixEnd(prefix) ?? UNBOUNDED };
};

const toConsistency = (given: unknown): LeaderConsistency => {
  const consistency = LEADER_CONSISTENCIES.find((each) => each === given);
  if (consistency === undefined) throw invalid('consistency must be "linearizable" or "lease"');
  return consistency;
};

/** @throws NodeError `INVALID_ARGUMENT`, which names the field */
export const parseTxn = (text: string): TxnMessage => {
  const names = ['checks', 'reads', 'writes', 'view', 'unchanged', 'consistency'];
  const fields = knownFields(parseStrictJson(text, 'The transaction'), names);
  const view = parseView(fields.get('view'));
  const unchanged = listOf(fields, 'unchanged', LIMITS.txnOperationsMax, toRange);
  return {
    checks: listOf(fields, 'checks', LIMITS.txnOperationsMax, toCheck),
    reads: listOf(fields, 'reads', LIMITS.txnOperationsMax, (given) => bytesElement(given, 'key')),
    writes: listOf(fields, 'writes', LIMITS.txnOperationsMax, toWrite),
    ...(view && { view }),
    ...(unchanged.length > 0 && { unchanged }),
    ...(fields.has('consistency') && { consistency: toConsistency(fields.get('consistency')) }),
  };
};
