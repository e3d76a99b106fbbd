// A repository on a memory file system, with a model of what each of its backups must contain.
import { Keyring } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, VirtualClock } from 'nori-testkit';
import { expect } from 'vitest';
import type { Backup, BackupDraft, BackupHeader, BackupWriter } from '../../../src/backup/repository/backup.js';
import { Repository } from '../../../src/backup/repository/repository.js';
import { openWriter, type WriterOptions } from '../../../src/backup/repository/writer.js';
import { DirectoryStore } from '../../../src/backup/stores/directory-store.js';
import type { ObjectInfo } from '../../../src/backup/stores/object-store.js';
import { evenRanges, type GroupId, groupIdAt, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import type { LogEntry, LogPosition } from '../../../src/ports/backup.js';

export const CLUSTER_ID = '0123456789abcdef0123456789abcdef';
export const DIR = '/mnt/backups';
/** About every fourth backup merges, and two outputs of one level are merged again. */
export const EAGER_MERGES = { objects: 3, fanout: 2, bytesMax: 2 ** 20 };

/** Records what it is asked for. */
export class RecordingStore extends DirectoryStore {
  readonly reads: { readonly name: string; readonly bytes: number }[] = [];

  override async get(...[name, part]: Parameters<DirectoryStore['get']>): Promise<Uint8Array | undefined> {
    const bytes = await super.get(name, part);
    this.reads.push({ name, bytes: bytes?.length ?? 0 });
    return bytes;
  }

  /** The reads below `prefix` since the last call. */
  takeReads(prefix: string): ObjectInfo[] {
    return this.reads.splice(0).filter(({ name }) => name.startsWith(prefix));
  }

  async all(prefix: string): Promise<ObjectInfo[]> {
    return collect(this.list(prefix));
  }

  async flip(name: string, offset: number): Promise<void> {
    const bytes = (await this.get(name))!;
    bytes[offset]! ^= 1;
    await this.put(name, bytes);
  }
}

export const collect = async <T>(items: AsyncIterable<T>): Promise<T[]> => {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
};

/** Expires the backups before a time. */
export const olderThan = (beforeMs) => (backups) => backups.filter(({ timeMs }) => timeMs < beforeMs).length;

export const totalBytes = (items: readonly { readonly bytes: number }[]): number =>
  items.reduce((sum, { bytes }) => sum + bytes, 0);

/** A group snapshot without tables. */
export const snapshotOf = (appliedState: Uint8Array): Uint8Array => {
  const bytes = Buffer.concat([Buffer.alloc(4), appliedState, Buffer.alloc(4)]);
  bytes.writeUInt32BE(appliedState.length);
  return bytes;
};

export async function* chunksOf(bytes: Uint8Array, chunkBytes = bytes.length): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
}

interface ModelGroup {
  readonly snapshot: Uint8Array;
  readonly entries: readonly LogEntry[];
  readonly position: LogPosition;
}

interface ModelBackup {
  readonly groups: ReadonlyMap<GroupId, ModelGroup>;
  readonly users: Uint8Array;
}

/** Changes a draft and its model alike. */
export class ModelDraft implements ModelBackup {
  readonly groups: Map<GroupId, ModelGroup>;
  users: Uint8Array;

  constructor(
    readonly draft: BackupDraft,
    readonly rng: Rng,
    latest: ModelBackup | undefined,
  ) {
    this.groups = new Map(latest?.groups);
    this.users = latest?.users ?? new Uint8Array(0);
  }

  async snapshot(group: GroupId, snapshot = snapshotOf(this.rng.bytes(100)), chunkBytes?: number): Promise<void> {
    const position = this.groups.get(group)?.position ?? { term: 2, index: 3 };
    this.groups.set(group, { snapshot, entries: [], position });
    this.draft.restart(group, position);
    await this.draft.addSnapshot(group, chunksOf(snapshot, chunkBytes));
  }

  /** Appends one entry of each size. */
  async append(group: GroupId, sizes: readonly number[] = [20]): Promise<void> {
    const before = this.groups.get(group)!;
    const term = before.position.term + this.rng.int(2);
    const entries = sizes.map((size, at) => ({
      term,
      index: before.position.index + 1 + at,
      data: this.rng.bytes(size),
    }));
    const position = { term, index: entries.at(-1)!.index };
    this.groups.set(group, { ...before, entries: [...before.entries, ...entries], position });
    await this.draft.addEntries(group, entries);
  }

  omit(group: GroupId): void {
    this.groups.delete(group);
    this.draft.omit(group);
  }
}

