// The released commits. The data of each must stay readable, and the protocol of the last must keep working. The
// protocol check, the upgrade tests and the golden tests all read this list.
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('..', import.meta.url));

/**
 * Oldest first. `level` is the highest feature level that the release supports.
 * @type {readonly { commit: string, version: string, level: number }[]}
 */
export const RELEASES = [
  { commit: '0a0fee2', version: '0.1.0', level: 1 },
  { commit: 'd8ed619', version: '0.1.0', level: 3 },
  { commit: 'b23aef0', version: '0.1.0', level: 6 },
  { commit: '5b7106a6', version: '0.2.0', level: 10 },
  { commit: 'bb1a62d2', version: '0.3.0', level: 11 },
  { commit: '8e544579', version: '0.4.0', level: 11 },
  { commit: '305757dd', version: '0.5.0', level: 12 },
  { commit: '5df5dea6', version: '0.6.0', level: 13 },
  { commit: '41c0147a', version: '0.7.0', level: 14 },
  { commit: 'e538186c', version: '0.8.0', level: 15 },
];

/** @type {(commit: string, root?: string) => boolean} False in a shallow clone or a source archive, and without git. */
export const hasReleased = (commit, root = ROOT) =>
  spawnSync('git', ['-C', root, 'cat-file', '-e', `${commit}^{commit}`], { stdio: 'ignore' }).status === 0;
