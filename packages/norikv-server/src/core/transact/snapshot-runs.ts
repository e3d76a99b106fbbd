import type { Clock } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import type { OpenTransactionView } from '../../domain/kv/txn-message.js';
import type { View } from '../../domain/kv/view.js';
import { asNodeError } from '../../domain/node-error.js';
import type { TxnRequest } from '../../ports/kv.js';
import type { SnapshotViews } from '../../ports/views.js';

/** The earliest run that reads a snapshot. Each further one has twice the number, because a cut delays all commits. */
const FIRST_RUN = 6;

export interface SnapshotRunsDependencies {
  readonly clock: Clock;
  readonly snapshots: SnapshotViews;
}

/** A function that writes gains nothing from a snapshot, because its commit would conflict instead of its reads. */
export const needsSnapshot = ({ run = 0, hasWritten }: OpenTransactionView): boolean =>
  !hasWritten && run >= FIRST_RUN && Number.isInteger(Math.log2(run / FIRST_RUN));

/**
 * The snapshots of the runs that keep conflicting (docs/rules.md, 21).
 *
 * A read conflicts if its key has changed since the run began, and no contention queue holds back plain writes. So a
 * function that reads a busy key after another key would never get its value. In a snapshot, no read conflicts.
 */
export class SnapshotRuns {
  readonly #deps: SnapshotRunsDependencies;

  constructor(deps: SnapshotRunsDependencies) {
    this.#deps = deps;
  }

  /** Undefined: the run reads current data instead, for which half of its time is left. */
  async open({ user = '', deadlineMs }: TxnRequest): Promise<Uint8Array | undefined> {
    const { clock, snapshots } = this.#deps;
    const nowMs = clock.monotonic();
    const untilMs = nowMs + Math.min(LIMITS.txnViewMsMax, deadlineMs - nowMs) / 2;
    const state = await snapshots.open(user, untilMs, { implicit: true }).catch(() => undefined);
    if (state === undefined) return undefined;
    // A run without writes does not report its end.
    const close = (): void =>
      void snapshots.close({ kind: 'snapshot', user, state }, Number.POSITIVE_INFINITY).catch(() => {});
    clock.setTimer(LIMITS.txnViewMsMax, close, { unref: true });
    return state;
  }

  /** `unknown`: the snapshot is lost, so the function must run again. */
  async read<T>(
    user: string,
    state: Uint8Array,
    read: (snapshots: SnapshotViews, view: View) => Promise<T>,
  ): Promise<T | 'unknown'> {
    try {
      return await read(this.#deps.snapshots, { kind: 'snapshot', user, state });
    } catch (error) {
      const { code } = asNodeError(error);
      if (code === 'COMPACTED' || code === 'UNAVAILABLE') return 'unknown';
      throw error;
    }
  }
}
