import { sleep } from '../../core/time/waiting.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { Cut } from '../../ports/backup.js';
import { BackupError, type BackupErrorCode } from '../backup-error.js';
import type { Backup, PruneReport } from '../repository/backup.js';
import { freeSpaceAfter, retentionOf } from './pruning.js';
import { BackupRun, type TakenBackup, type TakeOptions } from './take-backup.js';

/** An idle cluster still gets a backup this often, so that a longer gap always means that no cut was taken. */
const IDLE_BACKUP_MS = 60_000;
/** A prune reads every manifest, and all of one backup. So a longer history is pruned less often. */
const PRUNES_PER_HISTORY = 24;
const PRUNE_INTERVAL_MIN_MS = 3_600_000;
/** An election is over sooner, and is not worth a report. */
const OUTAGE_MS = SLOW_FAILOVER_MS;
/** Failed attempts back off up to this, because each reads everything since the last backup again. */
const RETRY_MAX_MS = 60_000;
/** Sizes the snapshots of one cut if there is no throttle. */
const ASSUMED_BYTES_PER_SECOND = 64 * 1024 * 1024;
const OUTAGE_CODES: ReadonlySet<BackupErrorCode> = new Set([
  'BACKUP_FAILED',
  'DESTINATION_FULL',
  'DESTINATION_UNAVAILABLE',
]);

export type FollowEvent =
  | { readonly kind: 'backup'; readonly taken: TakenBackup }
  | { readonly kind: 'pruned'; readonly report: PruneReport }
  | { readonly kind: 'prune-failed'; readonly error: Error }
  /** Once per outage. */
  | { readonly kind: 'failing'; readonly error: Error }
  | { readonly kind: 'recovered'; readonly outageMs: number };

export interface FollowOptions extends Omit<TakeOptions, 'onRetry'> {
  readonly intervalMs: number;
  /** Prunes the backups that are this much older than the latest one. Undefined keeps all. */
  readonly keepMs?: number | undefined;
  readonly onEvent: (event: FollowEvent) => void;
  /** Checks the destination. A cut that is not stored would otherwise count as a backup in one that has vanished. */
  readonly beforeCut?: () => Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * Takes a backup every interval until the signal is aborted. `isFull` applies to the first one.
 * @throws an error that retrying cannot fix
 */
export const followCluster = (options: FollowOptions): Promise<void> => new Follower(options).run();

/**
 * Each backup has a session of its own, which stays open until the next backup is committed. So the nodes always retain
 * the logs after the latest backup, also while the destination is down, and no reservation stays on a replica that is
 * no longer read.
 *
 * A cut that equals the latest backup is reported to the cluster but not stored: the repository already has that state.
 *
 * Verifications and prunes can take much longer than an interval, so they run beside the cuts. Closing the writer ends
 * them.
 */
class Follower {
  readonly #options: FollowOptions;
  #latestRun: BackupRun | undefined;
  #failingSinceMs: number | undefined;
  #pruneAtMs = Number.NEGATIVE_INFINITY;
  #isPruning = false;
  /** Aborted by an unexpected error of a prune. */
  readonly #crash = new AbortController();
  #hasEnded = false;

  constructor(options: FollowOptions) {
    this.#options = options;
  }

