// The step of check.mjs that compares the protobuf definitions with those of every release, from the git history.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { missingHistory, RELEASES } from './releases.mjs';

/**
 * @typedef {import('./check-languages.mjs').Context} Context
 * @typedef {import('./check-languages.mjs').Result} Result
 */

const NAME = 'protocol compatibility';
const PACKAGE = 'packages/norikv-protocol';
/** The first release had no options for Go, Java and C#. The comparisons with the later releases protect those. */
const FIRST_RELEASE_CONFIG = JSON.stringify({
  version: 'v2',
  modules: [{ path: 'proto' }],
  breaking: {
    use: ['FILE'],
    except: [
      'FILE_SAME_CSHARP_NAMESPACE',
      'FILE_SAME_GO_PACKAGE',
      'FILE_SAME_JAVA_MULTIPLE_FILES',
      'FILE_SAME_JAVA_PACKAGE',
    ],
  },
});

/** @type {(commit: string, context: Context) => Promise<Result>} */
async function compareWith(commit, { root, run }) {
  const scratch = mkdtempSync(join(tmpdir(), 'norikv-protocol-'));
  try {
    // buf can read a commit itself, but clones the repository to do so.
    const archive = join(scratch, 'released.tar');
    const archived = await run('git', ['archive', '--output', archive, `${commit}:${PACKAGE}/proto`], root);
    if (archived.code !== 0) return archived;
    const config = commit === RELEASES[0].commit ? ['--config', FIRST_RELEASE_CONFIG] : [];
    return await run('buf', ['breaking', '--against', archive, ...config], join(root, PACKAGE));
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** @type {(context: Context) => import('./check-languages.mjs').Step} */
export function protocolStep(context) {
  /** @type {() => Promise<Result>} */
  const compareWithAll = async () => {
    const reports = await Promise.all(
      RELEASES.map(async ({ commit, version }) => {
        const { code, output } = await compareWith(commit, context);
        return code === 0 ? '' : `Compared with release ${version} (${commit}):\n${output}`;
      }),
    );
    const output = reports.join('');
    return { code: output === '' ? 0 : 1, output };
  };
  return [NAME, missingHistory(context.root) ?? compareWithAll];
}
