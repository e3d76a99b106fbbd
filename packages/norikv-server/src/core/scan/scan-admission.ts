import type { Clock, TimerHandle } from 'nori-io';
import { FairQueue } from '../../domain/fair-queue.js';
import { type Holdings, holdingsOf, type SharedByUsers } from '../../domain/holders.js';
import { NodeError } from '../../domain/node-error.js';
import type { ScanQuery } from '../../ports/kv.js';
import type { Refusals } from '../admission/refusals.js';

const RUNNING_MAX = 4;
/** The most scans that may wait without a slot. Each may hold a cursor, and a part on every other member. */
const BLOCKED_MAX = 100;

type Admitted = Pick<ScanQuery, 'deadlineMs' | 'signal' | 'holder'>;

interface Waiting {
  readonly start: () => void;
  readonly fail: (error: NodeError) => void;
}

/**
 * Limits how many cluster-wide scans a node coordinates at once. The others wait in FIFO order for each user,
 * and the users take turns.
 *
 * Each such scan reads every group, here and on the other nodes. With too many at once, none would finish before all
 * do, and the first ones would miss their deadlines.
 */
export class ScanAdmission {
  readonly #clock: Clock;
  readonly #refusals: Refusals;
  readonly #runningMax: number;
  readonly #waiting = new FairQueue<Waiting>();
  readonly #holdings: Holdings;
  /** The scans that were blocked and need a slot again. They go first. */
  readonly #resuming: (() => void)[] = [];
  #queued = 0;
  #running = 0;
  #blocked = 0;

  constructor(clock: Clock, refusals: Refusals, shared: SharedByUsers = {}, runningMax = RUNNING_MAX) {
    this.#holdings = holdingsOf(shared, 'queuedScans', { used: () => this.#queued });
    this.#refusals = refusals;
    this.#runningMax = runningMax;
    this.#clock = clock;
  }

  /**
   * Calls `read` once a slot is free.
   * @throws NodeError `RESOURCE_EXHAUSTED` if too many scans wait, `DEADLINE_EXCEEDED`, `CANCELLED`, and the errors of
   * `read`
   */
  async run<T>(query: Admitted, read: () => Promise<T>): Promise<T> {
    if (this.#running >= this.#runningMax) await this.#wait(query);
    else this.#running++;
    try {
      return await read();
    } finally {
      this.#release();
    }
  }

  /**
   * For a scan that has a slot: lets another scan use it while this one waits for a transaction.
   * @param afterMs the scan keeps its slot this long
   */
  async whileBlocked<T>(wait: Promise<T>, afterMs = 0): Promise<T> {
    let hasSlot = true;
    const giveUp = (): void => {
      if (this.#blocked >= BLOCKED_MAX) return;
      hasSlot = false;
      this.#blocked++;
      this.#release();
    };
    const timer = afterMs > 0 ? this.#clock.setTimer(afterMs, giveUp, { unref: true }) : undefined;
    if (timer === undefined) giveUp();
    try {
      return await wait;
    } finally {
      timer?.cancel();
      if (!hasSlot) {
        if (this.#running < this.#runningMax) this.#running++;
        else await new Promise<void>((resume) => this.#resuming.push(resume));
        this.#blocked--;
      }
    }
  }

  #release(): void {
    const next = this.#resuming.shift() ?? this.#waiting.take()?.start;
    if (next === undefined) this.#running--;
    else next();
  }

  #wait({ deadlineMs, signal, holder }: Admitted): Promise<void> {
    if (this.#queued >= this.#holdings.use.max && !this.#holdings.fitsReserve(holder, 1)) {
      const message = `Too many scans are queued on this node (${this.#queued}). Retry later or on another node.`;
      return Promise.reject(this.#refusals.full(message));
    }
    return new Promise((resolve, reject) => {
      let timer: TimerHandle | undefined;
      const end = (): void => {
        this.#waiting.delete(holder, waiting);
        this.#queued--;
        this.#holdings.add(holder, -1);
        timer?.cancel();
        signal?.removeEventListener('abort', onAbort);
      };
      const onAbort = (): void => waiting.fail(new NodeError('CANCELLED', 'The scan was cancelled.'));
      const waiting: Waiting = {
        start: () => {
          end();
          resolve();
        },
        fail: (error) => {
          end();
          reject(error);
        },
      };
      this.#waiting.add(holder, waiting);
      this.#queued++;
      this.#holdings.add(holder, 1);
      signal?.addEventListener('abort', onAbort, { once: true });
      if (deadlineMs === Number.POSITIVE_INFINITY) return;
      const onLate = (): void =>
        waiting.fail(
          new NodeError('DEADLINE_EXCEEDED', 'The deadline passed while the scan was queued behind other scans.'),
        );
      timer = this.#clock.setTimer(Math.max(0, deadlineMs - this.#clock.monotonic()), onLate, { unref: true });
    });
  }
}
