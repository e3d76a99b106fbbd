// The groups of a cluster without Raft, and backups of them in memory.
import { randomBytes } from 'node:crypto';
import { type FileSystem, systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng } from 'nori-testkit';
import { loadKeyHasher } from 'norikv-protocol';
import type { LsmStorage } from '../../../src/adapters/storage/lsm-storage.js';
import type { KeyRow } from '../../../src/backup/key-row.js';
import type { ArchivedGroup, Backup, BackupReader } from '../../../src/backup/repository/backup.js';
import type { PlannedNode } from '../../../src/backup/restore/initial-cluster.js';
import { makePlan, type PlanRequest, type RestorePlan } from '../../../src/backup/restore/plan.js';
import { type RestoreOptions, type RestoreReport, restoreBackup } from '../../../src/backup/restore/restore.js';
import { openScratchStorage } from '../../../src/backup/restore/scratch-storage.js';
import { parseMembers } from '../../../src/cli/restore/members.js';
import { Router } from '../../../src/core/requests/router.js';
import { type ApplyResult, GroupStateMachine } from '../../../src/core/state-machine/group-state-machine.js';
import { takeSnapshot } from '../../../src/core/store/snapshot-format.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { evenRanges, type GroupId, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { dedupLimitsFor } from '../../../src/domain/dedup/dedup-limits.js';
import { InheritedTable } from '../../../src/domain/dedup/inherited-table.js';
import { type Command, encodeCommands } from '../../../src/domain/kv/command.js';
import type { WriteOperation } from '../../../src/domain/kv/operation.js';
import { UserTable } from '../../../src/domain/users/user-table.js';
import type { LogEntry, LogPosition } from '../../../src/ports/backup.js';
import { INHERITED_TABLE_ID } from '../../../src/ports/storage.js';
import { compareShares } from './shares.js';

export const START_MS = 1_700_000_000_000;
export const DATA_DIR = '/var/data';
const CONFIG = votersOnly([4, 5, 6]);

export const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
export const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** Sixteen neighbours have the same value, which compresses only while they are in one group. */
export const relatedValue = (i: number): string => Buffer.from(new Rng(i >> 4).bytes(150)).toString('base64');

export const operation = (key: string, value: string | undefined, more?: Partial<WriteOperation>): WriteOperation => ({
  kind: value === undefined ? 'delete' : 'put',
  key: bytesOf(key),
  value: bytesOf(value ?? ''),
  ttlMs: 0,
  ifAbsent: false,
  ifVersion: undefined,
  tag: 0,
  ...more,
});

const formatOf = ({ step, txn }: Command) => (step !== undefined ? (step.shares ? 6 : 5) : txn === undefined ? 2 : 3);

interface Archive {
  readonly snapshot: Uint8Array;
  readonly snapshotPosition: LogPosition;
  readonly entries: LogEntry[];
}

/** A group starts with its first write. A backup omits the others, as a recovery may. */
export class SourceGroups {
  timeMs = START_MS;
  users = UserTable.EMPTY;
  readonly archives = new Map<GroupId, Archive>();

  private constructor(
    readonly router: Router,
    readonly storage: LsmStorage,
    readonly machines: Map<GroupId, GroupStateMachine>,
  ) {}

  static async open(groupCount: number, compression?: 'lz4'): Promise<SourceGroups> {
    const machines = new Map<GroupId, GroupStateMachine>();
    const environment = { fs: new MemoryFileSystem(), clock: systemClock, compression };
    const storage = await openScratchStorage(environment, { tables: '/tables', incoming: '/incoming' }, machines);
    return new SourceGroups(await routerFor(groupCount), storage, machines);
  }

  /** Applies and archives one entry. */
  async write(command: Command, timeMs = this.timeMs, format = formatOf(command)): Promise<ApplyResult> {
    const [first] = command.txn?.writes ?? command.operations;
    const group = first ? this.router.groupOf(first.key) : (command.step?.attempt.home ?? 1);
    if (!this.machines.has(group)) {
      this.machines.set(group, new GroupStateMachine(group, dedupLimitsFor(this.router.groupCount)));
      this.machines.get(group)!.moveTo(2, 2, CONFIG);
      await this.snapshot(group);
    }
    const machine = this.machines.get(group)!;
    const position = { term: machine.term, index: machine.index + 1 };
    const data = new ByteWriter();
    data.varint(timeMs);
    encodeCommands([command], data, format);
    this.archives.get(group)!.entries.push({ ...position, data: data.view() });
    return machine.apply({ group, ...position }, timeMs, format, [command], this.storage)[0]!;
  }

  put(key: string, value: string, more?: Partial<WriteOperation>): Promise<ApplyResult> {
    return this.write({ operations: [operation(key, value, more)], identity: undefined });
  }

  /** Archives the empty entry of a new leader. */
  elect(group: GroupId, term = this.machines.get(group)!.term + 1): void {
    const machine = this.machines.get(group)!;
    machine.moveTo(term, machine.index + 1, CONFIG);
    this.archives.get(group)!.entries.push({ term, index: machine.index, data: new Uint8Array(0) });
  }

  /** Restarts the group's archive at its current state. */
  async snapshot(group: GroupId, inParts = true): Promise<void> {
    const snapshot = takeSnapshot(this.machines.get(group)!, CONFIG, this.storage, { inParts });
    const chunks: Uint8Array[] = [];
    for await (const chunk of snapshot.read(0)) chunks.push(chunk);
    snapshot.release();
    const snapshotPosition = { term: snapshot.term, index: snapshot.index };
    this.archives.set(group, { snapshot: new Uint8Array(Buffer.concat(chunks)), snapshotPosition, entries: [] });
  }

