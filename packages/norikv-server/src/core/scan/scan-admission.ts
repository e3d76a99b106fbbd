import type { Clock, TimerHandle } from 'nori-io';
import { FairQueue } from '../../domain/fair-queue.js';
import { type Holdings, holdingsOf, type SharedByUsers } from '../../domain/holders.js';
import { NodeError } from '../../domain/node-error.js';
import type { ScanQuery } from '../../ports/kv.js';
import type { Refusals } from '../admission/refusals.js';
import { SMALL_PAGE_MAX } from './part-limits.js';

const RUNNING_MAX = 4;
/** The most scans that may wait without a slot. Each may hold a cursor, and a part on every other member. */
const BLOCKED_MAX = 100;
/** The same for large pages that only wait for a round trip. More would keep the other members busy for too long. */
const LARGE_REMOTE_MAX = 12;

const LATE = {
  preparing: 'waited for its leaders and their quorums',
  queued: 'was queued behind other scans',
} as const;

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
 * do, and the first ones would miss their deadlines. A slot is for that work. A scan waits for its round trips without
 * one, or a long link would limit the node to a few scans for each. It counts as queued meanwhile.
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
  /** Whether the last page that could have been large was. */
  #wasLarge = false;

  constructor(clock: Clock, refusals: Refusals, shared: SharedByUsers = {}, runningMax = RUNNING_MAX) {
    this.#holdings = holdingsOf(shared, 'queuedScans', { used: () => this.#queued + this.#blocked });
    this.#refusals = refusals;
    this.#runningMax = runningMax;
    this.#clock = clock;
  }

  /**
   * Calls `read` once a slot is free.
   * @param prepare begins a wait that precedes the one for a slot. Its promise must not reject
   * @throws NodeError `RESOURCE_EXHAUSTED` if too many scans wait, `DEADLINE_EXCEEDED`, `CANCELLED`, and the errors of
   * `read`
   */
  async run<T>(query: Admitted, read: () => Promise<T>, prepare?: () => Promise<unknown> | undefined): Promise<T> {
    const waiting = this.#queued + this.#blocked;
    if (waiting >= this.#holdings.use.max && !this.#holdings.fitsReserve(query.holder, 1)) {
      throw this.#refusals.full(`Too many scans are queued on this node (${waiting}). Retry later or on another node.`);
    }
    const prepared = prepare?.();
    if (prepared !== undefined || this.#running >= this.#runningMax) await this.#wait(query, prepared);
    else this.#running++;
    try {
      return await read();
    } finally {
      this.#release();
    }
  }

  /** Whether a page should give up its slot as soon as it waits for other members. */
  mayWaitOutside(keysMax: number): boolean {
    return keysMax <= SMALL_PAGE_MAX || !this.#wasLarge || this.#blocked < LARGE_REMOTE_MAX;
  }

  /** Most pages have far fewer keys than their limit, which {@link ScanAdmission.mayWaitOutside} allows for. */
  notePage(keysMax: number, count: number): void {
    if (keysMax > SMALL_PAGE_MAX) this.#wasLarge = count > SMALL_PAGE_MAX;
  }

  /**
   * For a scan that has a slot: lets another scan use it while this one waits for a transaction or another member.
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

  #wait({ deadlineMs, signal, holder }: Admitted, prepared: Promise<unknown> | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      let timer: TimerHandle | undefined;
      let state: 'preparing' | 'queued' | 'ended' = 'preparing';
      const end = (): void => {
        if (state === 'queued') this.#waiting.delete(holder, waiting);
        state = 'ended';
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
      const enqueue = (): void => {
        if (state === 'ended') return;
        if (this.#running < this.#runningMax) {
          this.#running++;
          waiting.start();
          return;
        }
        state = 'queued';
        this.#waiting.add(holder, waiting);
      };
      if (prepared === undefined) enqueue();
      else void prepared.then(enqueue);
      this.#queued++;
      this.#holdings.add(holder, 1);
      signal?.addEventListener('abort', onAbort, { once: true });
      if (deadlineMs === Number.POSITIVE_INFINITY) return;
      const onLate = (): void =>
        waiting.fail(
          new NodeError('DEADLINE_EXCEEDED', `The deadline passed while the scan ${LATE[state as keyof typeof LATE]}.`),
        );
      timer = this.#clock.setTimer(Math.max(0, deadlineMs - this.#clock.monotonic()), onLate, { unref: true });
    });
  }
}
