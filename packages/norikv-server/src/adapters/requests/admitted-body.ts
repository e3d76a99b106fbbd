import type { Readable } from 'node:stream';
import type { Account } from '../../core/admission/account.js';
import type { NodeError } from '../../domain/node-error.js';

/** Pauses a request's body until the account has room for `bytes`. After a refusal, the rest of the body flows too. */
export const pauseUntilAdmitted = (
  body: Readable,
  account: Account,
  bytes: number,
  refuse: (error: NodeError) => void,
  deadlineMs?: number,
): void => {
  const room = account.expectRequest(bytes, deadlineMs);
  if (room === undefined) return;
  body.pause();
  void room.catch(refuse).then(() => body.resume());
};
