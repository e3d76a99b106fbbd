import { basename } from 'node:path';
import type { WalStorage } from '../../wal-storage/wal-storage.js';
import type { NodeSettings } from '../options.js';
import { discard, duplicate, readTrailer } from './checked-file.js';
import type { SnapshotFile, SnapshotMeta } from './snapshot-store.js';

const NAME = /^raft-kept-\d+-v\d+$/;
const FILES_MAX = 3;

/**
 * Snapshots from before a change of the code, or before a divergence. New code may damage the state, and its next
 * snapshot would then replace the last good one. So these stay, and for a while also the log after them.
 */
export class KeptSnapshots {
  /** Oldest first. A file is listed from the moment it is chosen, so that its log is never dropped. */
  files: readonly SnapshotFile[] = [];
  readonly #settings: NodeSettings;
  readonly #log: WalStorage;
  readonly #groupId: number;

  constructor(settings: NodeSettings, log: WalStorage, groupId: number) {
    this.#settings = settings;
    this.#log = log;
    this.#groupId = groupId;
  }

  /** A damaged file is left alone: the node runs without it. */
  async load(names: readonly string[]): Promise<void> {
    const { fs, dir } = this.#settings;
    for (const name of names.filter((each) => each.startsWith('raft-kept-'))) {
      const path = `${dir}/${name}`;
      if (NAME.test(name.replace(/\.tmp$/, '')) && !NAME.test(name)) await discard(fs, path);
      const trailer = NAME.test(name) && (await readTrailer<SnapshotMeta>(fs, path).catch(() => undefined));
      if (trailer) this.#insert({ ...trailer, path });
    }
  }

  /** Lists a snapshot. @returns what to pass to `store`; undefined if it is listed already */
  add(file: SnapshotFile): SnapshotFile | undefined {
    const path = `${this.#settings.dir}/raft-kept-${file.meta.mark.index}-v${file.meta.applyVersion ?? 0}`;
    if (this.files.some((kept) => kept.path === path)) return undefined;
    const kept = { ...file, path };
    this.#insert(kept);
    return kept;
  }

  #insert(file: SnapshotFile): void {
    this.files = [...this.files, file].sort((a, b) => a.meta.mark.index - b.meta.mark.index);
  }

  /** Creates the file, and deletes the oldest other one if there are too many. */
  async store(source: SnapshotFile, kept: SnapshotFile | undefined): Promise<void> {
    const { fs, dir } = this.#settings;
    if (kept === undefined) return;
    try {
      await duplicate(fs, source.path, kept.path);
      await fs.syncDir(dir);
    } catch (error) {
      this.files = this.files.filter((file) => file !== kept);
      throw error;
    }
    const dropped = this.files.filter((file) => file !== kept).slice(0, -(FILES_MAX - 1));
    this.files = this.files.filter((file) => !dropped.includes(file));
    for (const { path } of dropped) await discard(fs, path);
  }

  find(nameOrPath: string): SnapshotFile | undefined {
    return this.files.find(({ path }) => basename(path) === basename(nameOrPath));
  }

  /** Whether the log continues from this snapshot. */
  hasLog({ meta: { mark } }: SnapshotFile): boolean {
    try {
      const log = this.#log.log(this.#groupId);
      return mark.index >= log.firstIndex() - 1 && mark.index <= log.lastIndex() && log.term(mark.index) === mark.term;
    } catch {
      // The node has no replica yet, or has closed its log.
      return false;
    }
  }
}
