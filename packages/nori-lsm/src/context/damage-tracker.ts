import { basename } from 'node:path';
import { fileKey } from 'nori-io';
import { compareKeys } from '../base/bytes.js';
import {
  type BoundedRange,
  type IsDispensable,
  intersect,
  isHiddenFromAll,
  union,
  visibleParts,
} from '../base/coverage.js';
import { callbackError, codeOf, LsmError, toLsmError } from '../base/errors.js';
import { keyCodecOf, PLAIN_KEYS } from '../base/key-codec.js';
import { EVERY_KEY } from '../base/key-range.js';
import type { FragmentedRangeTombstones } from '../base/range-tombstones.js';
import { tableName, tableNumber } from '../base/table-meta.js';
import type { TaskInput } from '../base/task.js';
import type { Version } from '../manifest/version.js';
import type { VersionSet } from '../manifest/version-set.js';
import type { LiveRangeTombstones } from '../read/live-range-tombstones.js';
import type { SnapshotList } from '../read/snapshots.js';
import { openTable } from '../table/open-table.js';
import type { Table } from '../table/table.js';
import type { LsmMetrics } from './metrics.js';
import type { ResolvedOptions } from './options.js';

/** What the tracker needs of the `BackgroundContext` that owns it. */
interface TrackerContext {
  readonly options: ResolvedOptions;
  readonly versions: VersionSet;
  readonly snapshots: SnapshotList;
  readonly ranges: LiveRangeTombstones;
  readonly metrics: LsmMetrics;
  readonly isStopping: boolean;
  changed(): void;
  report(error: LsmError): void;
}

/** A table with unreadable keys that no range tombstone covers. */
export interface StoredDamage {
  readonly file: string;
  readonly error: LsmError;
  /** Disjoint and ascending. Not empty. */
  readonly ranges: readonly BoundedRange[];
}

/**
 * Tracks table corruption from its discovery until compaction has removed the table.
 *
 * 1. A read that fails records the block in the table's reader. A task runs in another thread with its own readers, so
 *    after its failure the tracker scans the whole table. `verify` and the scrub use the same scan.
 * 2. The tracker reports the key ranges of the unreadable parts, less what newer range tombstones cover.
 * 3. The caller deletes or replaces those ranges. Reads and tasks skip a part whose keys are hidden from them.
 * 4. Once the parts are hidden from every snapshot, the compactor rewrites the table without them.
 *
 * Invariants:
 * - A part is skipped only where a range tombstone is newer than the whole table. That tombstone also hides the older
 *   versions in deeper levels, so none of them can reappear.
 * - Nothing is stored. After a restart the damage is found again, and the same tombstones cover it.
 * - A range tombstone stays in the manifest while it covers part of a damaged table.
 */
export class DamageTracker {
  readonly #background: TrackerContext;
  /** False if no table of the current version is damaged. */
  #mayExist = true;
  #report: readonly StoredDamage[] = [];

  constructor(background: TrackerContext) {
    this.#background = background;
    this.#report = this.#findUncovered();
    background.versions.onDamageChange = () => {
      this.#mayExist = true;
      this.update();
      // The read that found the damage is still running.
      void Promise.resolve().then(() => background.isStopping || background.changed());
    };
  }

  /** The damaged tables of the current version. */
  get tables(): readonly { readonly level: number; readonly table: Table }[] {
    if (!this.#mayExist) return [];
    const found = this.#background.versions.current.levels.flatMap((tables, level) =>
      tables.flatMap((table) => (table.isDamaged ? [{ level, table }] : [])),
    );
    this.#mayExist = found.length > 0;
    this.#background.metrics.damagedTables.set(found.length);
    return found;
  }

  /** The damage that current readers can hit. */
  get report(): readonly StoredDamage[] {
    return this.#report;
  }

