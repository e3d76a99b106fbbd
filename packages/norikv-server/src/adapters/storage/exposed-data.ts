// Finds a data directory whose values every local account can read. Earlier releases restricted only a directory that
// they created, and a copy can lose its modes.
import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { STORE_DIR } from './data-dir.js';
import { storedWorkers, workerDir } from './worker-dirs.js';

/** The names of the files are predictable, so entering a directory suffices. */
const SEARCHABLE_BY_OTHERS = 0o001;

const isOpen = async (dir: string): Promise<boolean> =>
  (((await stat(dir).catch(() => undefined))?.mode ?? 0) & SEARCHABLE_BY_OTHERS) !== 0;

const shellWord = (text: string): string => (/^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

/** A warning with the remedy, if others can enter the store of any worker. The group's access may be deliberate. */
export const exposedDataWarning = async (dataDir: string): Promise<string | undefined> => {
  if (process.platform === 'win32' || !(await isOpen(dataDir))) return undefined;
  for (const worker of [0, ...(await storedWorkers(nodeFileSystem, dataDir))]) {
    const dir = workerDir(dataDir, worker);
    if (!(await isOpen(dir)) || !(await isOpen(`${dir}/${STORE_DIR}`))) continue;
    const path = shellWord(resolve(dataDir));
    return `Every user of this machine can read the data directory ${path}. Restrict it with chmod 700 ${path}`;
  }
  return undefined;
};
