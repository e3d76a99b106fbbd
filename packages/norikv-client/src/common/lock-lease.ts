// The lease of a lock, and the requests that renew, check and end it.
import type { TxnFields } from 'norikv-protocol';
import type { Clock } from './client-scope.js';
import type { NoriError } from './errors.js';
import type { RecipeClient } from './recipe-client.js';
import type { Version } from './types.js';

/** The parts of the TTL after which a lock is renewed, and after which its holder must assume that it is lost. */
export const RENEW_AFTER = 1 / 3;
export const LOST_AFTER = 0.9;
/** The part at which a node in this process waits for the renewal. */
export const HELD_AFTER = 0.8;

/** A lock's key with the version of one holder. */
export interface Lease {
  readonly key: Uint8Array;
  readonly token: Version;
  readonly ttlMs: number;
  /** The time since the request that last set the TTL was sent. */
  readonly ageMs: () => number;
  /** The wall-clock time at which that age is 0. */
  readonly sinceMs: number;
}

/** Measures by both clocks: the monotonic one may stop during a suspend, and the wall clock may be set back. */
export const stopwatch = (clock: Clock, lagMs = 0): Pick<Lease, 'ageMs' | 'sinceMs'> => {
  const monotonicMs = clock.now();
  const sinceMs = clock.wallNow() + lagMs;
  return { sinceMs, ageMs: () => Math.max(clock.now() - monotonicMs, clock.wallNow() - sinceMs) };
};

/** A transaction that only checks the token. */
export const tokenCheck = ({ key, token }: Lease): TxnFields => ({
  checks: [{ kind: 'version', key, version: token }],
  reads: [],
  writes: [],
});

/** Returns the renewed lease, or undefined if the key no longer has its token. */
export const renew = async (client: RecipeClient, lease: Lease, signal: AbortSignal): Promise<Lease | undefined> => {
  const { clock } = client.scope;
  const { key } = lease;
  // A clock that is held back catches up after this renewal, and the key must outlast that.
  const lagMs = clock.timeHolds?.lagMs() ?? 0;
  const ttlMs = lease.ttlMs + lagMs;
  const age = stopwatch(clock, lagMs);
  const { ok } = await client.locks.send({ ...tokenCheck(lease), writes: [{ kind: 'touch', key, ttlMs }] }, { signal });
  return ok ? { ...lease, ...age } : undefined;
};

/** Like {@link release}, but through the lock session. */
export const discard = (client: RecipeClient, lease: Lease): Promise<unknown> =>
  client.locks.send({ ...tokenCheck(lease), writes: [{ kind: 'delete', key: lease.key }] }, {});

/** Deletes the key if this holder has it. The delete follows the holder's own writes, unless they fill the queue. */
export const release = async (client: RecipeClient, lease: Lease): Promise<void> => {
  const { key, token } = lease;
  try {
    await client.delete(key, { ifVersion: token });
  } catch (error) {
    const { code } = error as NoriError;
    if (code === 'VERSION_MISMATCH') return;
    if (code !== 'RESOURCE_EXHAUSTED') throw error;
    await discard(client, lease);
  }
};