  async run(): Promise<void> {
    const { clock, intervalMs, signal } = this.#options;
    try {
      for (let failures = 0; ;) {
        this.#crash.signal.throwIfAborted();
        const startedMs = clock.monotonic();
        failures = (await this.#attempt(startedMs)) ? 0 : failures + 1;
        const periodMs = failures === 0 ? intervalMs : Math.min(RETRY_MAX_MS, intervalMs * 2 ** (failures - 1));
        await sleep(clock, Math.max(0, startedMs + periodMs - clock.monotonic()), signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#hasEnded = true;
      await this.#latestRun?.close();
    }
  }

  /** Returns false if an outage prevented the backup. */
  async #attempt(startedMs: number): Promise<boolean> {
    const { clock, keepMs, onEvent } = this.#options;
    try {
      await this.#options.beforeCut?.();
      await this.#takeCut(startedMs);
      this.#maintain();
    } catch (error) {
      if (!(error instanceof BackupError && OUTAGE_CODES.has(error.code))) throw error;
      this.#reportFailure(error, startedMs);
      await freeSpaceAfter(error, this.#options, keepMs);
      return false;
    }
    if (this.#failingSinceMs !== undefined) {
      onEvent({ kind: 'recovered', outageMs: clock.monotonic() - this.#failingSinceMs });
      this.#failingSinceMs = undefined;
    }
    return true;
  }

  async #takeCut(startedMs: number): Promise<void> {
    const { writer, clock, intervalMs, bytesPerSecond, isFull, onEvent } = this.#options;
    const isFirst = this.#latestRun === undefined;
    const run = new BackupRun(
      {
        ...this.#options,
        isFull: isFull && isFirst,
        onRetry: (error) => {
          if (clock.monotonic() - startedMs >= OUTAGE_MS) this.#reportFailure(error, startedMs);
        },
      },
      // Optional snapshots get half of the interval, so that the next cut is on time.
      ((bytesPerSecond || ASSUMED_BYTES_PER_SECOND) * intervalMs) / 2000,
    );
    let obsolete: BackupRun | undefined = run;
    try {
      const cut = await run.copy();
      if (!isFirst && !run.hasSnapshots && isRedundant(cut, writer.latest)) await run.record(cut);
      else onEvent({ kind: 'backup', taken: await run.commit(cut) });
      obsolete = this.#latestRun;
      this.#latestRun = run;
    } finally {
      await obsolete?.close();
    }
  }

  /** Starts a verification and a prune, if they are due. No draft may be in use, because a prune abandons it. */
  #maintain(): void {
    const { clock, writer, keepMs } = this.#options;
    // After a failure, the backup or prune that needs the verification repeats it, and reports the error.
    if (writer.isVerificationDue) writer.verify().catch(() => undefined);
    if (keepMs === undefined || this.#isPruning || clock.monotonic() < this.#pruneAtMs) return;
    if (writer.latest !== undefined) this.#prune(keepMs).catch((error: unknown) => this.#crash.abort(error));
  }

  async #prune(keepMs: number): Promise<void> {
    const { clock, writer, onEvent } = this.#options;
    this.#pruneAtMs = clock.monotonic() + Math.max(PRUNE_INTERVAL_MIN_MS, keepMs / PRUNES_PER_HISTORY);
    this.#isPruning = true;
    try {
      const report = await writer.prune(retentionOf(this.#options, keepMs));
      if (!this.#hasEnded) onEvent({ kind: 'pruned', report });
    } catch (error) {
      // New backups matter more. If they are affected too, the next one fails.
      if (!(error instanceof BackupError)) throw error;
      // The writer has reported the damage. The prune is repeated after the full backup that follows.
      if (writer.latest === undefined) this.#pruneAtMs = Number.NEGATIVE_INFINITY;
      else if (!this.#hasEnded) onEvent({ kind: 'prune-failed', error });
    } finally {
      this.#isPruning = false;
    }
  }

  #reportFailure(error: Error, sinceMs: number): void {
    if (this.#failingSinceMs !== undefined) return;
    this.#failingSinceMs = sinceMs;
    this.#options.onEvent({ kind: 'failing', error });
  }
}

/** Whether a recent backup has exactly the state of the cut. */
export const isRedundant = (cut: Cut, latest: Backup | undefined): boolean =>
  latest !== undefined &&
  Math.abs(cut.timeMs - latest.timeMs) < IDLE_BACKUP_MS &&
  cut.featureLevel === latest.featureLevel &&
  Buffer.compare(cut.users, latest.users) === 0 &&
  [...cut.positions].every(([group, { index }]) => latest.groups.get(group)?.position.index === index);
