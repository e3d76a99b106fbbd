import type { Clock } from 'nori-io';
import { LIMITS } from 'norikv-protocol';
import { asGroupId, countGroups, GROUP_COUNT_MAX, type GroupId } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { CompactionMember, CompactProgress, CompactState } from '../../ports/compaction.js';
import type { Logger } from '../../ports/logger.js';
import type { Store } from '../store/store.js';
import type { StoreListener } from '../store/store-listener.js';
import { ExpiringSessions } from '../time/expiring-sessions.js';
import { abortable, sleep, within } from '../time/waiting.js';

/** A run ends on a member that has not heard of it for this long. */
export const RESERVATION_MS = 15_000;
/** How long a poll waits for the result. */
const POLL_MS = 500;
/** How long a compaction waits for its replicas to catch up. It then goes on without. */
const WAIT_MS = 10_000;
/** The same for snapshots and scans. It outlasts the snapshot that callback transactions share (baselines.ts). */
const SNAPSHOTS_WAIT_MS = 2 * LIMITS.txnViewMsMax;
/** How long a leader waits for the time entries and sweeps of its groups. */
const ADVANCE_MS = 2_000;
const RETRY_MS = 50;
/** Keys that have expired more recently are not promised to be gone, because their leader's clock may be behind. */
const CLOCK_SKEW_MS = 5_000;

export const NOT_STARTED: CompactState = {
  verdict: 'running',
  doneBytes: 0,
  totalBytes: 0,
  bytesBefore: 0,
  bytesAfter: 0,
  code: '',
  reason: '',
};

export interface CompactionParticipantDependencies {
  readonly store: Store;
  /** The other members that are connected. */
  readonly others: () => readonly CompactionMember[];
  /** The snapshot of a client that has died must not keep deleted values. */
  readonly endOverdueSnapshots: () => void;
  /** Whether the disk has the copy of a split, or the tables that it has replaced. */
  readonly hasSplitFiles: () => Promise<boolean>;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Run {
  readonly stop: AbortController;
  /** The groups whose state has been replaced by a snapshot, or deleted. */
  readonly replaced: Set<GroupId>;
  state: CompactState;
  /** Undefined until the first poll. Never rejects. */
  work?: Promise<void>;
}

/**
 * One member's part of `norikv compact`. It serves one run at a time, and compacts its tables when that polls it.
 *
 *  1. Have the leaders commit the present time, because compaction drops only what has expired by that.
 *  2. Wait until the replicas have applied every write that was acknowledged before.
 *  3. Flush and compact the storage.
 *
 * The verdict `done` means that no table holds a value that was deleted or overwritten before step 1, or that had
 * expired {@link CLOCK_SKEW_MS} earlier, except in effect records, which follow the log. If that is in doubt, the space
 * is still freed, and the verdict is `incomplete`.
 */
export class CompactionParticipant implements CompactionMember, StoreListener {
  readonly #deps: CompactionParticipantDependencies;
  readonly #runs: ExpiringSessions<string, Run>;
  #isClosed = false;

  constructor(deps: CompactionParticipantDependencies) {
    this.#deps = deps;
    this.#runs = new ExpiringSessions(deps.clock, RESERVATION_MS, ({ stop }) =>
      stop.abort(new NodeError('CANCELLED', 'The compaction was stopped.')),
    );
  }

  async reserve(runId: string): Promise<void> {
    this.#reserve(runId);
  }

  async poll(runId: string, bytesPerSecond: number): Promise<CompactState> {
    const run = this.#reserve(runId);
    run.work ??= this.#work(run, bytesPerSecond);
    await within(this.#deps.clock, POLL_MS, run.work);
    this.#assertOpen();
    return run.state;
  }

  async release(runId: string): Promise<void> {
    this.#runs.end(runId);
  }

  async advanceTimes(groups: readonly number[]): Promise<void> {
    const { store, clock } = this.#deps;
    const untilMs = clock.monotonic() + ADVANCE_MS;
    const advance = async (group: GroupId): Promise<void> => {
      const timeMs = await store.advanceToNow(group, untilMs);
      const isBehind = (): boolean => (store.settledMachine(group)?.horizonMs ?? timeMs) < timeMs;
      while (isBehind() && clock.monotonic() < untilMs) await sleep(clock, RETRY_MS);
    };
    const led = groups.flatMap((id) =>
      id > 0 && id < GROUP_COUNT_MAX && store.leads(asGroupId(id)) ? asGroupId(id) : [],
    );
    await within(clock, ADVANCE_MS, Promise.allSettled(led.map(advance)));
  }

  onStateReplaced(group: GroupId): void {
    for (const [, { replaced }] of this.#runs.entries()) replaced.add(group);
  }

  /** Does not wait for the running step, which the storage cancels when it closes. */
  close(): void {
    this.#isClosed = true;
    this.#runs.endAll();
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new NodeError('UNAVAILABLE', 'The node is shutting down.');
  }

  #reserve(runId: string): Run {
    this.#assertOpen();
    if (this.#runs.size === 0)
      this.#runs.add(runId, { stop: new AbortController(), replaced: new Set(), state: NOT_STARTED });
    const run = this.#runs.renew(runId);
    if (run !== undefined) return run;
    throw new NodeError(
      'ALREADY_EXISTS',
      'Another norikv compact is running in this cluster. Wait for its end. ' +
        `If its command was killed, it stops within ${RESERVATION_MS / 1000} s.`,
    );
  }

  async #work(run: Run, bytesPerSecond: number): Promise<void> {
    const { store, logger } = this.#deps;
    const diskBytes = (): number => {
      const { tableBytes, keyFiles } = store.storage.stats();
      return tableBytes + (keyFiles?.bytes ?? 0);
    };
    let bytesBefore = 0;
    let bytesAfter = 0;
    let result: Pick<CompactState, 'verdict' | 'code' | 'reason'>;
    try {
      bytesBefore = bytesAfter = diskBytes();
      logger.info({ bytesBefore, bytesPerSecond }, 'Manual compaction started');
      const reason = await this.#compact(run, bytesPerSecond).finally(() => {
        if (!this.#isClosed) bytesAfter = diskBytes();
      });
      result = { verdict: reason === '' ? 'done' : 'incomplete', code: '', reason };
    } catch (thrown) {
      const { code, message } = asNodeError(run.stop.signal.reason ?? thrown);
      result = { verdict: 'failed', code, reason: message };
    }
    run.state = { ...run.state, ...result, bytesBefore, bytesAfter };
    const { verdict, reason } = result;
    logger.info({ verdict, bytesBefore, bytesAfter, ...(reason && { reason }) }, 'Manual compaction ended');
  }

