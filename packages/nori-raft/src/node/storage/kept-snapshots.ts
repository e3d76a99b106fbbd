import { basename } from 'node:path';
import type { WalStorage } from '../../wal-storage/wal-storage.js';
import type { NodeSettings } from '../options.js';
import { discard, duplicate, readTrailer } from './checked-file.js';
import type { SnapshotFile, SnapshotMeta } from './snapshot-store.js';

const NAME = /^raft-kept-\d+-v\d+(-initial|-rewound)?$/;
export const INITIAL = '-initial';
const REWOUND = '-rewound';
const FILES_MAX = 10;
/** Beyond this total size, fewer files are kept. */
const BYTES_MAX = 128 * 1024 * 1024;
const LARGE_FILES_MAX = 3;

/** A rewind has gone back to before this snapshot, so it probably holds the damage. */
export const isRewound = ({ path }: SnapshotFile): boolean => path.endsWith(REWOUND);

/** The snapshot with which the node has become a member. */
export const isInitial = ({ path }: SnapshotFile): boolean => path.endsWith(INITIAL);

/** What an operator needs to tell whether correct code has taken it. */
export function describeKept({ path, meta }: SnapshotFile): string {
  // biome-ignore lint/style/noRestrictedGlobals: it only formats
  const time = meta.takenAtMs === undefined ? 'by 0.6.0' : new Date(meta.takenAtMs).toISOString();
  return `${basename(path)} (taken ${time}, applyVersion ${meta.applyVersion ?? 0}, snapshotVersion ${meta.machineVersion})`;
}

/**
 * A node's first snapshot, those from which it has restarted, and those from before a divergence. Any start may run new code, because
 * a change in a function that `apply` calls cannot be seen. If that code damages the state, its next snapshot would
 * replace the last good one. So these stay, and for a while also the log after them.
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
  add(file: SnapshotFile, suffix: string): SnapshotFile | undefined {
    const path = `${this.#settings.dir}/raft-kept-${file.meta.state.commands}-v${file.meta.applyVersion ?? 0}${suffix}`;
    if (this.files.some((kept) => kept.path === path)) return undefined;
    const kept = { ...file, path };
    this.#insert(kept);
    return kept;
  }

  #insert(file: SnapshotFile): void {
    this.files = [...this.files, file].sort((a, b) => a.meta.mark.index - b.meta.mark.index);
  }

  /** Creates the file, and deletes others if there are too many. */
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
    while (this.#limited.length > this.#filesMax) {
      const dropped = this.#leastUseful(this.#limited, kept);
      this.files = this.files.filter((file) => file !== dropped);
      await discard(fs, dropped.path);
    }
  }

  /** The initial snapshot does not count while it has a log, because that ends too soon to replace a later one. */
  get #limited(): SnapshotFile[] {
    return this.files.filter((file) => !(isInitial(file) && this.hasLog(file)));
  }

  get #filesMax(): number {
    return this.files.reduce((sum, file) => sum + file.contentBytes, 0) > BYTES_MAX ? LARGE_FILES_MAX : FILES_MAX;
  }

  /**
   * Nobody knows which snapshots are correct, so a series of restarts must not push out the older ones. The oldest one
   * with a log can rebuild all later states, and stays. Next in value is the last one of each version. Among equals,
   * the one that follows its predecessor most closely goes, because that one can replace it for the longest time.
   */
  #leastUseful(files: readonly SnapshotFile[], added: SnapshotFile): SnapshotFile {
    const rewound = files.find(isRewound);
    if (rewound !== undefined) return rewound;
    const oldestWithLog = files.find((file) => this.hasLog(file));
    const candidates = files.map((file, at) => {
      const { applyVersion, machineVersion, state } = file.meta;
      const next = files[at + 1]?.meta;
      const isLastOfVersion = next?.applyVersion !== applyVersion || next?.machineVersion !== machineVersion;
      const gapBytes = this.hasLog(file) ? state.logBytes - (files[at - 1]?.meta.state.logBytes ?? 0) : -1;
      return { file, isLastOfVersion, gapBytes };
    });
    return candidates
      .filter(({ file }) => file !== added && file !== oldestWithLog)
      .sort((a, b) => Number(a.isLastOfVersion) - Number(b.isLastOfVersion) || a.gapBytes - b.gapBytes)[0]!.file;
  }

  /** Renames the snapshots after `target`, so that no advice names them and correct code can reuse their names. */
  async markRewound(target: SnapshotFile): Promise<void> {
    for (const file of this.files) {
      if (file.meta.mark.index <= target.meta.mark.index || isRewound(file)) continue;
      await this.#settings.fs.rename(file.path, file.path + REWOUND);
    }
  }

  find(nameOrPath: string): SnapshotFile | undefined {
    return this.files.find(({ path }) => basename(path) === basename(nameOrPath));
  }

  /** How much log may follow a snapshot. For the initial one, that is what any cluster's log takes anyway. */
  logBytesMax(file: SnapshotFile): number {
    const { keptLogBytes, snapshotEveryBytes } = this.#settings;
    return isInitial(file) ? Math.min(keptLogBytes, 2 * snapshotEveryBytes) : keptLogBytes;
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
