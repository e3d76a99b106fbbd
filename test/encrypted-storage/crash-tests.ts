// Finds the crash and power-loss tests of the storage libraries by their source, so that new ones are included.
import { filesBelow, readText } from '../workspace.js';

const FOLDERS = ['nori-wal/test', 'nori-sstable/test', 'nori-lsm/test', 'nori-raft/test/wal-storage'];
const CRASHES = /\.crash\(|\.kill\(\)|\bcrash(es)?\b.*(async|\{$)|power failure|loss of power/m;
/** Their helpers crash the disk. */
const MODELS = /\/(crash|failing-sync|metamorphic|key-file-model|property)\.(integration\.)?test\.ts$/;

/** Parts of the names of tests that are left out. */
const PLAINTEXT_ONLY: readonly string[] = [
  // An encrypted manifest is never reused.
  'reuses the file after a clean close',
  // These costly tests of decoders use `kill` only to copy a disk.
  'classifies any corruption as open does',
  'decoded or rejected',
  'mutations with stale checksums',
];

export const crashTestFiles = (): string[] =>
  FOLDERS.flatMap((folder) => filesBelow(`packages/${folder}`)).filter(
    (path) =>
      path.endsWith('.test.ts') && !path.includes('encryption') && (MODELS.test(path) || CRASHES.test(readText(path))),
  );

/** Whether to run the test that starts at `line` of `path`. */
export const isCrashTest = (path: string, line: number, name: string): boolean => {
  if (PLAINTEXT_ONLY.some((part) => name.includes(part))) return false;
  const [body] = readText(path)
    .split('\n')
    .slice(line - 1)
    .join('\n')
    .split(/\n\s*(?:test|describe)[.(]/);
  return MODELS.test(path) || CRASHES.test(body!);
};
