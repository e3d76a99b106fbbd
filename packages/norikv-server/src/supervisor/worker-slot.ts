import type { SupervisorHost } from '../adapters/workers/supervisor-host.js';
import { EXIT } from '../domain/command-failure.js';
import type { WorkerAdmission, WorkerInfo, WorkerState } from '../ports/workers.js';
import type { WorkerExit, WorkerProcess } from './worker-process.js';

const RESTART_DELAY_MS = { first: 250, max: 30_000 };
/** After a run of this length, the delay starts over. */
const STABLE_MS = 60_000;
/** A worker that is silent for this long is hung. It reports during a replay, but a start may block for longer. */
const HUNG_MS = { started: 60_000, starting: 300_000 };

/** One worker of a node, across the runs of its process. */
export class WorkerSlot {
  readonly number: number;
  readonly dataDir: string;
  process: WorkerProcess | undefined;
  /** Whether its directory belongs to a member. Without that, it starts only if the cluster would admit it. */
  hasJoined = false;
  /** Whether its directory is being deleted. */
  isClearing = false;
  lastExit: WorkerExit | undefined;
  restarts = 0;
  readonly #host: SupervisorHost;
  #isFailed = false;
  #dueMs = 0;
  /** Doubles with each start that is killed, so that a recovery of any length completes in the end. */
  #startSilenceMaxMs = HUNG_MS.starting;
  #delayMs = RESTART_DELAY_MS.first;

  constructor(host: SupervisorHost, number: number, dataDir: string) {
    this.#host = host;
    this.number = number;
    this.dataDir = dataDir;
  }

  /** Reads what the directory holds. A damaged one counts as joined, so that the worker reports the damage. */
  async inspect(): Promise<void> {
    this.hasJoined = await this.#host.hasJoined(this.dataDir).catch(() => true);
  }

  get isDue(): boolean {
    return (
      this.process === undefined && !this.isClearing && !this.#isFailed && this.#host.clock.monotonic() >= this.#dueMs
    );
  }

  /** Call it every `REPORT_INTERVAL_MS`. @returns how long the process was silent, if this call has killed it */
  killIfHung(): number | undefined {
    const { process } = this;
    if (process === undefined || process.isHung) return undefined;
    const silentMs = process.countSilence();
    if (silentMs < (process.isStarted ? HUNG_MS.started : this.#startSilenceMaxMs)) return undefined;
    if (!process.isStarted) this.#startSilenceMaxMs *= 2;
    process.killAsHung(silentMs);
    return silentMs;
  }

  /** @returns the delay until the next start, or undefined if the worker stays down */
  recordExit(exit: WorkerExit): number | undefined {
    if (this.#host.clock.monotonic() - this.process!.startedMs >= STABLE_MS) this.#delayMs = RESTART_DELAY_MS.first;
    this.process = undefined;
    this.lastExit = exit;
    this.#isFailed = exit.status === EXIT.needsHelp || exit.status === EXIT.usage;
    if (this.#isFailed) return undefined;
    const delayMs = this.#delayMs;
    this.#dueMs = this.#host.clock.monotonic() + delayMs;
    this.#delayMs = Math.min(2 * delayMs, RESTART_DELAY_MS.max);
    return delayMs;
  }

  /** Deletes the directory of a worker that is no member. */
  async clear(): Promise<void> {
    this.isClearing = true;
    try {
      // A crash must not leave a part of the directory under its name.
      await this.deleteRemains();
      await this.#host.renameDir(this.dataDir, this.#remains);
      await this.deleteRemains();
      this.hasJoined = this.#isFailed = false;
      this.lastExit = undefined;
    } catch (error) {
      this.#isFailed = true;
      const message = `${this.dataDir} is no longer needed, but cannot be deleted: ${(error as Error).message}`;
      this.lastExit = { status: EXIT.needsHelp, code: 'DATA_DIR_NOT_WRITABLE', message };
    } finally {
      this.isClearing = false;
    }
  }

  /** Completes a deletion that was interrupted. */
  deleteRemains(): Promise<void> {
    return this.#host.deleteDir(this.#remains);
  }

  get #remains(): string {
    return `${this.dataDir}.removed`;
  }

  describe(wanted: number, admission: WorkerAdmission | undefined): WorkerInfo {
    const { number, process, restarts } = this;
    const isMember = admission?.members.includes(number) ?? this.hasJoined;
    const state = this.#stateOf(isMember ? '' : (admission?.obstacle ?? ''));
    const isSurplus = number >= wanted;
    const isExpected = !isSurplus && (isMember || !admission?.obstacle);
    return {
      number,
      state,
      isSurplus,
      restarts,
      isNeeded: isExpected || (isMember && this.hasJoined),
      detail: state === 'waiting' ? admission!.obstacle : (this.lastExit?.message ?? ''),
      pid: process?.pid ?? 0,
      report: state === 'starting' || state === 'running' ? process?.report : undefined,
    };
  }

  #stateOf(obstacle: string): WorkerState {
    const { process } = this;
    if (process === undefined) {
      if (this.#isFailed && !this.isClearing) return 'failed';
      if (obstacle !== '' && !this.hasJoined) return 'waiting';
      return this.lastExit === undefined || this.isClearing ? 'pending' : 'restarting';
    }
    if (!process.isStarted) return 'starting';
    return process.isSilent ? 'unresponsive' : 'running';
  }
}
