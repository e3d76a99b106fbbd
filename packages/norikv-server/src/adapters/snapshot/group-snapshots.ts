// Copies of groups: a group's keys exported as tables, sent as their bytes, and taken in on another node in the place of what was
// there (docs/formats/group-snapshot.md).
import { type Clock, type FileSystem, IoError } from 'nori-io';
import { type IngestOptions, type Lsm, LsmError } from 'nori-lsm';
import type { GroupId } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { GroupExport, ReceivedGroup } from '../../ports/storage.js';
import { type Directories, IN_PARTS, SnapshotExport } from './snapshot-export.js';

const TABLES_MAX = 1 << 20;
/** On a full disk. */
const RETRY_AFTER_MS = 200;
/** Left free beside a large copy that comes, for the log and for memory that is written to tables meanwhile. */
const SPARE_BYTES_MAX = 128 * 2 ** 20;

export class GroupSnapshots implements Directories {
  readonly #lsm: Lsm;
  readonly #fs: FileSystem;
  readonly #clock: Clock;
  readonly #dir: string;
  /** Directories in use, by number: those that were emptied are used again. */
  readonly #used = new Set<number>();

  private constructor(lsm: Lsm, fs: FileSystem, clock: Clock, dir: string) {
    this.#lsm = lsm;
    this.#fs = fs;
    this.#clock = clock;
    this.#dir = dir;
  }

  /** What a process that has died left behind is removed. */
  static async open(lsm: Lsm, fs: FileSystem, clock: Clock, dir: string): Promise<GroupSnapshots> {
    await fs.mkdir(dir);
    const snapshots = new GroupSnapshots(lsm, fs, clock, dir);
    for (const name of await fs.readdir(dir)) await snapshots.#empty(`${dir}/${name}`);
    return snapshots;
  }

  /** @param inParts whether the receiver knows copies whose tables come in parts */
  export(group: GroupId, inParts: boolean): GroupExport {
    return new SnapshotExport({ lsm: this.#lsm, fs: this.#fs, dirs: this, prefix: prefixOf(group) }, inParts);
  }

  /** About how large a copy would be. */
  bytesOf(group: GroupId): number {
    return this.#lsm.approximateSize({ prefix: prefixOf(group) });
  }

  async receive(group: GroupId, chunks: AsyncIterable<Uint8Array>): Promise<ReceivedGroup> {
    const dir = this.allocate();
    await this.#fs.mkdir(dir);
    try {
      const paths = await this.#write(dir, chunks);
      return {
        install: async (appliedState) => {
          await this.#ingest(paths, { replace: { prefix: prefixOf(group) }, marks: [[group, appliedState]] });
          await this.remove(dir);
        },
        discard: () => this.remove(dir),
      };
    } catch (error) {
      await this.remove(dir);
      if (error instanceof IoError && error.code === 'IO_NO_SPACE') throw noSpace('the disk is full');
      if (error instanceof LsmError) throw new NodeError('CORRUPTION', error.message, { cause: error });
      throw error;
    }
  }

  /** A replica must not end because the disk is full: waits for space. */
  async #ingest(paths: readonly string[], options: IngestOptions): Promise<void> {
    for (;;) {
      try {
        await this.#lsm.ingest(paths, options);
        return;
      } catch (error) {
        if (!(error instanceof LsmError && error.code === 'LSM_NO_SPACE')) throw error;
      }
      await new Promise<void>((resolve) => this.#clock.setTimer(RETRY_AFTER_MS, resolve, { unref: true }));
    }
  }

  /** Puts nothing in the place of a group. A mark without bytes stands for none. */
  async drop(group: GroupId): Promise<void> {
    await this.#ingest([], { replace: { prefix: prefixOf(group) }, marks: [[group, new Uint8Array(0)]] });
  }

  /** Writes the tables of a copy into files of their own, and makes them durable. */
  async #write(dir: string, chunks: AsyncIterable<Uint8Array>): Promise<string[]> {
    const source = new ChunkReader(chunks);
    const count = (await source.exactly(4)).getUint32(0);
    const paths: string[] = [];
    const allocate = async (bytes: number) => {
      if (paths.length >= TABLES_MAX) throw tooManyTables(TABLES_MAX + 1);
      paths.push(`${dir}/${paths.length}.sst`);
      await this.#writeTable(paths.at(-1)!, bytes, source);
    };
    if (count === IN_PARTS) {
      await this.#assertRoom(dir, await source.length());
      for (let bytes = await source.length(); bytes > 0; bytes = await source.length()) await allocate(bytes);
    } else {
      if (count > TABLES_MAX) throw tooManyTables(count);
      const lengths: number[] = [];
      for (let i = 0; i < count; i++) lengths.push(await source.length());
      await this.#assertRoom(
        dir,
        lengths.reduce((sum, bytes) => sum + bytes, 0),
      );
      for (const bytes of lengths) await allocate(bytes);
    }
    await this.#fs.syncDir(dir);
    return paths;
  }

