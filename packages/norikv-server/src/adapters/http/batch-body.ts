// Parses the body of a batch: a JSON array of operations, with the parameters of single requests as fields.
//
//   [{"op":"put","key":"a","value":"1","ttlMs":5000}, {"op":"get","keyBase64":"/w=="}]
//
// Field names may be in JSON style (ttlMs) or URL style (ttl_ms). The whole batch is validated before any of it runs.

import { LIMITS } from 'norikv-protocol';
import { invalid } from '../../core/requests/validation.js';
import { excerpt } from '../../domain/excerpt.js';
import { NodeError } from '../../domain/node-error.js';
import type { ReadFreshness } from '../../ports/kv.js';
import type { SingleWrite } from '../requests/single-operation.js';
import { bytesOf, decodeBody, fieldsOf, jsonName, kindOf, parseStrictJson, shown } from './json-body.js';
import { expiryOf, freshnessOf, nodeConditionOf } from './operation-parameters.js';
import { allowedNames, choiceParameter } from './query.js';
import { KEY_ROUTE } from './routes.js';
import { versionJson } from './version-text.js';

/** One operation of a batch. */
export type BatchOperation =
  { readonly kind: 'get'; readonly key: Uint8Array; readonly freshness: ReadFreshness } | SingleWrite;

const KINDS = ['get', 'put', 'delete'] as const;
const PARAMETERS = {
  get: KEY_ROUTE.GET.filter((name) => name !== 'view'),
  put: KEY_ROUTE.PUT,
  delete: KEY_ROUTE.DELETE,
} as const;

const isScalar = (value: unknown): value is string | number | boolean =>
  typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';

/** Converts a field to its form as a URL parameter. */
const parameterText = (name: string, value: unknown): string => {
  if (name === 'ifVersion' && typeof value === 'number') {
    throw invalid(
      'ifVersion is a number, which cannot tell 2.1 from 2.10: write it in quotes, or as {"term":2,"index":1}',
    );
  }
  if (isScalar(value)) return String(value);
  if (name === 'ifVersion' && value !== null) return versionJson(value);
  throw invalid(`${name} is ${shown(value)}: must be a string, number or boolean`);
};

const toOperation = (given: unknown): BatchOperation => {
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    throw invalid(`${kindOf(given)} must be an object, such as {"op":"get","key":"a"}`);
  }
  const fields = fieldsOf(given);
  const op = fields.get('op');
  if (op === undefined) throw invalid(`op is missing: allowed are ${KINDS.join(', ')}`);
  const kind = choiceParameter('op', typeof op === 'string' ? op : shown(op), KINDS, 'get');
  const known = ['op', 'key', 'keyBase64', ...(kind === 'put' ? ['value', 'valueBase64'] : [])];
  const allowed = [...known, ...PARAMETERS[kind].map(jsonName)];
  const unknown = fields.keys().find((name) => !allowed.includes(name));
  if (unknown !== undefined)
    throw invalid(`unknown field '${excerpt(unknown)}' of a ${kind}: ${allowedNames(unknown, allowed)}`);
  // Either condition may be null if the other restricts the write.
  const unset = fields.get('ifAbsent') === true ? 'if_version' : fields.get('ifVersion') != null && 'if_absent';
  const parameters = new Map<string, string>();
  for (const name of PARAMETERS[kind]) {
    const value = fields.get(jsonName(name));
    if (value === null && (name === unset || !name.startsWith('if_'))) continue;
    if (value !== undefined) parameters.set(name, parameterText(jsonName(name), value));
  }
  const key = bytesOf(fields, 'key');
  if (kind === 'get') return { kind, key, freshness: freshnessOf(parameters) };
  const write = { kind, key, ...nodeConditionOf(parameters) };
  return kind === 'delete' ? write : { ...write, value: bytesOf(fields, 'value'), ...expiryOf(parameters) };
};

/** Parses a batch. @throws NodeError `INVALID_ARGUMENT`, with the operation's 0-based index */
export const parseBatch = (body: Uint8Array): BatchOperation[] => {
  const list = parseStrictJson(decodeBody(body), 'The body');
  if (!Array.isArray(list)) throw invalid(`The body is ${kindOf(list)}: must be an array of operations`);
  if (list.length > LIMITS.frameRowsMax) {
    throw invalid(`The batch has ${list.length} operations: the limit is ${LIMITS.frameRowsMax}`);
  }
  return list.map((given, at) => {
    try {
      return toOperation(given);
    } catch (error) {
      throw error instanceof NodeError ? invalid(`Operation ${at}: ${error.message}`) : error;
    }
  });
};
