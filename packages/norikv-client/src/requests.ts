// Builds the rows of the Node client and validates batches. Small keys and values are copied into shared slabs.
import { LIMITS, OPERATION_KIND } from 'norikv-protocol';
import { BATCH_DELETE, BATCH_PUT, checkCall } from './common/call-options.js';
import { invalidArgument } from './common/errors.js';
import { rowBuilders, type WriteRow } from './common/rows.js';
import type { BatchOperation } from './common/types.js';
import { valueOfPut } from './common/values.js';
import type { OperationRow } from './operation.js';
import { Slab } from './slab.js';

export const pooledRows = rowBuilders(new Slab());
export const { toBytes, getRow, putRow, deleteRow } = pooledRows;

/** @param request an encoded `TxnRequest` */
export const txnRow = (key: Uint8Array, request: Uint8Array, isWrite: boolean): OperationRow => ({
  kind: isWrite ? OPERATION_KIND.txn : OPERATION_KIND.readTxn,
  key,
  value: request,
  ttlMs: 0,
  ifAbsent: false,
  ifVersion: undefined,
});

export const batchRows = (operations: readonly BatchOperation[]): WriteRow[] => {
  if (!Array.isArray(operations)) throw invalidArgument('batch takes an array of operations');
  // `Array.from` visits the holes of a sparse array, which `map` would skip.
  return Array.from(operations, (operation: BatchOperation, at) => {
    if (operation?.type === 'put' || operation?.type === 'putJson')
      return putRow(operation.key, valueOfPut(operation), checkCall(operation, BATCH_PUT));
    if (operation?.type === 'delete') return deleteRow(operation.key, checkCall(operation, BATCH_DELETE).ifVersion);
    throw invalidArgument(`operations[${at}].type must be put, putJson or delete`);
  });
};

/** Checks that the rows fit in one atomic request. */
export const checkAtomic = (rows: readonly WriteRow[]): void => {
  if (rows.length > LIMITS.frameRowsMax) {
    throw invalidArgument(
      `The batch has ${rows.length} operations; the limit for an atomic batch is ${LIMITS.frameRowsMax}`,
    );
  }
  const bytes = rows.reduce((sum, { key, value }) => sum + key.length + value.length + ROW_OVERHEAD_BYTES, 0);
  if (bytes > LIMITS.requestBytesMax - FRAME_OVERHEAD_BYTES) {
    throw invalidArgument(
      `The batch has ${bytes} bytes including overhead; the request limit is ${LIMITS.requestBytesMax}`,
    );
  }
};

/** Upper bounds on the encoding overhead of a row and of a frame. */
const ROW_OVERHEAD_BYTES = 64;
const FRAME_OVERHEAD_BYTES = 256;
