import type { FileSystem } from 'nori-io';
import type { Mark, SnapshotSource } from '../../multi/ports.js';
import type { StoredState } from '../replicated-state.js';
import {
  type Chunks,
  discard,
  readRange,
  readTrailer,
  renameDurably,
  scanRange,
  type Trailer,
  verifyFile,
  withTrailer,
  writeFile,
} from './checked-file.js';

export interface SnapshotMeta {
  readonly mark: Mark;
  readonly state: StoredState;
  /** The content is not one encoded value. */
  readonly isStream: boolean;
  /** The stream consists of encoded values, not of the machine's own bytes. */
  readonly hasValues?: boolean;
  /** The machine's `snapshotVersion`. */
  readonly machineVersion: number;
  /** Absent from 0.6.0. */
  readonly applyVersion?: number;
  /** By the clock of the member that took it. Absent from 0.6.0. */
  readonly takenAtMs?: number;
}

/** The bytes of a snapshot file. */
export const snapshotBytes = (content: Chunks, meta: SnapshotMeta): Chunks =>
  withTrailer(content, meta, meta.hasValues ? 2 : 1);

export interface SnapshotFile extends Trailer<SnapshotMeta> {
  readonly path: string;
}

const COMPLETE = /^raft-snapshot-(\d+)$/;
const INCOMPLETE = /^raft-snapshot-\d+\.tmp$/;

/** The snapshot files of a node. It keeps the newest one, and older ones while they are being sent or copied. */
export class SnapshotStore {
  /** Durable. Undefined until a joining node has received one. */
  latest: SnapshotFile | undefined;
  /** Resolves once no file is being made the latest one. */
  committed: Promise<void> = Promise.resolve();
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #holds = new Set<{ readonly path: string }>();
  #written = 0;

  private constructor(fs: FileSystem, dir: string) {
    this.#fs = fs;
    this.#dir = dir;
  }

  /** @param names the directory's entries, which must be durable */
  static async open(fs: FileSystem, dir: string, names: readonly string[]): Promise<SnapshotStore> {
    const store = new SnapshotStore(fs, dir);
    const indexOf = (name: string): number => Number(COMPLETE.exec(name)![1]);
    const [newest, ...older] = names.filter((name) => COMPLETE.test(name)).sort((a, b) => indexOf(b) - indexOf(a));
    if (newest !== undefined) {
      const path = `${dir}/${newest}`;
      store.latest = { ...(await readTrailer<SnapshotMeta>(fs, path)), path };
    }
    for (const name of [...older, ...names.filter((each) => INCOMPLETE.test(each))]) await fs.unlink(`${dir}/${name}`);
    return store;
  }

  /** Writes a whole file, with its trailer, under a temporary name, and reads it back. */
  async stage(bytes: Chunks): Promise<SnapshotFile> {
    const path = `${this.#dir}/raft-snapshot-${++this.#written}.tmp`;
    await writeFile(this.#fs, path, bytes);
    try {
      return { ...(await verifyFile<SnapshotMeta>(this.#fs, path)), path };
    } catch (error) {
      await discard(this.#fs, path);
      throw error;
    }
  }

  /** Makes a staged file the latest one. */
  commit(staged: SnapshotFile): Promise<void> {
    const committing = this.#commit(staged);
    this.committed = committing.catch(() => {});
    return committing;
  }

  async #commit(staged: SnapshotFile): Promise<void> {
    const path = `${this.#dir}/raft-snapshot-${staged.meta.mark.index}`;
    await renameDurably(this.#fs, staged.path, path).finally(() => discard(this.#fs, staged.path));
    const previous = this.latest;
    this.latest = { ...staged, path };
    if (previous !== undefined) await this.release(previous);
  }

  /** Deletes a file, unless it is the latest one or is held. */
  async release({ path }: { readonly path: string }): Promise<void> {
    if (path === this.latest?.path || [...this.#holds].some((hold) => hold.path === path)) return;
    await discard(this.#fs, path);
  }

  /** @throws RaftError RAFT_CORRUPT_STATE */
  async verify({ path }: SnapshotFile): Promise<void> {
    await verifyFile(this.#fs, path);
  }

  content({ path, contentBytes }: SnapshotFile): AsyncGenerator<Uint8Array> {
    return readRange(this.#fs, path, 0, contentBytes);
  }

  /** Keeps a file from being deleted, until the returned function is called. */
  hold({ path }: SnapshotFile): () => Promise<void> {
    const hold = { path };
    this.#holds.add(hold);
    return () => {
      this.#holds.delete(hold);
      return this.release(hold);
    };
  }

  /** The latest file, to be sent as it is. Its receiver checks it. */
  source(): SnapshotSource {
    const { path, meta } = this.latest!;
    const release = this.hold(this.latest!);
    return {
      ...meta.mark,
      read: (offset) => scanRange(this.#fs, path, offset, Number.POSITIVE_INFINITY),
      release: () => void release(),
    };
  }
}
