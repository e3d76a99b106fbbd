import { abortable, sleep, within } from '../../core/time/waiting.js';
import { countGroups, type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { workerNumberOf } from '../../domain/cluster/hosts.js';
import { NodeError } from '../../domain/node-error.js';
import { asSentence } from '../../domain/punctuation.js';
import type { ClusterLayout, Cut } from '../../ports/backup.js';
import { BackupError } from '../backup-error.js';
import type { Backup, BackupDraft, BackupWriter } from '../repository/backup.js';
import { plaintextBackupRefused, sourceEncryptionOf } from '../source-encryption.js';
import { copyLogs, copySnapshot } from './copy.js';
import { GroupReservations } from './group-reservations.js';
import { BEST_EFFORT_TIMEOUT_MS, isTransient, ReadSession, type ReadSessionOptions } from './read-session.js';
import { replicasOf, surveyMembers } from './replicas.js';
import { planSnapshots, type SnapshotReason } from './snapshot-policy.js';

/** A backup fails after it has waited this long for the cluster without completing another snapshot. */
const STALL_TIMEOUT_MS = 60_000;
const PAUSE_MIN_MS = 250;
const PAUSE_MAX_MS = 5000;
/** Members that are read at the same time. It bounds the memory of the command, at up to 12 MiB for each. */
const MEMBERS_AT_ONCE = 12;

export interface BackupProgress {
  readonly copiedBytes: number;
  /** An estimate. Undefined while logs are copied, whose size is unknown. */
  readonly totalBytes: number | undefined;
}

export interface TakeOptions extends Omit<ReadSessionOptions, 'onBytes'> {
  readonly writer: BackupWriter;
  /** The cluster that the repository belongs to. */
  readonly clusterId: string;
  readonly isFull?: boolean | undefined;
  /** For a plaintext backup that was not confirmed. Encryption may be turned on while `--follow` runs. */
  readonly refusesEncryptedSource?: boolean | undefined;
  /** Fails instead of taking a snapshot that is needed, and leaves out those that would only shorten a log. */
  readonly isLogOnly?: boolean | undefined;
  readonly onProgress?: ((progress: BackupProgress) => void) | undefined;
  readonly onRetry?: ((error: NodeError) => void) | undefined;
}

export interface TakenBackup {
  readonly backup: Backup;
  readonly cut: Cut;
  /** How far the cluster's clock was ahead of this machine's. */
  readonly clockOffsetMs: number;
  /** The groups that have a new snapshot. */
  readonly snapshots: ReadonlyMap<GroupId, SnapshotReason>;
}

/**
 * Takes one backup.
 * @throws BackupError, an error of `source` that retrying cannot fix, or the reason of `signal`
 */
export const takeBackup = async (options: TakeOptions): Promise<TakenBackup> => {
  const run = new BackupRun(options);
  try {
    return await run.commit(await run.copy());
  } finally {
    await run.close();
  }
};

interface RunOptions extends Omit<TakeOptions, 'writer'> {
  readonly writer: Pick<BackupWriter, 'latest' | 'changesKey' | 'begin' | 'check'>;
}

interface Plan {
  readonly layout: ClusterLayout;
  readonly reservations: GroupReservations;
  /** Whether a new snapshot would skip entries that could continue the latest backup. */
  skipsLog: boolean;
}

/**
 * One backup, from the first reservation to the manifest.
 *
 * A backup must show the whole cluster at one instant, but copying takes long, and each group has its own log.
 * Snapshots of one group after the other could include a write and miss an earlier one. So the snapshots may be of any
 * earlier moment, and the backup adds each group's log up to a *cut*: one position per group, at which all logs ended
 * at one instant.
 *
 * For example, group 1 is copied at index 100 and group 2 at index 700, and the cut is at 130 and 705. A restore
 * installs both snapshots, and replays 30 and 5 entries. The next backup needs only the entries after 130 and 705.
 *
 * The *draft* is the backup until its manifest is written. `copy` repeats these steps until a round succeeds:
 *
 * 1. Check the cluster ID, start the groups, and locate and survey the members.
 * 2. Reserve each group's log on one replica, after the draft's position. If none reaches back, open a snapshot
 *    instead.
 * 3. Take a cut. If a snapshot replaces a log that could continue, first store that log as a backup of its own, and
 *    begin the round again. The snapshots are open already, so that backup reaches them, and the history has no gap.
 * 4. Copy the logs up to the cut, and then the snapshots. Logs go first, because nodes retain only so much of them.
 * 5. If any group continues the previous backup, have the writer check that one. If it is damaged, start a new draft.
 *
 * A failure ends the round, but the draft keeps its entries and its complete snapshots. The next round takes the rest
 * from other replicas, and extends all logs to a new cut. If that cut has another number of groups, the cluster has
 * been split, and the backup starts over.
 *
 * Invariants: snapshots are opened before the cut, so no group is ahead of it. Each round reserves the logs again,
 * which verifies that they continue the draft. `copy` returns only when every group ends exactly at the cut.
 */
export class BackupRun {
  readonly #options: RunOptions;
  readonly #snapshotBytesMax: number;
  readonly #session: ReadSession;
  #draft: BackupDraft;
  /** Set by the first round that reaches the cluster. */
  #plan: Plan | undefined;
  #copiedBytes = 0;
  #totalBytes: number | undefined;
  #copyingMs = 0;
  #clockOffsetMs = 0;
  #isSourceEncrypted = false;

  /** @param snapshotBytesMax see {@link planSnapshots} */
  constructor(options: RunOptions, snapshotBytesMax = Number.POSITIVE_INFINITY) {
    this.#options = options;
    this.#snapshotBytesMax = snapshotBytesMax;
    this.#draft = options.writer.begin();
    this.#session = new ReadSession({ ...options, onBytes: (bytes) => this.#count(bytes) });
  }

  /** Known after `copy`. */
  get hasSnapshots(): boolean {
    return this.#plan!.reservations.reasons.size > 0;
  }

  get copiedBytes(): number {
    return this.#copiedBytes;
  }

  /** Fills the draft, and returns the cut that it ends at. */
  async copy(): Promise<Cut> {
    const { clock, signal, onRetry, writer } = this.#options;
    // Time spent copying does not count as waiting, or one long transfer would use up the timeout.
    const waitedMs = (): number => clock.monotonic() - this.#copyingMs;
    let progressMs = waitedMs();
    let fewestMissing = Number.POSITIVE_INFINITY;
    for (;;) {
      try {
        const cut = await this.#round();
        const isFull = this.#plan!.reservations.reasons.size === cut.positions.size;
        if (isFull || (await abortable(writer.check(cut.timeMs), signal))) return cut;
        this.#startOver();
        fewestMissing = Number.POSITIVE_INFINITY;
        progressMs = waitedMs();
      } catch (error) {
        if (!isTransient(error)) throw error;
        const missing = this.#plan?.reservations.missingSnapshots ?? Number.POSITIVE_INFINITY;
        if (this.#plan === undefined) fewestMissing = missing;
        if (missing < fewestMissing) {
          fewestMissing = missing;
          progressMs = waitedMs();
        }
        const stalledMs = waitedMs() - progressMs;
        if (stalledMs >= STALL_TIMEOUT_MS) throw gaveUp(error);
        onRetry?.(error);
        await sleep(clock, Math.min(PAUSE_MAX_MS, Math.max(PAUSE_MIN_MS, stalledMs / 2)), signal);
      }
    }
  }

  /** Makes the draft a backup, and reports it to the cluster. `cut` is the result of `copy`. */
  async commit(cut: Cut): Promise<TakenBackup> {
    const { layout, reservations } = this.#plan!;
    const { groupOfShard, groupCount, hasDefaultGroup, replicationFactor } = layout;
    const { timeMs, featureLevel, users } = cut;
    const markedSinceMs = layout.marksAssignedIds ? (this.#options.writer.latest?.markedSinceMs ?? timeMs) : undefined;
    const header = { timeMs, featureLevel, groupOfShard, groupCount, hasDefaultGroup, markedSinceMs, users };
    const backup = await this.#draft.commit({
      ...header,
      replicationFactor,
      isSourceEncrypted: this.#isSourceEncrypted,
    });
    await this.record(cut);
    return { backup, cut, clockOffsetMs: this.#clockOffsetMs, snapshots: reservations.reasons };
  }

  /** Tells the cluster that the repository has its state as of `cut`. Only monitoring depends on it. */
  async record({ timeMs }: Cut): Promise<void> {
    const { source, clock } = this.#options;
    await within(clock, BEST_EFFORT_TIMEOUT_MS, source.recordBackup(timeMs)).catch(() => undefined);
  }

  /** Releases the reservations. Until then, the replicas retain their logs from the cut on. */
  close(): Promise<void> {
    return this.#session.close();
  }

  async #round(): Promise<Cut> {
    const { source, clock, signal, writer, refusesEncryptedSource } = this.#options;
    const layout = await this.#readLayout();
    this.#plan ??= this.#makePlan(layout);
    const { reservations } = this.#plan;
    const { groupCount } = this.#plan.layout;
    await abortable(Promise.all([source.startGroups(), source.locateMembers?.()]), signal);
    const surveys = await abortable(surveyMembers(source, layout.members, clock), signal);
    const encryption = sourceEncryptionOf(layout, surveys, writer.latest);
    if (encryption !== undefined && refusesEncryptedSource) throw plaintextBackupRefused(encryption);
    this.#isSourceEncrypted ||= encryption !== undefined;
    await reservations.acquire(replicasOf(surveys, groupCount));
    const cut = await abortable(source.cut(), signal);
    if (cut.positions.size !== groupCount) {
      this.#startOver();
      throw new NodeError('UNAVAILABLE', `The cluster now has ${countGroups(cut.positions.size)}.`);
    }
    this.#clockOffsetMs = cut.timeMs - clock.now();
    await reservations.check(cut);
    if (this.hasSnapshots && this.#options.isLogOnly) throw needsSnapshots();
    if (this.#plan.skipsLog) return this.#storeSkippedLog(this.#plan).then(() => this.#round());
    const startedMs = clock.monotonic();
    try {
      await this.#copyLogs(reservations, cut);
      await this.#copySnapshots(reservations);
    } finally {
      this.#copyingMs += clock.monotonic() - startedMs;
    }
    // Another cluster may have taken over the endpoints in the meantime.
    await this.#readLayout();
    return cut;
  }

  async #storeSkippedLog(plan: Plan): Promise<void> {
    const { clock, writer, isFull } = this.#options;
    const startedMs = clock.monotonic();
    const run = new BackupRun({ ...this.#options, isFull: false, isLogOnly: true });
    try {
      const cut = await run.copy();
      if (run.copiedBytes > 0) await run.commit(cut);
    } catch (error) {
      // This backup does not need that one, and a full one not even a readable destination. But after an outage of the
      // cluster, it would only wait as long again.
      if (!(error instanceof BackupError && (isFull || error.code === 'BACKUP_FAILED')) || isTransient(error.cause))
        throw error;
    } finally {
      await run.close();
      this.#copyingMs += clock.monotonic() - startedMs;
    }
    if (writer.latest === undefined) return this.#startOver();
    plan.skipsLog = false;
    this.#draft = writer.begin();
    plan.reservations.continueWith(this.#draft, writer.latest);
  }

  #startOver(): void {
    this.#draft = this.#options.writer.begin();
    this.#plan = undefined;
  }

  async #readLayout(): Promise<ClusterLayout> {
    const { source, clusterId, signal } = this.#options;
    const layout = await abortable(source.layout(), signal);
    if (layout.clusterId === clusterId) return layout;
    throw new BackupError(
      'REPOSITORY_FOREIGN',
      `Node ${layout.nodeId} belongs to cluster ${layout.clusterId}, but the repository holds cluster ${clusterId}. ` +
        'No backup was added. Check --endpoints, and run the command again.',
    );
  }

  #makePlan(layout: ClusterLayout): Plan {
    const { writer, isFull = false, isLogOnly } = this.#options;
    const { latest, changesKey } = writer;
    const groups = Array.from({ length: layout.groupCount }, (_, index) => groupIdAt(index));
    const snapshots = planSnapshots(latest, groups, { isFull, changesKey, bytesMax: this.#snapshotBytesMax });
    const hasSameGroups = latest?.groupCount === layout.groupCount;
    if (isLogOnly && hasSameGroups) snapshots.clear();
    if (!hasSameGroups) for (const group of latest?.groups.keys() ?? []) this.#draft.omit(group);
    const canContinue = hasSameGroups && latest.kind !== 'recovery';
    const previous = canContinue && !isFull ? latest : undefined;
    return {
      layout,
      reservations: new GroupReservations({ session: this.#session, draft: this.#draft, groups, previous, snapshots }),
      skipsLog: canContinue && snapshots.size > 0,
    };
  }

  #copyLogs(reservations: GroupReservations, { positions }: Cut): Promise<void> {
    this.#totalBytes = undefined;
    return this.#onEachNode(reservations, async (nodeId, groups) => {
      const through = new Map(groups.map((group) => [group, positions.get(group)!]));
      const [refusal] = await copyLogs(this.#session, nodeId, this.#draft, through);
      if (refusal === undefined) return;
      const [group, reason] = refusal;
      throw new NodeError('UNAVAILABLE', `Node ${nodeId} cannot serve the log of Raft group ${group} (${reason}).`);
    });
  }

  #copySnapshots(reservations: GroupReservations): Promise<void> {
    this.#totalBytes = this.#copiedBytes;
    for (const group of reservations.reasons.keys())
      this.#totalBytes += reservations.snapshotOf(group)?.approximateBytes ?? 0;
    return this.#onEachNode(reservations, async (nodeId, groups, hasFailed) => {
      for (const group of groups) {
        const snapshot = reservations.snapshotOf(group);
        // A failure ends the round early, so that the lost node's logs are held elsewhere before they are truncated.
        if (snapshot === undefined || hasFailed()) continue;
        await copySnapshot(this.#session, nodeId, this.#draft, group, snapshot.position);
        reservations.markSnapshotStored(group);
      }
    });
  }

  /** Runs `copy` for the groups of each node. Throws only when nothing writes to the draft any more. */
  async #onEachNode(
    reservations: GroupReservations,
    copy: (nodeId: string, groups: readonly GroupId[], hasFailed: () => boolean) => Promise<void>,
  ): Promise<void> {
    // The workers of a host share its rate limit, so each host gets a turn before any gets a second.
    const queue = [...reservations.byNode()].sort(([a], [b]) => workerNumberOf(a) - workerNumberOf(b)).values();
    const errors: unknown[] = [];
    const work = async (): Promise<void> => {
      for (const [nodeId, groups] of queue) {
        try {
          await copy(nodeId, groups, () => errors.length > 0);
        } catch (error) {
          errors.push(error);
          if (isTransient(error)) await reservations.abandon(nodeId);
          else this.#session.abort(error);
        }
      }
    };
    await Promise.all(Array.from({ length: MEMBERS_AT_ONCE }, work));
    if (errors.length > 0) throw errors.find((error) => !isTransient(error)) ?? errors[0];
  }

  #count(bytes: number): void {
    this.#copiedBytes += bytes;
    this.#options.onProgress?.({ copiedBytes: this.#copiedBytes, totalBytes: this.#totalBytes });
  }
}

const needsSnapshots = (): BackupError =>
  new BackupError('BACKUP_FAILED', 'The nodes no longer retain the log since the latest backup, or that is damaged.');

const gaveUp = (cause: NodeError): BackupError =>
  new BackupError(
    'BACKUP_FAILED',
    `The backup made no progress for ${STALL_TIMEOUT_MS / 1000} s: ${asSentence(cause.message)} ` +
      'No backup was added, and earlier ones are unchanged. Check `norikv status`, and try again.',
    { cause },
  );
