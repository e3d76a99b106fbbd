// Finds the crash and power-loss tests of the storage libraries by their source, so that new ones are included.
import { filesBelow, readText } from '../support/workspace.js';

// The crash tests of nori-io and nori-testkit check the simulated disks themselves, and the single-group Raft
// simulation stores no files.
const FOLDERS = [
  'nori-wal/test',
  'nori-sstable/test',
  'nori-lsm/test',
  'nori-raft/test/wal-storage',
  'nori-raft/test/multi',
];
const SIMULATION = 'packages/nori-raft/test/multi-simulation.integration.test.ts';
const CRASHES = /\.crash\(|\.kill\(|\bcrash(es)?\b.*(async|\{$)|power failure|loss of power/m;
/** Helpers that crash the disk. Those that use `kill` only to set up a disk or a cluster are left out. */
const HELPERS = /(?<![.\w])(crash[A-Z]\w*|settled|restart|randomRun|runOutOfSpace|expectRecovery)\(/;
/** Their helpers crash the disk. */
const MODELS = /\/(crash|damage-fuzz|exactly-once-cluster|failing-sync|metamorphic|scan-index-model|property)\./;

/** Parts of the names of tests that are left out. */
const PLAINTEXT_ONLY: readonly string[] = [
  // An encrypted manifest is never reused.
  'reuses the file after a clean close',
  // These costly tests of decoders use `kill` only to copy a disk.
  'classifies any corruption as open does',
  'decoded or rejected',
  'mutations with stale checksums',
];

const crashes = (source: string): boolean => CRASHES.test(source) || HELPERS.test(source);

export const crashTestFiles = (): string[] =>
  FOLDERS.flatMap((folder) => filesBelow(`packages/${folder}`))
    .filter(
      (path) =>
        path.endsWith('.test.ts') && !path.includes('encryption') && (MODELS.test(path) || crashes(readText(path))),
    )
    .concat(SIMULATION);

/** Whether to run the test that starts at `line` of `path`. */
export const isCrashTest = (path: string, line: number, name: string): boolean => {
  if (PLAINTEXT_ONLY.some((part) => name.includes(part))) return false;
  // Its other tests are about the simulation itself.
  if (path === SIMULATION) return name.includes('hold all invariants');
  const [body] = readText(path)
    .split('\n')
    .slice(line - 1)
    .join('\n')
    .split(/\n\s*(?:test|describe)[.(]/);
  return MODELS.test(path) || crashes(body!);
};
