// Acquires and releases the lock of `norikv lock`.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Lock, NoriClient } from 'norikv-client';
import { CommandFailure, EXIT } from '../failure.js';
import { bytesCell, writeError } from '../output.js';

export interface LockRequest {
  readonly key: string;
  readonly value: string;
  readonly ttlMs: number;
  /** Undefined for no limit. */
  readonly waitMs: number | undefined;
}

/** When a user at a terminal learns why nothing happens. */
const NOTICE_MS = 1000;
/** A shorter wait could end before the first response, so it starts only once the lock is known to be held. */
const SHORT_WAIT_MS = 1000;
const LOOKUP_MS = 2000;
/** The outage that has lost a lock probably blocks its release too. */
const RELEASE_LOST_MS = 500;

/** @throws the reason of `signal`, or `LOCK_HELD`. An outage keeps its own code, so that scripts can tell them apart */
export const acquire = async (client: NoriClient, request: LockRequest, signal: AbortSignal): Promise<Lock> => {
  const { key, value, ttlMs, waitMs } = request;
  const name = JSON.stringify(key);
  const notice = process.stderr.isTTY ? setTimeout(writeError, NOTICE_MS, `Waiting for the lock ${name}.`) : undefined;
  const options = { value, ttlMs, signal };
  let timeout: unknown;
  try {
    let lock = waitMs !== undefined && waitMs < SHORT_WAIT_MS ? await client.tryLock(key, options) : undefined;
    if (waitMs !== 0) lock ??= await client.lock(key, { ...options, timeoutMs: waitMs });
    if (lock !== undefined) return lock;
  } catch (error) {
    signal.throwIfAborted();
    if (waitMs === 0 || (error as { code?: unknown }).code !== 'DEADLINE_EXCEEDED') throw error;
    timeout = error;
  } finally {
    clearTimeout(notice);
  }
  const holder = await client.get(key, { timeoutMs: LOOKUP_MS, signal }).catch(() => {
    signal.throwIfAborted();
    if (timeout !== undefined) throw timeout;
    return undefined;
  });
  const sentences = [
    `The lock ${name} ${waitMs === 0 ? 'is held' : `was not acquired within ${waitMs} ms`}.`,
    holder?.value.length && `Its value is "${bytesCell(holder.value)}".`,
    holder && holder.expiresAtMs === undefined && 'The key never expires, so it may not be a lock.',
    'The command was not run.',
  ];
  throw new CommandFailure('LOCK_HELD', sentences.filter(Boolean).join(' '), EXIT.lockHeld);
};

/** A failure is only a warning, because the command's exit code matters more. */
export const release = async (lock: Lock, ttlMs: number): Promise<void> => {
  const limit = lock.signal.aborted ? [sleep(RELEASE_LOST_MS)] : [];
  await Promise.race([lock.release(), ...limit]).catch((error: Error) => {
    writeError(`The lock was not released, and expires within ${ttlMs} ms: ${error.message}`);
  });
};
