// Runs the shell commands in the documentation against a node of this checkout. Commands that install software or start
// nodes are covered by test/packaging/install.release.test.ts and packages/norikv-server/test/deploy, and those for a secure
// cluster by the test of their page, such as test/docs/security-page.release.test.ts.
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { filesBelow, readText, root } from '../support/workspace.js';

const run = promisify(execFile);
const SECURE_PAGES = ['security', 'backup', 'kubernetes', 'production', 'incidents'].map(
  (name) => `docs/operations/${name}.md`,
);
/** Its commands need other stores, which test/docs/moving-in-page.release.test.ts starts. */
const MOVING_IN = 'docs/moving-in.md';
const documents = ['README.md', 'packages/norikv-server/README.md', ...filesBelow('docs')].filter(
  (path) => path.endsWith('.md') && !SECURE_PAGES.includes(path) && path !== MOVING_IN,
);

/** Requests to a node, and the variable assignments that they use. */
const TRIED = /^(curl|(npx )?norikv|node bin\/norikv\.js|until norikv|[A-Z]+=)/;
/** Commands that start nodes or need a cluster, TLS, a rotated key, or the variables of `norikv lock`. */
const LEFT_OUT =
  /norikv(\.js)? (start|init|cluster|deploy|decommission|key drop|status --safe-to-stop)\b|--cacert|<<END/;

const blocks = documents.flatMap((path) =>
  [...readText(path).matchAll(/^( *)```sh\n(.*?)^ *```/gms)].flatMap(([, , text], at) => {
    const withOneLineBodies = text!.replace(/-d (?:'[^']*'|\$\w+)+/g, (body) => body.replace(/\s*\n\s*/g, ' '));
    const lines = withOneLineBodies.split('\n').map((line) => line.trim());
    const tried = lines.filter((line) => TRIED.test(line) && !LEFT_OUT.test(line));
    return tried.length === 0 ? [] : [{ name: `${path}, ${at + 1}`, script: tried.join('\n') }];
  }),
);

let scratch: string;
let node: NodeProcess;

beforeAll(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'norikv-commands-'));
  mkdirSync(join(scratch, 'bin'));
  symlinkSync(join(root, 'packages/norikv-server/bin/norikv.js'), join(scratch, 'bin/norikv'));
  symlinkSync(join(root, 'bin/norikv.js'), join(scratch, 'bin/norikv.js'));
  writeFileSync(join(scratch, 'bin/npx'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 });
  const [, fenced] = /```sh\n(norikv txn - <<END.*?)```/s.exec(readText('docs/cli.md'))!;
  writeFileSync(join(scratch, 'build-report'), `#!/bin/sh\n${fenced}`, { mode: 0o755 });
  // Makes curl exit with an error on an HTTP error status.
  writeFileSync(join(scratch, '.curlrc'), 'fail\n');
  node = await NodeProcess.start(join(scratch, 'data'));
});
afterAll(async () => {
  await node?.stop();
  rmSync(scratch, { recursive: true, force: true });
});

test.each(blocks)('$name', async ({ script }) => {
  const here = script.replace(/(?:[\w.-]+:7447,?)+/g, node.rpc).replace(/[\w.-]+:8080/g, new URL(node.http).host);
  const env = {
    ...process.env,
    HOME: scratch,
    PATH: [join(scratch, 'bin'), process.env.PATH].join(delimiter),
    NORIKV_ENDPOINTS: node.rpc,
  };
  await run('sh', ['-euc', `norikv put user:42 alice\n${here}`], { cwd: scratch, env });
});
