import { type GroupId, groupIdAt } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { ClusterLayout, Cut, HoldResult, LogPosition } from '../../ports/backup.js';
import { BackupError } from '../backup-error.js';
import type { Backup, BackupDraft, BackupWriter } from '../repository/backup.js';
import { copyLogs, copySnapshot } from './copy.js';
import { COURTESY_MS, isTransient, ReadSession, type ReadSessionOptions } from './read-session.js';
import { ReplicaChooser, surveyReplicas } from './replicas.js';
import { planSnapshots, type SnapshotReason } from './snapshot-policy.js';
import { abortable, sleep, within } from './waiting.js';

/** A backup fails after it has waited this long for the cluster without completing another snapshot. */
const PATIENCE_MS = 60_000;
const PAUSE_MIN_MS = 250;
const PAUSE_MAX_MS = 5000;
/** Nodes that are read at the same time. It bounds the memory of the command. */
const NODES_AT_ONCE = 3;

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
  readonly onProgress?: ((progress: BackupProgress) => void) | undefined;
  /** Called before each retry, with the time that the backup has waited since it last made progress. */
  readonly onRetry?: ((error: NodeError, stalledMs: number) => void) | undefined;
}

export interface TakenBackup {
  readonly backup: Backup;
  readonly cut: Cut;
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

/** The replica that a group is read from. */
interface Hold {
  readonly nodeId: string;
  /** Set while the group's snapshot is open there, and not yet stored. */
  readonly snapshot?: Extract<HoldResult, { kind: 'snapshot' }>;
}

/**
 * One backup, from the first hold to the manifest. `copy` repeats these steps until a round succeeds:
 *
 * 1. Check the cluster ID, start the groups, and survey the members.
 * 2. Hold each group's log on one replica, after the draft's position. If none reaches back, open a snapshot instead.
 * 3. Take a cut.
 * 4. Copy the logs up to the cut, and then the snapshots. Logs go first, because nodes retain only so much of them.
 *
 * A failure ends the round, but the draft keeps its entries and its complete snapshots. The next round takes the rest
 * from other replicas, and extends all logs to a new cut.
 *
 * Invariants: snapshots are opened before the cut, so no group is ahead of it. Each round holds the logs again, which
 * verifies that they continue the draft. `copy` returns only when every group ends exactly at the cut.
 */
export class BackupRun {
  readonly #options: TakeOptions;
  readonly #snapshotBytesMax: number;
  readonly #session: ReadSession;
  readonly #draft: BackupDraft;
  /** The backup that the draft continues. Undefined if it continues none. */
  #previous: Backup | undefined;
  #layout: ClusterLayout | undefined;
  #groups: readonly GroupId[] = [];
  #reasons = new Map<GroupId, SnapshotReason>();
  /** The groups whose snapshots are still to be stored. */
  #missing = new Set<GroupId>();
  readonly #holds = new Map<GroupId, Hold>();
  readonly #failures = new Map<string, number>();
  /** The last failure of a hold in this round. */
  #holdError: NodeError | undefined;
  #copiedBytes = 0;
  #totalBytes: number | undefined;
  #copyingMs = 0;

  /** @param snapshotBytesMax see {@link planSnapshots} */
  constructor(options: TakeOptions, snapshotBytesMax = Number.POSITIVE_INFINITY) {
    this.#options = options;
    this.#snapshotBytesMax = snapshotBytesMax;
    this.#previous = options.writer.latest;
    this.#draft = options.writer.begin();
    this.#session = new ReadSession({ ...options, onBytes: (bytes) => this.#count(bytes) });
  }

  get hasSnapshots(): boolean {
    return this.#reasons.size > 0;
  }

