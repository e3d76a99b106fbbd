// Reads as many keys as one response holds. Only reading their values shows how many that are.
import type { TxnResult, TxnSuccess } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';

/** For a read of valid keys. Another node may have found the values too large, so only the error's code is known. */
export const isTooLarge = (error: unknown): boolean => error instanceof NodeError && error.code === 'INVALID_ARGUMENT';

/**
 * Returns the results of the first keys, and at least one.
 * @param read runs a transaction that has only these reads
 * @throws NodeError
 */
export const readFirstKeys = async (
  keys: readonly Uint8Array[],
  read: (keys: readonly Uint8Array[]) => Promise<TxnResult>,
): Promise<TxnSuccess> => {
  try {
    // Without a check, nothing can reject the transaction.
    return (await read(keys)) as TxnSuccess;
  } catch (error) {
    if (keys.length === 1 || !isTooLarge(error)) throw error;
    return readFirstKeys(keys.slice(0, keys.length >> 1), read);
  }
};
