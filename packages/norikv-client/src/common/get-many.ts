// Reads the keys of a `getMany` at one instant.
import { LIMITS } from 'norikv-protocol';
import { checkTimeout, toTxnConsistency } from './checks.js';
import { NoriError } from './errors.js';
import { Restarts } from './restarts.js';
import { SnapshotView } from './snapshot.js';
import type { CurrentReadOptions, GetResult } from './types.js';
import { EMPTY_TXN, entriesOf, readsOf, type ViewHost } from './view-reader.js';

/** Uses one read-only transaction if the keys and their values fit in one, and otherwise a snapshot. */
export const getAtOneInstant = async (
  host: ViewHost,
  keys: readonly Uint8Array[],
  { consistency, timeoutMs = host.scope.timeoutMs, signal }: CurrentReadOptions,
): Promise<(GetResult | undefined)[]> => {
  const { clock } = host.scope;
  const deadlineMs = clock.now() + checkTimeout(timeoutMs);
  if (keys.length <= LIMITS.txnOperationsMax) {
    try {
      const fields = { ...EMPTY_TXN, reads: keys, consistency: toTxnConsistency(consistency) };
      return entriesOf(readsOf(await host.send(fields, { timeoutMs, signal }), keys));
    } catch (error) {
      // The keys are valid, so their values are too large for one response.
      if ((error as NoriError).code !== 'INVALID_ARGUMENT') throw error;
    }
  }
  const timeLeft = (): number => {
    const leftMs = Math.ceil(deadlineMs - clock.now());
    if (leftMs > 0) return Math.min(leftMs, timeoutMs);
    throw new NoriError('DEADLINE_EXCEEDED', `getMany did not read its ${keys.length} keys within ${timeoutMs} ms`);
  };
  const restarts = new Restarts();
  for (;;) {
    const view = await SnapshotView.open(host, { consistency, timeoutMs: timeLeft(), signal });
    try {
      return await view.read(keys, () => ({ timeoutMs: restarts.timeoutMs(timeLeft()), signal }));
    } catch (error) {
      if (clock.now() >= deadlineMs || !restarts.allows(error as NoriError, true)) throw error;
    } finally {
      void view.close();
    }
  }
};
