import type { Clock, TimerHandle } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { asClause } from '../../domain/punctuation.js';
import type { Logger } from '../../ports/logger.js';

/** An ordinary start is over before the first report. */
const REPORT_MS = { first: 2_000, next: 5_000 };

/** A log that is being replayed. */
export interface Replay {
  /** Entries that were committed before the start, and are not applied yet. */
  remainingEntries(): number;
  /** Why entries may not be applied now, such as a full disk. */
  obstacle(): string | undefined;
}

export interface ReplayMonitorDependencies {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
}

/**
 * Reports how far a start has read and replayed the Raft log. Neither step has a deadline, so an operator must be able
 * to tell a long replay from a hung node. In a cluster, the replay continues after the start.
 */
export class ReplayMonitor {
  readonly #deps: ReplayMonitorDependencies;
  readonly #gauge: Gauge;
  #readBytes: number | undefined;
  #replay: Replay | undefined;
  #totalEntries = 0;
  #onReport: ((message: string) => void) | undefined;
  #timer: TimerHandle | undefined;

  constructor(deps: ReplayMonitorDependencies) {
    this.#deps = deps;
    this.#gauge = deps.meter.gauge('norikv_replay_remaining_entries', undefined, {
      help: 'Raft log entries that the node has yet to replay since its start. Updated every 5 s.',
    });
  }

  /** Call it before the log is opened. @param onReport receives each message that is logged */
  start(onReport?: (message: string) => void): void {
    this.#onReport = onReport;
    this.#readBytes = 0;
    this.#schedule(REPORT_MS.first, { hasReported: false });
  }

  onLogRead(readBytes: number): void {
    this.#readBytes = readBytes;
  }

  onReplay(replay: Replay): void {
    this.#readBytes = undefined;
    this.#replay = replay;
    this.#totalEntries = replay.remainingEntries();
  }

  /** Undefined unless the node is reading or replaying its log. */
  get progress(): string | undefined {
    if (this.#readBytes !== undefined) {
      return `The node is starting: it has read ${Math.floor(this.#readBytes / 2 ** 20)} MiB of its Raft log`;
    }
    const remaining = this.#replay?.remainingEntries() ?? 0;
    if (remaining === 0) return undefined;
    const total = this.#totalEntries;
    const obstacle = this.#replay!.obstacle();
    const done = total - remaining;
    const percent = Math.floor((100 * done) / total);
    const text = `The node is replaying its Raft log: ${done} of ${total} entries (${percent}%)`;
    return obstacle === undefined ? text : `${text}. ${asClause(obstacle)}`;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #schedule(delayMs: number, { hasReported }: { readonly hasReported: boolean }): void {
    this.#timer = this.#deps.clock.setTimer(delayMs, () => this.#report(hasReported), { unref: true });
  }

  #report(hasReported: boolean): void {
    const { progress } = this;
    if (progress === undefined && !hasReported) return;
    const remainingEntries = this.#replay?.remainingEntries();
    this.#gauge.set(remainingEntries ?? 0);
    const message = progress ?? 'The node has replayed its Raft log';
    this.#deps.logger.info({ remainingEntries }, message);
    this.#onReport?.(message);
    if (progress !== undefined) this.#schedule(REPORT_MS.next, { hasReported: true });
  }
}
