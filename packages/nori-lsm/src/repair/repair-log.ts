// Salvages a corrupt WAL: writes its readable records as L0 tables, lists them in a new manifest without a WAL
// position, and moves the segments to the lost folder. The next open starts a new WAL.
//
// A crash before the move leaves a WAL whose contents are all in tables. The next open either finds nothing new in it,
// or rejects it, and the repair is run again.
import type { FileSystem } from 'nori-io';
import { Manifest } from '../manifest/manifest.js';
import { ManifestState } from '../manifest/version-edit.js';
import { writeLogTables } from './log-tables.js';
import type { LostFolder } from './lost-folder.js';
import { nextTableNumber } from './repair-tables.js';
import type { RepairProgress } from './report.js';

/** @param number the current manifest, whose tables must all be intact */
export const repairLog = async (
  fs: FileSystem,
  dir: string,
  number: number,
  lost: LostFolder,
  onProgress: ((progress: RepairProgress) => void) | undefined,
): Promise<void> => {
  const manifest = await Manifest.open(fs, dir, number);
  await manifest.close();
  const { logPosition: _, logEnd: __, ...before } = manifest.state.snapshot();
  const state = new ManifestState();
  state.apply(before);
  const { flushedSeq } = state;
  const firstNumber = Math.max(state.nextNumber, nextTableNumber(await fs.readdir(dir)));
  const { tables, ranges, largestSeq } = await writeLogTables(fs, dir, { flushedSeq, firstNumber }, lost, onProgress);
  await lost.sync();
  state.apply({
    nextNumber: firstNumber + tables.length,
    flushedSeq: largestSeq,
    added: tables.map((meta) => ({ level: 0, meta })),
    addedRanges: ranges,
  });
  await (await Manifest.create(fs, dir, state.snapshot(), manifest.number)).close();
  await lost.moveLog();
};
