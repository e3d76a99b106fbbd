import { receiveTables } from '../../adapters/raft-snapshot/receive-tables.js';
import { OWNER_ONLY } from '../../adapters/storage/data-dir.js';
import type { LsmStorage } from '../../adapters/storage/lsm-storage.js';
import { removeTree } from '../../adapters/storage/remove-tree.js';
import type { PendingFilter } from '../../core/state-machine/entry-expiries.js';
import { type ApplyResult, GroupStateMachine } from '../../core/state-machine/group-state-machine.js';
import { splitSnapshot } from '../../core/store/snapshot-format.js';
import { linkedController } from '../../core/time/waiting.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { dedupLimitsFor } from '../../domain/dedup/dedup-limits.js';
import type { InheritedTable } from '../../domain/dedup/inherited-table.js';
import { type Command, decodeCommands, decodeEntryFormat } from '../../domain/kv/command.js';
import { NodeError } from '../../domain/node-error.js';
import type { LogEntry, LogPosition } from '../../ports/backup.js';
import { BackupError } from '../backup-error.js';
import type { BackupReader } from '../repository/backup.js';
import { inBatches } from './archived-groups.js';
import { LiveKeys } from './live-keys.js';
import type { PreparedTxns } from './prepared-txns.js';
import { moveTablesInto, openScratchStorage, type RestoreEnvironment, type StorageDirs } from './scratch-storage.js';

/** One is written while the other is synced or ingested. The reader downloads ahead for both. */
const CONCURRENT_SNAPSHOTS = 2;
/** Small groups share an ingestion, because each one syncs the directory and the manifest. */
const INGESTION_BYTES = 16 * 1024 * 1024;
/** No watch survives a restore, so puts need not look for the expired values that they replace. */
const NO_EVENTS: PendingFilter = { mayBePending: () => false };

/** Follows a replay entry by entry. It must change neither the state machine nor the storage. */
export interface ReplayObserver {
  /** A group is at its snapshot, or has applied an entry. The replay waits for a promise. */
  onPosition(machine: GroupStateMachine, storage: LsmStorage): Promise<void> | undefined;
  /** A group is about to apply an entry. The returned function receives the results. */
  onEntry(machine: GroupStateMachine, commands: readonly Command[]): (results: readonly ApplyResult[]) => void;
}

export interface ReplayOptions extends RestoreEnvironment {
  readonly reader: BackupReader;
  /** Shared by all replays of one backup. */
  readonly txns: PreparedTxns;
  /** Receives the size of each piece of the backup that has been read. */
  readonly onRead?: (bytes: number) => void;
  readonly observer?: ReplayObserver;
}

/**
 * Some groups of a backup, rebuilt in a storage as they were at the cut.
 *
 *  1. Write the tables of several snapshots at a time to files, and ingest those without rewriting them.
 *  2. Apply the archived entries with the nodes' own state machine. It starts from each snapshot's applied state, and
 *     so has the source's time, deduplication table and limits.
 *  3. Check that each group has arrived at its position in the cut.
 *  4. End the transactions that are prepared there ({@link PreparedTxns}). If the home of one has not been replayed
 *     before, replay it in a temporary storage.
 *
 * Invariants:
 *
 *  - Every entry is decided as on the source's replicas. Whatever could make it differ, such as a read error or a gap
 *    in the log, fails the replay.
 *  - When `run` rejects, the storage is closed and nothing writes to the directories any more.
 */
export class GroupReplay {
  readonly storage: LsmStorage;
  /** Has every requested group. One that the backup omits is empty. */
  readonly machines: Map<GroupId, GroupStateMachine>;
  readonly #options: ReplayOptions;
  /** The snapshots from just after a split all have the same. */
  #inherited: InheritedTable | undefined;

  private constructor(options: ReplayOptions, storage: LsmStorage, machines: Map<GroupId, GroupStateMachine>) {
    this.#options = options;
    this.storage = storage;
    this.machines = machines;
  }

  /** The caller closes {@link GroupReplay.storage}, and removes the directories. */
  static async run(options: ReplayOptions, dirs: StorageDirs, groups: readonly GroupId[]): Promise<GroupReplay> {
    const replay = await GroupReplay.#toCut(options, dirs, groups);
    try {
      for (const machine of replay.machines.values()) {
        for (const home of options.txns.missingHomes(machine)) {
          await GroupReplay.pass(options, `${dirs.incoming}-home`, [home]);
        }
        while (replay.storage.stalled) await replay.storage.whenWritable();
        options.txns.settle(machine, replay.storage);
      }
      return replay;
    } catch (error) {
      await replay.storage.close().catch(() => {});
      throw error;
    }
  }

  /** Runs steps 1 to 3 in a new directory, and removes that. Returns only the groups' applied states. */
  static async pass(options: ReplayOptions, dir: string, groups: readonly GroupId[]): Promise<GroupStateMachine[]> {
    await options.fs.mkdir(dir, OWNER_ONLY);
    const replay = await GroupReplay.#toCut(options, { tables: `${dir}/tables`, incoming: `${dir}/incoming` }, groups);
    await replay.storage.close();
    await removeTree(options.fs, dir);
    return [...replay.machines.values()];
  }

