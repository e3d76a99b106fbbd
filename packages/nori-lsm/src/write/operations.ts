// Validates and encodes the arguments of `put`, `delete` and `batch`.

import { NOT_FOR_DELETE } from 'nori-observe/option-names';
import type { Bytes } from '../base/bytes.js';
import { checkBytes, toBytes } from '../base/bytes.js';
import { DELETED_RANGE } from '../base/call-shapes.js';
import { assertObject, invalid } from '../base/errors.js';
import type { KeyCodec } from '../base/key-codec.js';
import { BOUND_NAMES, rangeOf } from '../base/key-range.js';
import {
  checkBatchSize,
  checkEntrySize,
  clampRange,
  KIND_PUT,
  KIND_RANGE_TOMBSTONE,
  KIND_TOMBSTONE,
} from '../base/limits.js';
import { checkKeyOperation, checkRange } from '../base/option-check.js';
import type { KeyspaceSettings } from '../base/options.js';
import type { KeyBounds } from '../base/read-types.js';
import type { BatchOperation } from '../base/write-types.js';
import type { KeyspaceState } from '../manifest/keyspace-registry.js';
import { type Condition, conditionOf } from './conditions.js';
import { WriteBatch } from './write-batch.js';

/** The value of a delete. */
export const NO_VALUE = new Uint8Array(0);

const TO_DELETE_ALL = "Use { gte: '' } alone to delete everything";

/** Receives the operations of a batch: a WAL record, or a `WriteBatch`. */
export interface OperationSink {
  readonly count: number;
  /** Sum of the lengths of keys and values. */
  readonly dataBytes: number;
  add(kind: number, key: Uint8Array, value: Uint8Array, expiresAtMs: number): void;
}

/** What encoding a batch needs from the database. */
export interface BatchContext {
  /** The absolute expiry of a put with this `ttlMs`, in a keyspace with these settings. */
  expiryOf(ttlMs: number | undefined, settings: KeyspaceSettings): number;
  /**
   * Resolves an operation's keyspace, by default that of the batch.
   * @throws LsmError `LSM_UNKNOWN_KEYSPACE`
   */
  scopeOf(keyspace: BatchOperation['keyspace']): KeyspaceState;
}

/**
 * Validates operations and adds them to `target`.
 * @returns their conditions; undefined if there are none
 */
export const addOperations = (
  operations: readonly BatchOperation[],
  target: OperationSink,
  context: BatchContext,
): Condition[] | undefined => {
  let conditions: Condition[] | undefined;
  for (const operation of operations) {
    assertObject(operation, 'An operation');
    const { keyspace } = operation;
    if (keyspace === undefined && 'keyspace' in operation) {
      throw invalid('Nothing was written: the keyspace of an operation is undefined. For this one, omit it');
    }
    const { keys, settings } = context.scopeOf(keyspace);
    if (operation.type === 'deleteRange') {
      checkRange(operation, DELETED_RANGE);
      addRangeDelete(operation, keys, target);
    } else {
      checkKeyOperation(operation);
      const key = keys.toStored(checkedKey(operation.key));
      addKeyOperation(operation, key, target, (ttlMs) => context.expiryOf(ttlMs, settings));
      const condition = conditionIn(key, operation, keys);
      if (condition !== undefined) (conditions ??= []).push(condition);
    }
    checkBatchSize(target.count + (conditions?.length ?? 0), target.dataBytes);
  }
  return conditions;
};

type KeyOperation = Exclude<BatchOperation, { readonly type: 'deleteRange' }>;

const addKeyOperation = (
  operation: KeyOperation,
  key: Uint8Array,
  target: OperationSink,
  expiryOf: (ttlMs: number | undefined) => number,
): void => {
  if (operation.type === 'put') {
    const value = checkedValue(operation.value);
    checkEntrySize(key.length, value.length);
    target.add(KIND_PUT, key, value, expiryOf(operation.ttlMs));
  } else if ('ttlMs' in operation) throw invalid('Nothing was written: only a put takes ttlMs');
  else if (operation.type === 'delete') {
    checkEntrySize(key.length, 0);
    target.add(KIND_TOMBSTONE, key, NO_VALUE, 0);
  } else if (operation.type === 'check') checkEntrySize(key.length, 0);
  else {
    const { type } = operation as { readonly type: unknown };
    throw invalid(`An operation's type must be put, delete, deleteRange or check, not ${type}`);
  }
};