  /** Returns why old values may remain, or an empty string. */
  async #compact(run: Run, bytesPerSecond: number): Promise<string> {
    const { store, others, hasSplitFiles, clock } = this.#deps;
    const { storage } = store;
    const { signal } = run.stop;
    const timesMs = new Map(Array.from(store.activeGroups(), (group) => [group, store.reads.groupNowMs(group)]));
    const groups = [...timesMs.keys()];
    const expiredByMs = groups.length === 0 ? 0 : Math.min(...timesMs.values()) - CLOCK_SKEW_MS;
    const expiring = groups.filter((group) =>
      storage.mayExpire(group, store.settledMachine(group)?.horizonMs ?? 0, timesMs.get(group)!),
    );
    if (expiring.length > 0) await Promise.allSettled([this, ...others()].map((each) => each.advanceTimes(expiring)));
    const areCurrent = await abortable(Promise.all(groups.map((group) => this.#catchUp(group, signal))), signal);

    let last = { doneBytes: 0, atMs: clock.monotonic() };
    const pace = async (progress: CompactProgress): Promise<void> => {
      const { doneBytes } = progress;
      run.state = { ...run.state, ...progress };
      const dueMs = bytesPerSecond === 0 ? 0 : last.atMs + (1000 * (doneBytes - last.doneBytes)) / bytesPerSecond;
      if (dueMs > clock.monotonic()) await sleep(clock, dueMs - clock.monotonic(), signal);
      last = { doneBytes, atMs: clock.monotonic() };
    };
    this.#deps.endOverdueSnapshots();
    const { isHeld, hasExpired } = await storage.compact({ pace, signal, waitMs: SNAPSHOTS_WAIT_MS, expiredByMs });

    // A replica that has arrived meanwhile may have brought the state from before a delete.
    const arrived = [...run.replaced].filter((group) => !timesMs.has(group));
    const behind = [...groups.filter((_, at) => !areCurrent[at]), ...arrived].filter((group) => store.isActive(group));
    if (behind.length > 0) {
      return (
        `Its replicas of ${countGroups(behind.length)} are behind or have no quorum, and may lack recent deletes. ` +
        'Compact it again when norikv status shows no problem.'
      );
    }
    if (isHeld) {
      return 'An open snapshot, backup, check or scan keeps old values. Compact it again when that has ended.';
    }
    if (await hasSplitFiles()) return 'A split keeps a second copy of the data. Compact it again when that has ended.';
    return hasExpired
      ? 'Expired values remain, for an open snapshot or until their expiry is committed. Compact it again later.'
      : '';
  }

  /** Resolves with whether the replica has applied all writes that were acknowledged before the call. */
  async #catchUp(group: GroupId, signal: AbortSignal): Promise<boolean> {
    const { store, clock } = this.#deps;
    const untilMs = clock.monotonic() + WAIT_MS;
    const repeat = async (attempt: () => Promise<boolean> | boolean): Promise<boolean> => {
      for (let delayMs = RETRY_MS; clock.monotonic() < untilMs && !signal.aborted; delayMs *= 1.5) {
        if (await attempt()) return true;
        await sleep(clock, delayMs);
      }
      return false;
    };
    const barrier = async (): Promise<boolean> => {
      const passed = store.reads.followerBarrier(group).then(
        () => true,
        () => false,
      );
      return (await within(clock, untilMs - clock.monotonic(), passed)) === true;
    };
    if (!(await repeat(barrier))) return false;
    // A transaction over several groups is acknowledged before its parts are resolved.
    const prepared = [...(store.tableOf(group)?.parts.keys() ?? [])];
    return prepared.length === 0 || repeat(() => !prepared.some((name) => store.tableOf(group)?.parts.has(name)));
  }
}