  static async #toCut(options: ReplayOptions, dirs: StorageDirs, groups: readonly GroupId[]): Promise<GroupReplay> {
    const { backup } = options.reader;
    const limits = dedupLimitsFor(backup.groupCount);
    const machines = new Map(groups.map((group) => [group, new GroupStateMachine(group, limits)]));
    let replay = new GroupReplay(options, await openScratchStorage(options, dirs, machines), machines);
    const archived = groups.filter((group) => backup.groups.has(group));
    try {
      await replay.#installSnapshots(archived, dirs.incoming);
      if (replay.storage.compression === 'none' && replay.storage.stats().savedBytes) {
        // The free space was checked against the backup's size, so rewritten tables must not grow.
        await replay.storage.close();
        const storage = await openScratchStorage({ ...options, compression: 'lz4' }, dirs, machines);
        replay = new GroupReplay(options, storage, machines);
        // Otherwise the storage would take a corrupt table for garbage, and delete it.
        for (const group of archived) storage.integrity.setMayHaveKeys(group, true);
      }
      await replay.#applyEntries(archived);
      for (const machine of machines.values()) options.txns.addHome(machine);
      return replay;
    } catch (error) {
      await replay.storage.close().catch(() => {});
      throw error;
    }
  }

  /** The keys of a group that begin with `prefix` and had not expired at the cut. The caller closes them. */
  liveKeys(group: GroupId, nowMs: number, prefix?: Uint8Array): LiveKeys {
    const { reader } = this.#options;
    // An idle group's time lags behind the cut. A cut in the future was taken with a wrong clock.
    const timeMs = Math.max(this.machines.get(group)!.timeMs, Math.min(reader.backup.timeMs, nowMs));
    return new LiveKeys(this.storage.cursor(), group, timeMs, prefix);
  }

  async #installSnapshots(groups: readonly GroupId[], dir: string): Promise<void> {
    const { reader, fs, signal } = this.#options;
    const batches = inBatches(reader.backup, groups, INGESTION_BYTES).values();
    const stop = linkedController(signal);
    const work = async (): Promise<void> => {
      for (const batch of batches) {
        const paths: string[] = [];
        for (const group of batch) paths.push(...(await this.#receive(group, dir, stop.signal)));
        await moveTablesInto(this.storage, fs, paths);
      }
    };
    await Promise.all(Array.from({ length: CONCURRENT_SNAPSHOTS }, () => work().catch((error) => stop.abort(error))));
    stop.signal.throwIfAborted();
    stop.abort();
  }

  /** Loads a snapshot's applied state, and returns the paths of its tables. */
  async #receive(group: GroupId, dir: string, signal: AbortSignal): Promise<string[]> {
    const { reader, fs } = this.#options;
    const chunks = this.#snapshotChunks(group, signal);
    try {
      const { appliedState, keys } = await splitSnapshot(group, chunks);
      this.machines.set(group, GroupStateMachine.fromAppliedState(group, appliedState, this.#inherited));
      this.#inherited ??= this.machines.get(group)!.inherited;
      this.#expectAt(group, reader.backup.groups.get(group)!.snapshotPosition);
      return await receiveTables(fs, keys, `${dir}/${group}-`);
    } catch (cause) {
      if (!(cause instanceof RangeError || cause instanceof NodeError)) throw cause;
      throw this.#corrupt(group, `its snapshot cannot be decoded (${cause.message})`, cause);
    } finally {
      await chunks.return(undefined);
    }
  }

  async *#snapshotChunks(group: GroupId, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of this.#options.reader.snapshot(group)) {
      signal.throwIfAborted();
      this.#options.onRead?.(chunk.length);
      yield chunk;
    }
  }

  async #applyEntries(groups: readonly GroupId[]): Promise<void> {
    const { reader, signal, onRead, observer } = this.#options;
    for (const group of groups) await observer?.onPosition(this.machines.get(group)!, this.storage);
    for await (const { group, entries } of reader.entries(groups)) {
      signal?.throwIfAborted();
      const machine = this.machines.get(group)!;
      let bytes = 0;
      for (const entry of entries) {
        while (this.storage.stalled) await this.storage.whenWritable();
        this.#apply(machine, entry);
        const observing = observer?.onPosition(machine, this.storage);
        if (observing !== undefined) await observing;
        bytes += entry.data.length;
      }
      onRead?.(bytes);
    }
    for (const group of groups) this.#expectAt(group, reader.backup.groups.get(group)!.position);
  }

  #apply(machine: GroupStateMachine, { term, index, data }: LogEntry): void {
    const { group } = machine;
    if (index !== machine.index + 1) throw this.#corrupt(group, `entry ${index} follows entry ${machine.index}`);
    if (data.length === 0) {
      machine.term = term;
      machine.index = index;
      return;
    }
    const { timeMs, format, commands } = this.#decode(group, index, data);
    // The state machine of a group without other replicas reports a read error as a result, and continues.
    const position = { group, term, index };
    const onResults = this.#options.observer?.onEntry(machine, commands);
    const results = machine.apply(position, timeMs, format, commands, this.storage, undefined, NO_EVENTS);
    for (const result of results) if (result instanceof NodeError) throw result;
    onResults?.(results);
  }

  #decode(group: GroupId, index: number, data: Uint8Array) {
    const from = new ByteReader(data);
    try {
      return { timeMs: from.varint(), format: decodeEntryFormat(from), commands: decodeCommands(from) };
    } catch (cause) {
      throw this.#corrupt(group, `entry ${index} cannot be decoded (${(cause as Error).message})`, cause);
    }
  }

  #expectAt(group: GroupId, expected: LogPosition): void {
    const { term, index } = this.machines.get(group)!;
    if (term === expected.term && index === expected.index) return;
    throw this.#corrupt(group, `it is at position ${term}.${index} instead of ${expected.term}.${expected.index}`);
  }

  #corrupt(group: GroupId, why: string, cause?: unknown): BackupError {
    const { id } = this.#options.reader.backup;
    const message = `Raft group ${group} of backup ${id} is damaged: ${why}. Choose another backup with --at.`;
    return new BackupError('BACKUP_CORRUPT', message, { cause });
  }
}