  /** Fills the draft, and returns the cut that it ends at. */
  async copy(): Promise<Cut> {
    const { clock, signal, onRetry } = this.#options;
    // Time spent copying does not count as waiting, or one long transfer would use up the patience.
    const waitedMs = (): number => clock.monotonic() - this.#copyingMs;
    let progressMs = waitedMs();
    let fewestMissing = Number.POSITIVE_INFINITY;
    for (;;) {
      try {
        return await this.#round();
      } catch (error) {
        if (!isTransient(error)) throw error;
        if (this.#layout !== undefined && this.#missing.size < fewestMissing) {
          fewestMissing = this.#missing.size;
          progressMs = waitedMs();
        }
        const stalledMs = waitedMs() - progressMs;
        if (stalledMs >= PATIENCE_MS) throw gaveUp(error);
        onRetry?.(error, stalledMs);
        await sleep(clock, Math.min(PAUSE_MAX_MS, Math.max(PAUSE_MIN_MS, stalledMs / 2)), signal);
      }
    }
  }

  /** Makes the draft a backup, and reports it to the cluster. `cut` is the result of `copy`. */
  async commit(cut: Cut): Promise<TakenBackup> {
    const { groupOfShard, groupCount } = this.#layout!;
    const { timeMs, featureLevel, users } = cut;
    const backup = await this.#draft.commit({ timeMs, featureLevel, groupOfShard, groupCount, users });
    await this.record(cut);
    return { backup, cut, snapshots: this.#reasons };
  }

  /** Tells the cluster that the repository has its state as of `cut`. Only a metric depends on it. */
  async record({ timeMs }: Cut): Promise<void> {
    const { source, clock } = this.#options;
    await within(clock, COURTESY_MS, source.recordBackup(timeMs)).catch(() => undefined);
  }

  /** Until then, the replicas retain their logs from the cut on. */
  close(): Promise<void> {
    return this.#session.close();
  }

  async #round(): Promise<Cut> {
    const { source, clock, signal } = this.#options;
    const layout = await this.#readLayout();
    if (this.#layout === undefined) this.#plan(layout);
    await abortable(source.startGroups(), signal);
    const replicas = await abortable(surveyReplicas(source, layout.members, clock), signal);
    this.#holdError = undefined;
    await this.#holdLogs(new ReplicaChooser(replicas, this.#failures));
    await this.#holdSnapshots(new ReplicaChooser(replicas, this.#failures));

    // Also taken if a group has no hold: only the cut tells a rolled-back log from a lagging replica.
    const cut = await abortable(source.cut(), signal);
    await this.#checkCut(cut);
    const startedMs = clock.monotonic();
    try {
      await this.#copyLogs(cut);
      await this.#copySnapshots();
    } finally {
      this.#copyingMs += clock.monotonic() - startedMs;
    }
    // Another cluster may have taken over the endpoints in the meantime.
    await this.#readLayout();
    return cut;
  }

  async #readLayout(): Promise<ClusterLayout> {
    const { source, clusterId, signal } = this.#options;
    const layout = await abortable(source.layout(), signal);
    if (layout.clusterId === clusterId) return layout;
    throw new BackupError(
      'REPOSITORY_FOREIGN',
      `Node ${layout.nodeId} belongs to cluster ${layout.clusterId}, but the repository holds cluster ${clusterId}. ` +
        'No backup was added. Check --endpoints; a restored cluster needs a new destination.',
    );
  }

  #plan(layout: ClusterLayout): void {
    const isFull = this.#options.isFull === true;
    this.#layout = layout;
    this.#groups = Array.from({ length: layout.groupCount }, (_, index) => groupIdAt(index));
    this.#reasons = planSnapshots(this.#previous, this.#groups, { isFull, bytesMax: this.#snapshotBytesMax });
    this.#missing = new Set(this.#reasons.keys());
    if (isFull || this.#previous?.kind === 'recovery') this.#previous = undefined;
  }

