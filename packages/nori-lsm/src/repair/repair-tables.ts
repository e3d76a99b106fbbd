// Repairs a database whose manifest is usable. Missing and unreadable tables are removed from the manifest, and corrupt
// ones are replaced by their readable entries. The rest of the manifest is kept.
//
// Steps: settle the manifest; move unlisted tables to the lost folder; link the corrupt ones there; write the
// replacements; append one edit; unlink the corrupt tables.
import { type FileSystem, withCorrectedHeaders } from 'nori-io';
import { LsmError } from '../base/errors.js';
import { tableNumber } from '../base/table-meta.js';
import { manifestName, manifestNumber, prepareCurrent, switchCurrent } from '../manifest/directory.js';
import { Manifest } from '../manifest/manifest.js';
import { type AddedTable, ManifestState, type RemovedTable, type VersionEdit } from '../manifest/version-edit.js';
import { type Examination, hasLostEntries } from './examine.js';
import type { LostFolder } from './lost-folder.js';
import type { RepairProgress } from './report.js';
import { rewriteTable } from './rewrite-table.js';

/** Returns the number of the resulting manifest, which is closed and lists only intact tables. */
export const repairTables = async (
  fs: FileSystem,
  dir: string,
  found: Examination,
  lost: LostFolder,
  onProgress: ((progress: RepairProgress) => void) | undefined,
): Promise<number> => {
  let manifest = await openManifest(fs, dir, found, lost);
  try {
    for (const name of found.unlisted) await lost.move(name);
    const broken = found.tables.filter(({ state }) => state !== 'sound');
    for (const { state, file } of broken) if (state !== 'missing') await lost.keep(file);
    await lost.sync();
    const damaged = broken.filter(({ state }) => state === 'damaged');
    const firstNumber = Math.max(manifest.state.nextNumber, nextTableNumber(found.names));
    const added: AddedTable[] = [];
    for (const table of damaged) {
      const { level, meta } = table as { level: number; meta: NonNullable<typeof table.meta> };
      const written = await rewriteTable(fs, dir, table, firstNumber + added.length, lost);
      // Keep the sequence numbers: they order L0, and for an ingested table they apply to all entries.
      const { smallestSeq, largestSeq, sequence, cleanSeq } = meta;
      added.push({ level, meta: { ...written, smallestSeq, largestSeq, sequence, cleanSeq } });
      onProgress?.({ phase: 'rewrite', done: added.length, total: damaged.length });
    }
    if (broken.length > 0) {
      await lost.sync();
      const removed: RemovedTable[] = broken.map(({ level, number }) => ({ level: level!, number }));
      const edit = { nextNumber: firstNumber + added.length, removed, added };
      const { wholeLog } = found.log;
      if (wholeLog !== undefined && hasLostEntries(found)) {
        manifest = await rewindLogPosition(fs, dir, manifest, edit, wholeLog.flushedSeq);
      } else await manifest.append(edit);
    }
    await lost.dropReplaced();
    return manifest.number;
  } finally {
    await manifest.close();
  }
};

/**
 * Applies `edit` in a new manifest with a lower `flushedSeq`, so that the next open replays WAL records that may
 * restore lost entries. Range tombstones above it are replayed too. Used sequence numbers stay reserved.
 */
const rewindLogPosition = async (
  fs: FileSystem,
  dir: string,
  manifest: Manifest,
  edit: VersionEdit,
  flushedSeq: number,
): Promise<Manifest> => {
  const state = new ManifestState();
  state.apply(manifest.state.snapshot());
  state.apply(edit);
  const { logPosition: _, ...whole } = state.snapshot();
  const usedSeq = Math.max(state.flushedSeq, state.usedSeq);
  const addedRanges = [...state.ranges.values()].filter(({ seq }) => seq <= flushedSeq);
  await manifest.close();
  return Manifest.create(fs, dir, { ...whole, flushedSeq, usedSeq, addedRanges }, manifest.number);
};

/** One more than the largest table number in `names`. */
export const nextTableNumber = (names: readonly string[]): number =>
  Math.max(0, ...names.map((name) => tableNumber(name) ?? 0)) + 1;

const openManifest = async (
  fs: FileSystem,
  dir: string,
  { names, manifest: { found, isCurrentDamaged } }: Examination,
  lost: LostFolder,
): Promise<Manifest> => {
  const { number, isCorrected } = found!;
  // Make CURRENT durable before moving the manifests that it makes obsolete.
  await fs.syncDir(dir);
  await lost.keepCurrent();
  await lost.copy(manifestName(number));
  await lost.sync();
  for (const name of names) {
    const other = manifestNumber(name);
    if (other !== undefined && other !== number) await lost.move(name);
  }
  if (isCurrentDamaged) {
    await prepareCurrent(fs, dir, number);
    await switchCurrent(fs, dir);
  }
  // With encryption, opening replaces the file, and with it a damaged header.
  const manifest = await Manifest.open(isCorrected ? withCorrectedHeaders(fs) : fs, dir, number);
  if (manifest.isSettled) return manifest;
  // With an unsettled manifest, a crash could restore an older state whose tables are in the lost folder.
  throw new LsmError(
    'LSM_NO_SPACE',
    `Cannot repair ${dir}: no space is left on the device. Free disk space and retry.`,
  );
};
