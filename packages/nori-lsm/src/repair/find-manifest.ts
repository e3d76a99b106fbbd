// Finds the manifest that CURRENT names, or the newest readable one if CURRENT is corrupt. Changes nothing.
import { type FileSystem, withCorrectedHeaders } from 'nori-io';
import { codeOf, LsmError, toLsmError } from '../base/errors.js';
import { inspectDirectory, LOST_DIR, manifestName, manifestNumber } from '../manifest/directory.js';
import { Manifest } from '../manifest/manifest.js';
import type { ManifestState } from '../manifest/version-edit.js';

const CURRENT = 'CURRENT';

interface FoundManifest {
  readonly number: number;
  readonly state: ManifestState;
  /** Its encryption header is damaged, so it can be read only through `withCorrectedHeaders`. */
  readonly isCorrected: boolean;
}

/** The condition of the manifest. */
export interface ManifestFinding {
  /** Undefined if it is unreadable. */
  readonly found: FoundManifest | undefined;
  /** CURRENT is missing or corrupt. */
  readonly isCurrentDamaged: boolean;
  readonly problems: readonly LsmError[];
}

/** @throws LsmError `LSM_NOT_FOUND` if there is no database; `LSM_UNSUPPORTED_VERSION`, `LSM_IO_FAILED` */
export const findManifest = async (fs: FileSystem, dir: string): Promise<ManifestFinding> => {
  const current = await readCurrent(fs, dir);
  if (typeof current === 'number') return { ...(await examineManifest(fs, dir, current)), isCurrentDamaged: false };
  // CURRENT named the newest manifest, because older ones are deleted after a switch. An unreadable newest one may be
  // from an interrupted switch. The tables and the WAL show whether its predecessor is stale.
  const problems = [current];
  const numbers = (await fs.readdir(dir)).map(manifestNumber).filter((number) => number !== undefined);
  for (const number of numbers.sort((a, b) => b - a)) {
    const { found, problems: own } = await examineManifest(fs, dir, number);
    problems.push(...own);
    if (found !== undefined) return { found, isCurrentDamaged: true, problems };
  }
  return { found: undefined, isCurrentDamaged: true, problems };
};

const examineManifest = async (
  fs: FileSystem,
  dir: string,
  number: number,
): Promise<Pick<ManifestFinding, 'found' | 'problems'>> => {
  const state = await readState(fs, dir, number);
  if (!(state instanceof LsmError)) return { found: { number, state, isCorrected: false }, problems: [] };
  const corrected = fs.encryption === undefined ? state : await readState(withCorrectedHeaders(fs), dir, number);
  const found = corrected instanceof LsmError ? undefined : { number, state: corrected, isCorrected: true };
  return { found, problems: [state] };
};

/** The manifest number in CURRENT, or the problem with the file. */
const readCurrent = async (fs: FileSystem, dir: string): Promise<number | LsmError> => {
  const file = `${dir}/${CURRENT}`;
  const missing = new LsmError('LSM_CORRUPT_MANIFEST', `${file} is missing.`, { file, offset: 0 });
  try {
    const seen = await inspectDirectory(fs, dir);
    if (seen.kind === 'database') return seen.manifest;
    const names = seen.kind === 'missing' ? [] : await fs.readdir(dir);
    if (!names.some((name) => manifestNumber(name) !== undefined || name === 'wal' || name === LOST_DIR)) {
      throw new LsmError('LSM_NOT_FOUND', `There is no database in ${dir}.`, { file: dir });
    }
    return missing;
  } catch (thrown) {
    const error = damageOf(thrown, file);
    // An unrecognized CURRENT may be corrupt or foreign. The other files decide that later.
    if (error.code === 'LSM_NOT_A_DATABASE' && (await fs.stat(dir))?.kind === 'directory') {
      const what = (await fs.stat(file)) === undefined ? 'missing' : 'corrupt or in an unknown format';
      return new LsmError('LSM_CORRUPT_MANIFEST', `${file} is ${what}.`, { file, offset: 0 });
    }
    if (error.code !== 'LSM_CORRUPT_MANIFEST') throw error;
    return error;
  }
};

/** The state in manifest `number`, or the problem with the file. */
const readState = async (fs: FileSystem, dir: string, number: number): Promise<ManifestState | LsmError> => {
  const file = `${dir}/${manifestName(number)}`;
  try {
    return (await Manifest.read(fs, dir, number)).state;
  } catch (thrown) {
    const error = damageOf(thrown, file);
    if (error.code !== 'LSM_CORRUPT_MANIFEST') throw error;
    return error;
  }
};

/** Treats an I/O error while reading as corruption. */
const damageOf = (thrown: unknown, file: string): LsmError => {
  const error = toLsmError(thrown, `Cannot read ${file}`);
  if (codeOf(error.cause) !== 'IO_FAILED') return error;
  return new LsmError('LSM_CORRUPT_MANIFEST', error, { file, offset: 0, cause: thrown });
};