  /** @param change alters what the backup claims */
  reader(change: Partial<Backup> = {}): BackupReader {
    const { archives, router } = this;
    const groups = new Map<GroupId, ArchivedGroup>();
    for (const [group, { snapshot, snapshotPosition, entries }] of archives) {
      const { term, index } = this.machines.get(group)!;
      const logBytes = entries.reduce((sum, { data }) => sum + data.length, 0);
      const sizes = { snapshotBytes: snapshot.length, logBytes, logPieces: 1 };
      groups.set(group, { position: { term, index }, checksum: undefined, snapshotPosition, ...sizes });
    }
    return {
      backup: {
        id: 'b1',
        kind: 'incremental',
        addedBytes: 0,
        clusterId: 'a'.repeat(32),
        timeMs: this.timeMs,
        featureLevel: 6,
        groupOfShard: evenRanges(SHARD_COUNT, router.groupCount),
        groupCount: router.groupCount,
        users: this.users.encode(),
        groups,
        ...change,
      },
      async *snapshot(group) {
        const { snapshot } = archives.get(group)!;
        for (let at = 0, bytes = 3; at < snapshot.length; at += bytes, bytes *= 8) {
          yield snapshot.subarray(at, at + bytes);
        }
      },
      async *entries(wanted) {
        for (let at = 0; wanted.some((group) => at < archives.get(group)!.entries.length); at += 5) {
          for (const group of wanted) yield { group, entries: archives.get(group)!.entries.slice(at, at + 5) };
        }
      },
    };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.storage.close();
  }
}

const routerFor = async (groupCount: number): Promise<Router> =>
  new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, groupCount));

/** A plan for one node `n1`, unless `more` has other members. */
export const planOf = (reader: BackupReader, more?: Partial<PlanRequest>): Promise<RestorePlan> =>
  makePlan({
    reader,
    members: nodesOf('n1'),
    groupCount: reader.backup.groupCount,
    replaces: false,
    users: reader.backup,
    nowMs: Date.now(),
    randomBytes,
    ...more,
  });

/** @param list as `--members` takes it */
export const nodesOf = (list: string): PlannedNode[] => parseMembers(list, 1);

export const restore = async (
  fs: FileSystem,
  reader: BackupReader,
  more: Partial<RestoreOptions & Pick<PlanRequest, 'groupCount'>> = {},
): Promise<RestoreReport> => {
  const { clock = systemClock, groupCount = reader.backup.groupCount } = more;
  const plan = more.plan ?? (await planOf(reader, { groupCount, nowMs: clock.now() }));
  return restoreBackup({ reader, plan, dataDir: DATA_DIR, nodeId: 'n1', fs, clock, random: Math.random, ...more });
};

export const describeRow = ({ value, version, expiresAtMs }: Omit<KeyRow, 'key'>): string =>
  `${textOf(value)} ${version.term}.${version.index} ${expiresAtMs}`;

/** Restores every node of a plan to a disk of its own, and compares them. @param more by the node's position */
export const restoreAll = async (
  reader: BackupReader,
  plan: RestorePlan,
  more: (at: number) => Partial<RestoreOptions> = () => ({}),
): Promise<{ disks: Map<string, FileSystem>; rows: Record<string, string> }> => {
  const disks = new Map(plan.members.map(({ id }, at) => [id, more(at).fs ?? new MemoryFileSystem()]));
  for (const [at, [nodeId, fs]] of [...disks].entries()) await restore(fs, reader, { plan, nodeId, ...more(at) });
  const rows = await compareShares(plan, disks, DATA_DIR, systemClock);
  return { disks, rows: Object.fromEntries(rows.map((row) => [textOf(row.key), describeRow(row)])) };
};

/** The tables of a restored directory. */
export const openRestored = async (fs: FileSystem) => {
  const machines = new Map<GroupId, GroupStateMachine>();
  const dirs = { tables: `${DATA_DIR}/store-0/tables`, incoming: `${DATA_DIR}/store-0/snapshots` };
  const storage = await openScratchStorage({ fs, clock: systemClock }, dirs, machines);
  const stored = storage.appliedStates().get(INHERITED_TABLE_ID);
  const inherited = stored && new InheritedTable(stored);
  for (const [group, state] of storage.appliedStates()) {
    if (group !== INHERITED_TABLE_ID) machines.set(group, GroupStateMachine.fromAppliedState(group, state, inherited));
  }
  const router = await routerFor(machines.size);
  return {
    storage,
    machines,
    router,
    /** The keys that have not expired by `timeMs` or by their group's time, and are stored in the right group. */
    rows(timeMs = 0): Record<string, string> {
      const rows: Record<string, string> = {};
      const cursor = storage.cursor();
      for (const [group, machine] of machines) {
        for (cursor.seek(group, undefined); ; cursor.next()) {
          while (cursor.isSuspended) cursor.resume();
          if (!cursor.valid) break;
          if (router.groupOf(cursor.key()) !== group) throw new Error(`${textOf(cursor.key())} is in group ${group}`);
          const { value, term, index, expiresAtMs } = cursor.entry();
          if (expiresAtMs !== 0 && expiresAtMs <= Math.max(timeMs, machine.timeMs)) continue;
          rows[textOf(cursor.key())] = describeRow({ value, version: { term, index }, expiresAtMs });
        }
      }
      cursor.close();
      return rows;
    },
    [Symbol.asyncDispose]: () => storage.close(),
  };
};
