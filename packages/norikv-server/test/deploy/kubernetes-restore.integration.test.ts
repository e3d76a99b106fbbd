// The guards of deploy/kubernetes/restore.sh against an API server that misbehaves, and against a second run.
// kubernetes.release.test.ts runs the script with real nodes.
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { withDirectory } from '../cli/norikv.js';

const SCRIPT = fileURLToPath(new URL('../../../../deploy/kubernetes/restore.sh', import.meta.url));
const OLD = 'a'.repeat(32);

/** Every job succeeds. `cases` come first, and so override the responses. */
const kubectlOf = (cases: string): string => `#!/bin/sh
echo "$*" >> calls
case $* in
  ${cases}
  *'create configmap'*) echo "$*" | sed 's/.*RESTORE_RUN=\\([^ ]*\\).*/\\1/' > run ;;
  *'apply --filename'*) cat > /dev/null ;;
  *RESTORE_RUN*) cat run ;;
  *'{.spec.replicas}') echo 1 ;;
  *'"Ready"'*) echo 'norikv-0 uid True' ;;
  *' exec '*) echo '{"clusterId":"${OLD}"}' ;;
  *'get job '[a-z]*) echo Complete ;;
  *' logs '*) printf 'result %s\\n' 'plan {}' 'clusterId new' 'at b1' ;;
esac
`;

const restore = (cases: string, ...args: string[]) =>
  withDirectory(async (cwd) => {
    writeFileSync(join(cwd, 'kubectl'), kubectlOf(cases), { mode: 0o755 });
    const env = { PATH: `${cwd}:${process.env.PATH}`, NORIKV_TOKEN_FILE: 'kubectl' };
    const { status, stdout, stderr } = spawnSync('sh', [SCRIPT, 'latest', ...args], { cwd, env, encoding: 'utf8' });
    return { status, text: stdout + stderr, calls: readFileSync(join(cwd, 'calls'), 'utf8') };
  });

const onLinux = test.skipIf(process.platform !== 'linux');

onLinux('a pod with data needs the confirmation, even while it is not ready', async () => {
  const { status, text, calls } = await restore(`*'"Ready"'*) ;;`);
  expect(text).toMatch(new RegExp(`no last backup.*--confirm ${OLD}`, 's'));
  expect([status, calls.includes(' scale ')]).toEqual([1, false]);
});

onLinux('a failed request for the pods does not skip the last backup', async () => {
  const { status, calls } = await restore(`*'"Ready"'*) exit 1 ;;`, '--confirm', OLD);
  expect([status, calls.includes(' scale ')]).toEqual([1, false]);
});

onLinux.each([0, 1])('a run changes nothing once another has taken over (its job ends with %i)', async (code) => {
  const takeOver = `*'logs job/prepare-'*) echo another > run; exit ${code} ;;`;
  const { status, text, calls } = await restore(takeOver, '--confirm', OLD);
  expect([status, text]).toEqual([1, expect.stringContaining('Another run')]);
  expect(calls.split('logs job/prepare-')[1]).not.toMatch(/ (apply|delete|scale|patch) /);
});
