// Decodes the keys, values and errors that the LSM tree returns. `LsmStorage` describes the layout.
import { LsmError } from 'nori-lsm';
import { asGroupId, type GroupId } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { NodeError } from '../../domain/node-error.js';
import type { StoredValue } from '../../ports/stored-value.js';

export const GROUP_BYTES = 2;

export const groupOfStored = (key: Uint8Array): GroupId => asGroupId((key[0]! << 8) | key[1]!);

export const decodeStored = (stored: Uint8Array, expiresAtMs: number): StoredValue => {
  const reader = new ByteReader(stored);
  const term = reader.varint();
  const index = reader.varint();
  return { value: stored.subarray(stored.length - reader.remaining), term, index, expiresAtMs };
};

export const readFailure = (error: unknown): unknown =>
  error instanceof LsmError && error.code.includes('CORRUPT')
    ? new NodeError('CORRUPTION', error.message, { cause: error })
    : error;