  async #writeTable(path: string, bytes: number, source: ChunkReader): Promise<void> {
    const file = await this.#fs.open(path, 'create');
    try {
      for (let at = 0; at < bytes; ) {
        const chunk = await source.atMost(bytes - at);
        await file.write([chunk], at);
        at += chunk.length;
      }
      await file.datasync();
    } finally {
      await file.close();
    }
  }

  /** Said before gigabytes are written in vain: whoever sends them asks again later. */
  async #assertRoom(dir: string, bytes: number): Promise<void> {
    const freeBytes = await this.#fs.freeBytes(dir);
    const neededBytes = bytes + Math.min(bytes, SPARE_BYTES_MAX);
    if (freeBytes < neededBytes) throw noSpace(`it needs ${mib(neededBytes)} free, and the disk has ${mib(freeBytes)}`);
  }

  /** A directory that is empty, or not there. */
  allocate(): string {
    let number = 0;
    while (this.#used.has(number)) number++;
    this.#used.add(number);
    return `${this.#dir}/${number}`;
  }

  /** Empties a directory and gives it back. What cannot be removed now is at the next start. */
  async remove(dir: string): Promise<void> {
    try {
      await this.#empty(dir);
      this.#used.delete(Number(dir.slice(this.#dir.length + 1)));
    } catch {}
  }

  async #empty(dir: string): Promise<void> {
    if ((await this.#fs.stat(dir)) === undefined) return;
    for (const name of await this.#fs.readdir(dir)) await this.#fs.unlink(`${dir}/${name}`);
  }
}

/** Takes pieces of wanted lengths out of chunks of any. */
class ChunkReader {
  readonly #iterator: AsyncIterator<Uint8Array>;
  #left: Uint8Array = new Uint8Array(0);

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#iterator = chunks[Symbol.asyncIterator]();
  }

  async length(): Promise<number> {
    return Number((await this.exactly(8)).getBigUint64(0));
  }

  /** At least one byte, at most `bytes`. */
  async atMost(bytes: number): Promise<Uint8Array> {
    while (this.#left.length === 0) {
      const next = await this.#iterator.next();
      if (next.done === true) throw new NodeError('CORRUPTION', 'A copy of a group ends too early.');
      this.#left = next.value;
    }
    const piece = this.#left.subarray(0, bytes);
    this.#left = this.#left.subarray(piece.length);
    return piece;
  }

  async exactly(bytes: number): Promise<DataView> {
    const joined = new Uint8Array(bytes);
    for (let at = 0; at < bytes; ) {
      const piece = await this.atMost(bytes - at);
      joined.set(piece, at);
      at += piece.length;
    }
    return new DataView(joined.buffer);
  }
}

const tooManyTables = (count: number): NodeError =>
  new NodeError('CORRUPTION', `A copy of a group claims ${count} tables.`);

const noSpace = (why: string): NodeError =>
  new NodeError(
    'RESOURCE_EXHAUSTED',
    `A replica that another node sends cannot be stored: ${why}. Free some space: it is sent again by itself.`,
  );

const mib = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`;

const prefixOf = (group: GroupId): Uint8Array => Uint8Array.of(group >>> 8, group & 0xff);