  async #holdLogs(chooser: ReplicaChooser): Promise<void> {
    const groups = this.#groups.filter((group) => !this.#missing.has(group));
    for (const group of groups) this.#holds.delete(group);
    const compacted = new Set<GroupId>();
    let hasDiverged = false;
    await this.#hold(chooser, groups, (group, result) => {
      if (result.kind === 'log') hasDiverged ||= this.#isOtherEntry(group, result.checksum);
      else if (result.kind === 'refused' && result.reason === 'diverged') hasDiverged = true;
      else if (result.kind === 'refused' && result.reason === 'compacted') compacted.add(group);
    });
    if (hasDiverged) return this.#startOver();
    for (const group of compacted) {
      if (this.#holds.has(group)) continue;
      this.#missing.add(group);
      if (!this.#reasons.has(group)) this.#reasons.set(group, 'compacted');
    }
  }

  /** A cluster that was rolled back can reach the same term and index again, with other data. */
  #isOtherEntry(group: GroupId, checksum: number | undefined): boolean {
    const archived = this.#previous?.groups.get(group);
    if (archived?.checksum === undefined || checksum === undefined) return false;
    return archived.position.index === this.#draft.position(group)?.index && archived.checksum !== checksum;
  }

  #holdSnapshots(chooser: ReplicaChooser): Promise<void> {
    return this.#hold(chooser, [...this.#missing], (group, result) => {
      if (result.kind === 'snapshot') this.#draft.restart(group, result.position);
    });
  }

  /** Tries one replica after another for each group that has no hold, with one call per node and attempt. */
  async #hold(
    chooser: ReplicaChooser,
    groups: readonly GroupId[],
    onResult: (group: GroupId, result: HoldResult) => void,
  ): Promise<void> {
    const failed = new Set<string>();
    const holdOn = async (nodeId: string, assigned: readonly GroupId[]): Promise<void> => {
      if (failed.has(nodeId)) return;
      const requests = assigned.map((group) => ({
        group,
        after: this.#missing.has(group) ? undefined : this.#draft.position(group),
      }));
      const results = await this.#session.hold(nodeId, requests).catch((error: unknown) => {
        if (!isTransient(error)) throw error;
        failed.add(nodeId);
        this.#holdError = error;
        this.#blame(nodeId);
        return [];
      });
      for (const [at, result] of results.entries()) {
        const group = assigned[at]!;
        if (result.kind === 'log') this.#holds.set(group, { nodeId });
        if (result.kind === 'snapshot') this.#holds.set(group, { nodeId, snapshot: result });
        onResult(group, result);
      }
    };
    for (;;) {
      const assigned = chooser.assign(groups.filter((group) => !this.#holds.has(group)));
      if (assigned.size === 0) return;
      await Promise.all(Array.from(assigned, ([nodeId, each]) => holdOn(nodeId, each)));
    }
  }

  async #checkCut({ positions }: Cut): Promise<void> {
    for (const group of this.#groups) {
      const isInDraft = this.#holds.has(group) || !this.#missing.has(group);
      const earlier = [
        this.#previous?.groups.get(group)?.position,
        isInDraft ? this.#draft.position(group) : undefined,
      ];
      if (earlier.every((position) => position === undefined || canFollow(position, positions.get(group)!))) continue;
      await this.#startOver();
      throw new NodeError('UNAVAILABLE', `The log of Raft group ${group} was rolled back.`);
    }
    const unheld = this.#groups.find((group) => !this.#holds.has(group));
    if (unheld !== undefined) {
      throw (
        this.#holdError ?? new NodeError('UNAVAILABLE', `No up-to-date replica of Raft group ${unheld} is reachable.`)
      );
    }
  }

  /** The cluster has another history than the draft, so none of the draft can be trusted. */
  async #startOver(): Promise<void> {
    this.#previous = undefined;
    this.#reasons = new Map(this.#groups.map((group) => [group, 'diverged']));
    this.#missing = new Set(this.#groups);
    await Promise.all(Array.from(this.#groupsByNode(), ([nodeId, groups]) => this.#drop(nodeId, groups)));
  }

  #copyLogs({ positions }: Cut): Promise<void> {
    this.#totalBytes = undefined;
    return this.#onEachNode(async (nodeId, groups) => {
      const through = new Map(groups.map((group) => [group, positions.get(group)!]));
      const [refusal] = await copyLogs(this.#session, nodeId, this.#draft, through);
      if (refusal === undefined) return;
      throw new NodeError(
        'UNAVAILABLE',
        `Node ${nodeId} cannot serve the log of Raft group ${refusal[0]} (${refusal[1]}).`,
      );
    });
  }

  #copySnapshots(): Promise<void> {
    this.#totalBytes = this.#copiedBytes;
    for (const { snapshot } of this.#holds.values()) this.#totalBytes += snapshot?.approximateBytes ?? 0;
    return this.#onEachNode(async (nodeId, groups, hasFailed) => {
      for (const group of groups) {
        const { snapshot } = this.#holds.get(group)!;
        // After a failure, the logs of the lost node must be held elsewhere before they are truncated.
        if (snapshot === undefined || hasFailed()) continue;
        await copySnapshot(this.#session, nodeId, this.#draft, group, snapshot.position);
        this.#holds.set(group, { nodeId });
        this.#missing.delete(group);
      }
    });
  }

  /** Runs `copy` for the groups of each node. Throws only when nothing writes to the draft any more. */
  async #onEachNode(
    copy: (nodeId: string, groups: readonly GroupId[], hasFailed: () => boolean) => Promise<void>,
  ): Promise<void> {
    const queue = this.#groupsByNode().entries();
    const errors: unknown[] = [];
    const work = async (): Promise<void> => {
      for (const [nodeId, groups] of queue) {
        try {
          await copy(nodeId, groups, () => errors.length > 0);
        } catch (error) {
          errors.push(error);
          if (isTransient(error)) {
            this.#blame(nodeId);
            await this.#drop(nodeId, groups);
          } else this.#session.abort(error);
        }
      }
    };
    await Promise.all(Array.from({ length: NODES_AT_ONCE }, work));
    if (errors.length > 0) throw errors.find((error) => !isTransient(error)) ?? errors[0];
  }

  #groupsByNode(): Map<string, GroupId[]> {
    const byNode = new Map<string, GroupId[]>();
    for (const [group, { nodeId }] of this.#holds) {
      if (!byNode.has(nodeId)) byNode.set(nodeId, []);
      byNode.get(nodeId)!.push(group);
    }
    return byNode;
  }

  /** Gives up these holds, so that the next round chooses replicas again. */
  async #drop(nodeId: string, groups: readonly GroupId[]): Promise<void> {
    const open = groups.filter((group) => this.#holds.get(group)?.snapshot !== undefined);
    for (const group of groups) this.#holds.delete(group);
    if (open.length > 0) await this.#session.closeSnapshots(nodeId, open);
  }

  #blame(nodeId: string): void {
    this.#failures.set(nodeId, (this.#failures.get(nodeId) ?? 0) + 1);
  }

  #count(bytes: number): void {
    this.#copiedBytes += bytes;
    this.#options.onProgress?.({ copiedBytes: this.#copiedBytes, totalBytes: this.#totalBytes });
  }
}

/** Whether one log can contain both positions, in this order. */
const canFollow = (earlier: LogPosition, later: LogPosition): boolean =>
  earlier.index === later.index
    ? earlier.term === later.term
    : earlier.index < later.index && earlier.term <= later.term;

const gaveUp = (cause: NodeError): BackupError =>
  new BackupError(
    'BACKUP_FAILED',
    `The backup made no progress for ${PATIENCE_MS / 1000} s: ${cause.message.replace(/\.?$/, '.')} ` +
      'No backup was added, and earlier ones are unchanged. Check `norikv status`, and try again.',
    { cause },
  );
