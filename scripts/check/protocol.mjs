// The step of check.mjs that compares the protobuf definitions with those of the last release, from the git history.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { hasReleased, RELEASES } from '../releases.mjs';

const PACKAGE = 'packages/norikv-protocol';

/** @type {(context: import('./languages.mjs').Context) => import('./languages.mjs').Step} */
export function protocolStep({ root, run }) {
  const { commit, version } = RELEASES.at(-1);
  const compare = async () => {
    const scratch = mkdtempSync(join(tmpdir(), 'norikv-protocol-'));
    try {
      // buf can read a commit itself, but clones the repository to do so.
      const archive = join(scratch, 'released.tar');
      const archived = await run('git', ['archive', '--output', archive, `${commit}:${PACKAGE}/proto`], root);
      if (archived.code !== 0) return archived;
      const { code, output } = await run('buf', ['breaking', '--against', archive], join(root, PACKAGE));
      return { code, output: code === 0 ? output : `Compared with release ${version} (${commit}):\n${output}` };
    } finally {
      rmSync(scratch, { recursive: true, force: true });
    }
  };
  const remedy = `use a git clone with the full history (git fetch --unshallow), which has ${commit}`;
  return ['protocol compatibility', hasReleased(commit, root) ? compare : remedy];
}
