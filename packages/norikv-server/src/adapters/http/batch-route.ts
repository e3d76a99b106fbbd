// Runs the batches of `POST /kv/`. Each result has the status and body of the equivalent single request.
import type { Clock } from 'nori-io';
import { ERROR_TABLE, LIMITS } from 'norikv-protocol';
import type { Account } from '../../core/admission/account.js';
import { NodeError } from '../../domain/node-error.js';
import type { SingleOperations, SingleWrite, Written } from '../requests/single-operation.js';
import type { BatchOperation } from './batch-body.js';
import { bytesField, expiryField } from './bytes-field.js';
import { errorBody, NOT_FOUND } from './reply.js';

/** Operations started per event loop iteration, so that a long batch does not block other requests. */
const STARTED_PER_TURN = 64;

export interface BatchContext {
  readonly operations: SingleOperations;
  readonly account: Account;
  readonly clock: Clock;
  readonly httpAddress: (nodeId: string) => string | undefined;
  readonly defect: (error: unknown) => void;
}

/** The response body for a write. */
export const writtenBody = (kind: 'put' | 'delete', { version, existed }: Written) => {
  if (kind === 'put') return { version };
  return existed ? { deleted: true, version } : { ...NOT_FOUND, deleted: false, version };
};

/** The HTTP status for a write. */
export const writtenStatus = ({ existed }: Written): number => (existed ? 200 : 404);

/** The status and body of one operation. */
export interface BatchResult {
  readonly status: number;
  readonly code?: string;
  readonly message?: string;
  readonly [field: string]: unknown;
}

/**
 * The response to independent operations of which some have failed, or undefined if none has. A key that a get or delete
 * does not find is no failure.
 */
export const batchFailure = (results: readonly BatchResult[]): { status: number; body: object } | undefined => {
  const failed = results.filter(({ code }) => code !== undefined && code !== NOT_FOUND.code);
  const [first] = failed;
  if (first === undefined) return undefined;
  const count = `${failed.length} of ${results.length} operations failed, and the others took effect`;
  const message = `${count}. The first is operation ${results.indexOf(first)}: ${first.message}`;
  return { status: first.status, body: { code: first.code, message, results } };
};

/** Resolves with a result for each operation. Those on the same key run in order, and all others concurrently. */
export const runBatch = async (
  batch: readonly BatchOperation[],
  { operations, clock, httpAddress, defect }: BatchContext,
  deadlineMs: number,
  signal: AbortSignal,
): Promise<BatchResult[]> => {
  let valueBytes = 0;
  const run = async (operation: BatchOperation): Promise<BatchResult> => {
    if (operation.kind !== 'get') {
      const written = await operations.write(operation, deadlineMs, signal);
      return { status: writtenStatus(written), ...writtenBody(operation.kind, written) };
    }
    const found = await operations.get(operation.key, operation.freshness, deadlineMs);
    if (found === undefined) return { status: 404, ...NOT_FOUND };
    if (valueBytes + found.value.length > LIMITS.responseBytesMax) {
      throw new NodeError(
        'RESOURCE_EXHAUSTED',
        'The values of this batch exceed the response size limit; request fewer keys',
      );
    }
    valueBytes += found.value.length;
    return {
      status: 200,
      ...bytesField('value', found.value),
      version: found.version,
      ...expiryField(found.expiresAtMs),
    };
  };
  const failed = (reason: unknown): BatchResult => {
    if (!(reason instanceof NodeError)) defect(reason);
    const body = errorBody(reason, httpAddress);
    return { status: ERROR_TABLE[body.code].httpStatus, ...body };
  };
  /** The last operation on each key. */
  const last = new Map<string, Promise<BatchResult>>();
  const results: Promise<BatchResult>[] = [];
  for (const operation of batch) {
    const name = Buffer.from(operation.key).toString('latin1');
    const before = last.get(name);
    const result = (before === undefined ? run(operation) : before.then(() => run(operation))).catch(failed);
    last.set(name, result);
    results.push(result);
    if (results.length % STARTED_PER_TURN === 0) await new Promise<void>((resolve) => clock.nextTurn(resolve));
  }
  return Promise.all(results);
};

/** Applies all writes or none. @throws NodeError for the batch as a whole */
export const runAtomicBatch = async (
  batch: readonly BatchOperation[],
  { operations }: BatchContext,
  deadlineMs: number,
  signal: AbortSignal,
): Promise<BatchResult[]> => {
  const read = batch.findIndex(({ kind }) => kind === 'get');
  if (read >= 0)
    throw new NodeError(
      'INVALID_ARGUMENT',
      `Operation ${read} is a get, but a batch with writes is atomic, and may contain only writes. For independent operations, pass atomic=false. To read and write atomically, use /txn`,
    );
  const writes = batch as readonly SingleWrite[];
  const written = await operations.writeAtomically(writes, deadlineMs, signal);
  return writes.map(({ kind }, at) => ({ status: writtenStatus(written[at]!), ...writtenBody(kind, written[at]!) }));
};