  /** Recomputes the report. Call it after a change of the version or the range tombstones. */
  update(): void {
    if (!this.#mayExist && this.#report.length === 0) return;
    const before = this.#report;
    this.#report = this.#findUncovered();
    if (areEqual(before, this.#report, isSameDamage)) return;
    try {
      this.#background.options.onDamageChange?.();
    } catch (thrown) {
      this.#background.report(callbackError('onDamageChange', thrown));
    }
  }

  #findUncovered(): StoredDamage[] {
    const { ranges: tombstones } = this.#background;
    return this.tables.flatMap(({ table }) => {
      const uncovered = (part: BoundedRange): BoundedRange[] =>
        this.#inKeyspaces(part).flatMap((range) => visibleParts(tombstones.set, table.meta, range));
      const parts = table.unreadable;
      const ranges = union(union(parts).flatMap(uncovered));
      if (ranges.length === 0) return [];
      const error = toLsmError(parts.find((part) => uncovered(part).length > 0)!.problem, 'Cannot read');
      return [{ file: this.#pathOf(table), error, ranges }];
    });
  }

  /** Leaves out the stored keys between keyspaces and those of dropped ones, which no caller can read or delete. */
  #inKeyspaces(range: BoundedRange): BoundedRange[] {
    const { mappedKeys, keyspaces } = this.#background.versions.manifest.state;
    const ids = mappedKeys ? [0, ...keyspaces.keys()] : [PLAIN_KEYS.id];
    return ids.map((id) => intersect(range, keyCodecOf(id).toStoredRange(EVERY_KEY)));
  }

  /** True if a compaction can do without all unreadable parts of a table. */
  isRemovable(table: Table, tombstones?: FragmentedRangeTombstones): boolean {
    const isDispensable = this.dispensableInCompaction(tombstones);
    return union(table.unreadable).every((range) => isDispensable(table, range));
  }

  /**
   * What a compaction that starts now can do without.
   * @param given default: the durable tombstones
   */
  dispensableInCompaction(given?: FragmentedRangeTombstones): IsDispensable {
    const snapshots = this.#background.snapshots.sequences();
    const tombstones = given ?? this.#background.versions.rangeSet(snapshots);
    return ({ meta }, range) =>
      this.#inKeyspaces(range).every((part) => isHiddenFromAll(tombstones, meta, part, snapshots));
  }

  /** Records a failed read that the table's reader has not attributed to a block: a lost file or malformed entries. */
  readFailed(error: LsmError, version: Version): void {
    const isMalformed = codeOf(error.cause).startsWith('SSTABLE_CORRUPT');
    if (error.code !== 'LSM_MISSING_TABLE' && !isMalformed) return;
    const table = namedIn(error, version.levels.flat());
    if (table !== undefined && !table.hasDamageAt(error.offset)) {
      table.setFileProblem({ error, losesKeys: true, isPermanent: isMalformed });
    }
  }

  /** Records all damage of a table in which a full verification has found `error`. Never rejects. */
  async verifyFailed(table: Table, error: LsmError): Promise<void> {
    try {
      await this.scan(table);
    } catch {
      // The caller reports `error`, and the next read or scrub records it.
      return;
    }
    if (error.code !== 'LSM_CORRUPT_TABLE' || table.hasDamageAt(error.offset)) return;
    table.setFileProblem({ error, losesKeys: true, isPermanent: true });
  }

  /**
   * Runs a task that reads `tables`. If it fails on one of them, scans that table, and runs the task again unless it
   * needs an unreadable part.
   * @param run must build its inputs with {@link taskInputs} each time
   */
  async runTask<T>(tables: readonly Table[], isDispensable: IsDispensable, run: () => Promise<T>): Promise<T> {
    const failures = new Set<string>();
    for (;;) {
      try {
        return await run();
      } catch (thrown) {
        const error = toLsmError(thrown, 'Cannot read');
        const table = mayBeDamage(error) ? namedIn(error, tables) : undefined;
        if (table === undefined) throw thrown;
        const isCorrupt = error.code === 'LSM_CORRUPT_TABLE';
        const failure = `${table.meta.number} ${error.offset}`;
        const isRepeated = failures.has(failure);
        failures.add(failure);
        if (!isRepeated) await this.scan(table);
        // The checksums match, so the entries themselves are malformed.
        else if (isCorrupt && !table.isLost) table.setFileProblem({ error, losesKeys: true, isPermanent: true });
        else throw thrown;
        if (!table.isDamaged && !isCorrupt) throw thrown;
        const needed = table.unreadable.find((part) => !isDispensable(table, part));
        if (needed === undefined) continue;
        throw this.#background.options.tolerateDamage && !isCorrupt
          ? toLsmError(needed.problem, 'Cannot read')
          : thrown;
      }
    }
  }

  /**
   * Verifies the metadata and the checksums of a table's file, and records the result. Holds no reference to the table,
   * and ends early if compaction removes it.
   * @param pace awaited after each read, with its size
   * @throws LsmError `LSM_CANCELLED`, `LSM_IO_FAILED`; whatever `pace` throws
   */
  async scan(table: Table, pace?: (bytes: number) => Promise<void>): Promise<void> {
    if (!table.isOpen || !table.isHeld) return;
    const { fs, openFiles } = this.#background.options;
    const options = { fs: openFiles.withEviction(fs), path: this.#pathOf(table), tolerateDamage: true };
    const opened = await openTable(options, table.meta);
    if (!(opened instanceof Error)) await opened.close();
    if (!table.isHeld) return;
    const problem = opened instanceof Error ? opened : opened.filterProblem;
    const error = problem && toLsmError(problem, `Cannot open ${options.path}`);
    // Without a cause, the file is another table. Otherwise the open reader still has the damaged metadata.
    let losesKeys = error !== undefined && (error.code === 'LSM_MISSING_TABLE' || error.cause === undefined);
    if (error !== undefined && !losesKeys && fs.encryption) {
      // No task can read a file that has lost its encryption header.
      const found = await fileKey(options.fs, options.path).catch(() => undefined);
      losesKeys = found?.keyId !== table.reader.encryptionKeyId;
    }
    if (error !== undefined && !table.isDamaged) this.#background.report(error);
    table.setFileProblem(error && { error, losesKeys });
    if (losesKeys) return;
    await pace?.(table.pinnedBytes);
    try {
      for await (const bytes of table.reader.scrub()) {
        await pace?.(bytes);
        if (this.#background.isStopping) throw new LsmError('LSM_CANCELLED', 'The database is closing.');
        if (!table.isHeld) return;
      }
    } catch (thrown) {
      if (!codeOf(thrown).startsWith('IO_')) throw thrown;
      if (table.isHeld) throw toLsmError(thrown, `Cannot verify ${options.path}`);
    }
  }

  #pathOf({ meta }: Table): string {
    return `${this.#background.options.dir}/${tableName(meta.number)}`;
  }
}

/** The inputs of a task. They leave out the unreadable parts that the task can do without. */
export const taskInputs = (tables: readonly Table[], run: number, isDispensable: IsDispensable): TaskInput[] =>
  tables.flatMap((table): TaskInput[] => {
    const { meta } = table;
    const input = { number: meta.number, sequence: meta.sequence, run, meta };
    if (!table.isDamaged) return [input];
    if (isDispensable(table, table.range)) return [];
    const skipped = table.damagedBlocks.filter((block) => isDispensable(table, block)).map(({ offset }) => offset);
    return [{ ...input, skipped, layout: table.hasDamagedMetadata ? table.reader.layout : undefined }];
  });

/** False for failures that say nothing about the file, such as a lack of descriptors. */
const mayBeDamage = ({ code, cause }: LsmError): boolean =>
  code === 'LSM_IO_FAILED'
    ? ['IO_FAILED', 'IO_NOT_FOUND'].includes(codeOf(cause))
    : ['LSM_CORRUPT_TABLE', 'LSM_MISSING_TABLE', 'LSM_UNSUPPORTED_VERSION'].includes(code);

const namedIn = ({ file }: LsmError, tables: readonly Table[]): Table | undefined => {
  const number = file === undefined ? undefined : tableNumber(basename(file));
  return tables.find(({ meta }) => meta.number === number);
};

const areEqual = <T>(a: readonly T[], b: readonly T[], isSame: (a: T, b: T) => boolean): boolean =>
  a.length === b.length && a.every((each, i) => isSame(each, b[i]!));

const isSameDamage = (a: StoredDamage, b: StoredDamage): boolean =>
  a.file === b.file &&
  areEqual(a.ranges, b.ranges, (x, y) => compareKeys(x.lower, y.lower) === 0 && compareKeys(x.upper, y.upper) === 0);
