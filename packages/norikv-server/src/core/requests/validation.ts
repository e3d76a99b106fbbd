// Request validation. Each function returns an `INVALID_ARGUMENT` error, or undefined if its argument is valid.
import { LIMITS } from 'norikv-protocol';
import type { WriteIdentity, WriteOperation } from '../../domain/kv/operation.js';
import type { Version } from '../../domain/kv/version.js';
import { NodeError } from '../../domain/node-error.js';
import type { ReadConsistency, ReadFreshness } from '../../ports/kv.js';

export const invalid = (message: string): NodeError => new NodeError('INVALID_ARGUMENT', message);

/** The error for the condition of operation `at` of `count`. */
export const conditionFailed = (
  ifAbsent: boolean,
  current: Version | undefined,
  at: number,
  count: number,
): NodeError => {
  const where = count === 1 ? '' : ` (operation ${at} of the batch; nothing was written)`;
  if (ifAbsent) return new NodeError('ALREADY_EXISTS', `The key exists${where}.`, { current, writeIndex: at });
  const state = current === undefined ? 'does not exist' : 'has a different version';
  return new NodeError('VERSION_MISMATCH', `The key ${state}${where}.`, { current, writeIndex: at });
};

/** For a put that keeps the TTL, at this position of its batch. */
export const crossShard = (): NodeError =>
  new NodeError('CROSS_SHARD', 'All keys of a forwarded batch must be in one shard.');

export const keyProblem = (key: Uint8Array): NodeError | undefined => {
  if (key.length === 0) return invalid('The key is empty; keys have 1 to 1024 bytes.');
  if (key.length > LIMITS.keyBytesMax) {
    return invalid(`The key has ${key.length} bytes; the limit is ${LIMITS.keyBytesMax}.`);
  }
  return undefined;
};

export const freshnessProblem = (consistency: ReadConsistency, maxStalenessMs: number): NodeError | undefined => {
  if (maxStalenessMs === 0) return undefined;
  if (!isCount(maxStalenessMs)) return invalid(`max_staleness_ms is ${maxStalenessMs}; it must be a whole number.`);
  if (consistency === 'stale_ok') return undefined;
  return invalid(`max_staleness_ms is ${maxStalenessMs}, but consistency is ${consistency}; it requires stale_ok.`);
};

export const valueProblem = (value: Uint8Array): NodeError | undefined => {
  if (value.length <= LIMITS.valueBytesMax) return undefined;
  return invalid(`The value has ${value.length} bytes; the limit is ${LIMITS.valueBytesMax}.`);
};

const YEAR_MS = 31_536_000_000;

export const ttlProblem = (ttlMs: number): NodeError | undefined => {
  if (ttlMs === 0 || (Number.isInteger(ttlMs) && ttlMs > 0 && ttlMs <= TTL_MS_MAX)) return undefined;
  return invalid(`The time to live is ${ttlMs} ms; it must be a whole number from 1 to ${TTL_MS_MAX}, or 0 for none.`);
};

export const versionProblem = (version: Version | undefined): NodeError | undefined => {
  if (version === undefined || (isCount(version.term) && isCount(version.index))) return undefined;
  return invalid('The expected version must have a term and an index that are whole numbers below 2^53.');
};

export const operationProblem = (operation: WriteOperation): NodeError | undefined => {
  const { kind, key, value, ttlMs, ifVersion } = operation;
  // The log's entries would store any other kind as a delete.
  if (kind !== 'put' && kind !== 'delete') return invalid(`A write is a put or a delete, not ${kind satisfies never}.`);
  const problem = keyProblem(key) ?? valueProblem(value) ?? ttlProblem(ttlMs) ?? versionProblem(ifVersion);
  if (problem !== undefined) return problem;
  if (operation.ifAbsent && ifVersion !== undefined) {
    return invalid('A put may be conditional on absence or on a version, not on both.');
  }
  return undefined;
};

export const identityProblem = (identity: WriteIdentity): NodeError | undefined => {
  if (identity.clientId.length !== 2 * LIMITS.clientIdBytes) return invalid('The client ID must have 16 bytes.');
  if (!isCount(identity.sequence) || identity.sequence === 0) {
    return invalid('The sequence must be a whole number from 1 to 2^53 - 1.');
  }
  if (!isCount(identity.floor) || identity.floor > identity.sequence) {
    return invalid(`The floor must be a whole number not above the sequence ${identity.sequence}.`);
  }
  if (!isCount(identity.ageMs)) return invalid('The age must be a whole number of milliseconds.');
  return undefined;
};

/** A thousand years, which keeps every expiry a valid date. */
export const TTL_MS_MAX = 1000 * YEAR_MS;
const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;

/** A view decides which state a read sees. */
export const viewFreshnessProblem = ({ consistency, maxStalenessMs }: ReadFreshness): NodeError | undefined =>
  consistency === 'stale_ok' || maxStalenessMs > 0
    ? invalid('A read in a snapshot or transaction is never stale. Omit stale_ok and the maximum staleness.')
    : undefined;