export class Archive {
  readonly store: RecordingStore;
  readonly clock = new VirtualClock();
  readonly notices: string[] = [];
  readonly groups: readonly GroupId[];
  /** By ID. A backup is entered before its commit, which may fail. */
  readonly models = new Map<string, ModelBackup>();
  /** The time of the latest commit. Each is one second after the one before. */
  timeMs = 0;
  key;
  keys;
  readonly #groupOfShard: Uint16Array;
  #sequence = 0;

  constructor(
    groupCount = 3,
    readonly rng = new Rng(1),
    readonly fs = new MemoryFileSystem(),
  ) {
    this.store = new RecordingStore(fs, DIR);
    this.groups = Array.from({ length: groupCount }, (_, at) => groupIdAt(at));
    this.#groupOfShard = evenRanges(SHARD_COUNT, groupCount);
  }

  /** Sets the encryption keys of later writers and readers. */
  withKeys(...lines) {
    ({ current: this.key, keys: this.keys } = Keyring.from(lines));
    return this;
  }

  /** The same models on another file system, such as the result of a crash. */
  on(fs: MemoryFileSystem): Archive {
    const archive = new Archive(this.groups.length, this.rng.fork(), fs);
    for (const [id, model] of this.models) archive.models.set(id, model);
    return Object.assign(archive, { timeMs: this.timeMs, key: this.key, keys: this.keys });
  }

  /** By default, it takes every earlier writer for dead. */
  async open(options: Partial<WriterOptions> = {}): Promise<BackupWriter> {
    const writer = await openWriter(this.store, {
      clusterId: CLUSTER_ID,
      clock: this.clock,
      randomBytes: (count) => this.rng.bytes(count),
      holder: { host: 'here', pid: 1, isAlive: () => false },
      onNotice: (message) => this.notices.push(message),
      objectBytes: 1000,
      key: this.key,
      keys: this.keys,
      ...options,
    });
    this.#sequence = Number((await this.ids()).at(-1)?.slice(1) ?? 0);
    return writer;
  }

  begin(writer: BackupWriter): ModelDraft {
    return new ModelDraft(writer.begin(), this.rng, writer.latest && this.models.get(writer.latest.id));
  }

  header(users: Uint8Array = new Uint8Array(0)): BackupHeader {
    const groupCount = this.groups.length;
    return { timeMs: (this.timeMs += 1000), featureLevel: 3, groupCount, groupOfShard: this.#groupOfShard, users };
  }

  async commit(model: ModelDraft): Promise<Backup> {
    this.models.set(`b${++this.#sequence}`, model);
    return model.draft.commit(this.header(model.users), { isRecovery: model.groups.size < this.groups.length });
  }

  /** Takes snapshots of the groups that the writer lacks, applies `change`, and commits. */
  async backUp(writer: BackupWriter, change?: (model: ModelDraft) => Promise<unknown>): Promise<Backup> {
    const model = this.begin(writer);
    for (const group of this.groups) if (!model.groups.has(group)) await model.snapshot(group);
    await change?.(model);
    return this.commit(model);
  }

  async ids(): Promise<string[]> {
    return (await (await Repository.open(this.store)).list()).map(({ id }) => id);
  }

  /** Reads a backup completely, and compares it with its model. */
  async check(id: string): Promise<void> {
    const reader = await (await Repository.open(this.store)).read(id, this.keys);
    const groups = new Map<GroupId, ModelGroup & { readonly entries: LogEntry[] }>();
    for (const [group, { position, snapshotBytes }] of reader.backup.groups) {
      const snapshot = Buffer.concat(await collect(reader.snapshot(group)));
      expect(snapshot.length).toBe(snapshotBytes);
      groups.set(group, { snapshot, entries: [], position });
    }
    for await (const { group, entries } of reader.entries([...groups.keys()])) {
      groups.get(group)!.entries.push(...entries);
    }
    expect(textOf({ groups, users: reader.backup.users }), id).toBe(textOf(this.models.get(id)!));
  }

  /** Checks every listed backup, and returns their IDs. */
  async checkAll(): Promise<string[]> {
    const ids = await this.ids();
    for (const id of ids) await this.check(id);
    return ids;
  }
}

/** Comparing text is much faster than comparing typed arrays. */
const textOf = ({ groups, users }: ModelBackup): string => {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
  const lines = [...groups].flatMap(([group, { snapshot, entries, position }]) => [
    `group ${group} at ${position.term}.${position.index}: ${hex(snapshot)}`,
    ...entries.map(({ term, index, data }, at) => `group ${group} entry ${at} is ${term}.${index}: ${hex(data)}`),
  ]);
  return [hex(users), ...lines.sort()].join('\n');
};