const conditionIn = (key: Uint8Array, operation: KeyOperation, keys: KeyCodec): Condition | undefined => {
  if ('ifAbsent' in operation || 'ifVersion' in operation) return conditionOf(key, operation, keys);
  if (operation.type === 'check') throw invalid('A check must have ifAbsent or ifVersion');
  return undefined;
};

/** Adds a range delete, unless the range is empty. */
const addRangeDelete = (bounds: KeyBounds, keys: KeyCodec, target: OperationSink): void => {
  const range = deletedRange(bounds, keys);
  if (range !== undefined) target.add(KIND_RANGE_TOMBSTONE, ...range, 0);
};

/**
 * Returns the stored start and end key of a range delete, or undefined for an empty range. An empty end key means no
 * upper bound.
 * @throws LsmError `LSM_INVALID_ARGUMENT` if no bound is given, or one is undefined
 */
export const deletedRange = (
  bounds: KeyBounds,
  keys: KeyCodec,
): readonly [start: Uint8Array, end: Uint8Array] | undefined => {
  const problem = (bounds as { readonly [NOT_FOR_DELETE]?: string })[NOT_FOR_DELETE];
  if (problem !== undefined) throw invalid(problem);
  const given = BOUND_NAMES.filter((name) => name in bounds);
  const unset = given.find((name) => bounds[name] === undefined);
  if (unset !== undefined) throw invalid(`Nothing was deleted: the bound ${unset} is undefined. For none, omit it`);
  if (given.length === 0) throw invalid(`A range delete requires a bound or a prefix. ${TO_DELETE_ALL}`);
  // Empty bytes are valid, because a damaged range may begin with them.
  if ((bounds.gte === '' && given.length > 1) || bounds.gt === '') {
    throw invalid(`Nothing was deleted: the lower bound is empty. For none, omit it. ${TO_DELETE_ALL}`);
  }
  const range = rangeOf(bounds);
  // An empty upper bound means an empty range here, but "unbounded" in the result.
  if (range.upper?.length === 0) return undefined;
  const { lower, upper = NO_VALUE } = keys.toStoredRange(range);
  return clampRange(lower, upper);
};

/**
 * Converts a batch to stored keys. Returns the same batch if no key changes.
 * @throws LsmError `LSM_INVALID_ARGUMENT` if its buffers were detached or resized
 */
export const storedBatch = (batch: WriteBatch, keys: KeyCodec): WriteBatch => {
  assertWhole(batch);
  let row = 0;
  while (row < batch.count && isStored(batch, row, keys)) row++;
  if (row === batch.count) return batch;
  const stored = new WriteBatch();
  for (let i = 0; i < batch.count; i++) {
    const key = batch.keys[i]!;
    const value = batch.values[i]!;
    if (batch.kinds[i] === KIND_PUT) stored.put(keys.toStored(key), value, batch.expiries[i]);
    else if (batch.kinds[i] === KIND_TOMBSTONE) stored.delete(keys.toStored(key));
    else {
      const { lower, upper } = keys.toStoredRange({ lower: key, upper: value.length === 0 ? undefined : value });
      stored.deleteRange(lower, upper ?? NO_VALUE);
    }
  }
  return stored;
};

const assertWhole = ({ keys, values, count, bytes }: WriteBatch): void => {
  let found = 0;
  for (let row = 0; row < count; row++) found += keys[row]!.length + values[row]!.length;
  if (found !== bytes) throw invalid('Keys or values of the batch were transferred or resized after they were added');
};

const isStored = ({ keys, kinds }: WriteBatch, row: number, map: KeyCodec): boolean =>
  kinds[row] !== KIND_RANGE_TOMBSTONE && map.toStored(keys[row]!) === keys[row];

/** Adapts a `WriteBatch`. */
export const sinkOf = (batch: WriteBatch): OperationSink => ({
  get count() {
    return batch.count;
  },
  get dataBytes() {
    return batch.bytes;
  },
  add(kind, key, value, expiresAtMs) {
    if (kind === KIND_PUT) batch.put(key, value, expiresAtMs);
    else if (kind === KIND_TOMBSTONE) batch.delete(key);
    else batch.deleteRange(key, value);
  },
});

export const checkedKey = (key: Bytes): Uint8Array => checkBytes(toBytes(key), 'A key');

export const checkedValue = (value: Bytes): Uint8Array =>
  checkBytes(
    toBytes(value, 'value'),
    'A value',
    'a Uint8Array or a string. For other values, use putJson, or JSON.stringify in a batch',
  );
