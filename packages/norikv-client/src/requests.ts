// Builds the rows of the Node client and validates batches. Small keys and values are copied into shared slabs.
import { LIMITS, OPERATION_KIND } from 'norikv-protocol';
import { BATCH_DELETE, BATCH_PUT, checkCall } from './common/call-options.js';
import { invalidArgument, NoriError } from './common/errors.js';
import { rowBuilders } from './common/rows.js';
import type { BatchOperation } from './common/types.js';
import { valueOfPut } from './common/values.js';
import type { OperationRow } from './operation.js';
import type { ResolvedOptions } from './options.js';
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

/** Upper bounds on the encoding overhead of a row and of a frame. */
const ROW_OVERHEAD_BYTES = 64;
const FRAME_OVERHEAD_BYTES = 256;

/** Throws if a batch with so many operations, and so many bytes of keys and values, is too large. */
type SizeCheck = (count: number, bytes: number) => void;

/** An atomic batch is one request. */
export const checkAtomicSize: SizeCheck = (count, bytes) => {
  if (count > LIMITS.frameRowsMax)
    throw invalidArgument(`The batch has ${count} operations; the limit for an atomic batch is ${LIMITS.frameRowsMax}`);
  const total = bytes + count * ROW_OVERHEAD_BYTES;
  if (total <= LIMITS.requestBytesMax - FRAME_OVERHEAD_BYTES) return;
  throw invalidArgument(
    `The batch has at least ${total} bytes including overhead; the request limit is ${LIMITS.requestBytesMax}`,
  );
};

/** Independent operations are all pending at once. */
export const pendingSizeCheck =
  ({
    pendingOperationsMax,
    pendingBytesMax,
  }: Pick<ResolvedOptions, 'pendingOperationsMax' | 'pendingBytesMax'>): SizeCheck =>
  (count, bytes) => {
    if (count <= pendingOperationsMax && bytes <= pendingBytesMax) return;
    const limit =
      count > pendingOperationsMax
        ? `pendingOperationsMax (${pendingOperationsMax})`
        : `pendingBytesMax (${pendingBytesMax})`;
    throw new NoriError('RESOURCE_EXHAUSTED', `The batch exceeds ${limit}, so nothing was sent. Split the call`);
  };

const batchRow = (operation: BatchOperation, at: number): OperationRow => {
  if (operation?.type === 'put' || operation?.type === 'putJson')
    return putRow(operation.key, valueOfPut(operation), checkCall(operation, BATCH_PUT));
  if (operation?.type === 'delete') return deleteRow(operation.key, checkCall(operation, BATCH_DELETE).ifVersion);
  throw invalidArgument(`operations[${at}].type must be put, putJson or delete`);
};

/** Checks the size after each row, so that an oversized batch is not copied. */
export const batchRows = (operations: readonly BatchOperation[], checkSize: SizeCheck): OperationRow[] => {
  if (!Array.isArray(operations)) throw invalidArgument('batch takes an array of operations');
  let bytes = 0;
  // `Array.from` visits the holes of a sparse array, which `map` would skip.
  return Array.from(operations, (operation: BatchOperation, at) => {
    const row = batchRow(operation, at);
    bytes += row.key.length + row.value.length;
    checkSize(operations.length, bytes);
    return row;
  });
};
