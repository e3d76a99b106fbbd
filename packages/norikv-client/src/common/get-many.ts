// Reads the keys of a `getMany` at one instant.
import { checkTimeout, toTxnConsistency } from './checks.js';
import { NoriError } from './errors.js';
import { Restarts } from './restarts.js';
import { SnapshotView } from './snapshot.js';
import type { CurrentReadOptions, GetResult } from './types.js';
import { EMPTY_TXN, entriesOf, readInParts, type ViewHost } from './view-reader.js';

/** If one response does not hold all values, the node opens a snapshot, and closes it with the last. */
export const getAtOneInstant = async (
  host: ViewHost,
  keys: readonly Uint8Array[],
  { consistency: level, timeoutMs = host.scope.timeoutMs, signal }: CurrentReadOptions,
): Promise<(GetResult | undefined)[]> => {
  const { clock } = host.scope;
  const deadlineMs = clock.now() + checkTimeout(timeoutMs);
  const consistency = toTxnConsistency(level);
  const timeLeft = (): number => {
    const leftMs = Math.ceil(deadlineMs - clock.now());
    if (leftMs > 0) return Math.min(leftMs, timeoutMs);
    throw new NoriError('DEADLINE_EXCEEDED', `getMany did not read its ${keys.length} keys within ${timeoutMs} ms`);
  };
  for (const restarts = new Restarts(); ;) {
    let view: Uint8Array | undefined;
    try {
      const found = await readInParts(keys, async (reads, isLast) => {
        const fields = { ...EMPTY_TXN, reads, view, consistency, getMany: isLast ? 'last' : 'keep' } as const;
        const response = await host.send(fields, {
          timeoutMs: view ? restarts.timeoutMs(timeLeft()) : timeLeft(),
          signal,
        });
        if (response.ok) view ??= response.view;
        return response;
      });
      return entriesOf(found);
    } catch (error) {
      if (view !== undefined) void new SnapshotView(host, view, new Uint8Array(0)).close();
      if (clock.now() >= deadlineMs || !restarts.allows(error as NoriError, view !== undefined)) throw error;
    }
  }
};
