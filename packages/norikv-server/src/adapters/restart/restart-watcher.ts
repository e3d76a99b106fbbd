import type { Clock, TimerHandle } from 'nori-io';
import type { Logger } from '../../ports/logger.js';
import { NOTHING_FOUND, type RestartCheck, type RestartReport } from '../../ports/restart-check.js';

/** A finding is checked again sooner, so that a file in the middle of an edit does not become a health problem. */
const INTERVAL_MS = { clear: 10_000, blocked: 2_000 };

/** Never rejects. @param isFresh no earlier success may be reused */
export type DryRun = (options: { readonly hasPeers: boolean; readonly isFresh: boolean }) => Promise<RestartReport>;

/** Repeats a dry run of the node's start, periodically and on request. Only one runs at a time. */
export class RestartWatcher implements RestartCheck {
  report: RestartReport = NOTHING_FOUND;
  readonly #clock: Clock;
  readonly #dryRun: DryRun;
  readonly #logger: Logger;
  #hasPeers = false;
  #last: Promise<unknown> = Promise.resolve();
  /** The requested run that has not begun yet, which further requests share. */
  #queued: Promise<RestartReport> | undefined;
  #timer: TimerHandle | undefined;
  #isWatching = false;

  constructor(clock: Clock, dryRun: DryRun, logger: Logger) {
    this.#logger = logger;
    this.#clock = clock;
    this.#dryRun = dryRun;
  }

  /** @param hasPeers whether the node gossips, and so needs the files and ports for that */
  start(hasPeers: boolean): void {
    this.#hasPeers = hasPeers;
    this.#isWatching = true;
    void this.#run({ isFresh: false });
  }

  refresh(): Promise<RestartReport> {
    this.#queued ??= this.#run({ isFresh: true });
    return this.#queued;
  }

  close(): void {
    this.#isWatching = false;
    this.#timer?.cancel();
  }

  #run({ isFresh }: { readonly isFresh: boolean }): Promise<RestartReport> {
    const run = this.#last.then(async () => {
      if (isFresh) this.#queued = undefined;
      this.#timer?.cancel();
      const { unchecked: known, obstacles: earlier } = this.report;
      this.report = await this.#dryRun({ hasPeers: this.#hasPeers, isFresh });
      for (const note of this.report.unchecked.filter((each) => !known.includes(each))) {
        this.#logger.warn({}, `The node cannot tell whether it could start again. ${note}`);
      }
      for (const { adminMessage } of this.report.obstacles) {
        if (adminMessage === undefined || earlier.some((each) => each.adminMessage === adminMessage)) continue;
        this.#logger.warn({}, `The node could not start again: ${adminMessage}`);
      }
      const delayMs = this.report.obstacles.length > 0 ? INTERVAL_MS.blocked : INTERVAL_MS.clear;
      if (this.#isWatching)
        this.#timer = this.#clock.setTimer(delayMs, () => void this.#run({ isFresh: false }), { unref: true });
      return this.report;
    });
    this.#last = run;
    return run;
  }
}
