// Reads a list of keys of any length at one instant, as far as one response can hold (kv.proto, `get_many`).
import type { TxnResult } from '../../domain/kv/txn.js';
import { type TxnMessage, usesView } from '../../domain/kv/txn-message.js';
import type { NodeError } from '../../domain/node-error.js';
import { isTooLarge, readFirstKeys } from '../requests/first-reads.js';
import { invalid } from '../requests/validation.js';

export const getManyProblem = ({ checks, reads, writes, closeView }: TxnMessage): NodeError | undefined =>
  checks.length + writes.length > 0 || reads.length === 0 || closeView
    ? invalid('A request with get_many needs reads, and cannot check, write or close a view.')
    : undefined;

/**
 * A list that fits in one response is one read-only transaction. Any other is read in a snapshot, which stays open until
 * the last key has been read.
 *
 * @param run executes a message as if it had no `getMany`
 * @param open opens a snapshot for the reads, and for any further keys if some follow
 * @param abandon closes a snapshot in the background
 * @throws NodeError
 */
export const getMany = (
  message: TxnMessage,
  run: (message: TxnMessage) => Promise<TxnResult>,
  open: (hasFurtherKeys: boolean) => Promise<Uint8Array>,
  abandon: (view: Uint8Array) => void,
): Promise<TxnResult> => {
  const { reads, view, getMany: mode } = message;
  // Most callback transactions read like this, so their message is not copied.
  if (usesView(message) && (mode === 'keep' || view === undefined))
    return readFirstKeys(reads, (first) =>
      run(first === reads ? message : { ...message, getMany: undefined, reads: first }),
    );
  return getInOwnSnapshot(message, run, open, abandon);
};

const getInOwnSnapshot = async (
  { getMany: mode, ...message }: TxnMessage,
  run: (message: TxnMessage) => Promise<TxnResult>,
  open: (hasFurtherKeys: boolean) => Promise<Uint8Array>,
  abandon: (view: Uint8Array) => void,
): Promise<TxnResult> => {
  const { reads } = message;
  let opened: Uint8Array | undefined;
  if (!usesView(message)) {
    try {
      if (mode === 'last') return await run(message);
    } catch (error) {
      if (!isTooLarge(error)) throw error;
    }
    opened = await open(mode === 'keep');
  }
  const view = opened ?? message.view;
  let isNeeded = opened === undefined;
  try {
    const result = await readFirstKeys(reads, (first) => run({ ...message, reads: first, view }));
    isNeeded = mode === 'keep' || result.reads.length < reads.length;
    return isNeeded && opened !== undefined ? { ...result, view: opened } : result;
  } finally {
    if (!isNeeded && view !== undefined) abandon(view);
  }
};
