// Commands that documents show run as they stand there, against a node of this checkout. Left out is what changes the machine or runs nodes:
// test/install.test.ts installs, packages/norikv-server/test/deploy looks at services and containers.
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type RunningNode, startNode } from './running-node.js';
import { filesBelow, readText, root } from './workspace.js';

const run = promisify(execFile);
const documents = ['README.md', 'packages/norikv-server/README.md', ...filesBelow('docs')].filter((path) =>
  path.endsWith('.md'),
);

/** What can be tried here: questions to a node, and what is prepared for them. */
const TRIED = /^(curl|(npx )?norikv|until norikv|[A-Z]+=)/;
/** These start nodes or need several. */
const LEFT_OUT = /norikv (start|cluster|decommission|status --safe-to-stop)\b/;

const blocks = documents.flatMap((path) =>
  [...readText(path).matchAll(/^( *)```sh\n(.*?)^ *```/gms)].flatMap(([, , text], at) => {
    const lines = text!.split('\n').map((line) => line.trim());
    const tried = lines.filter((line) => TRIED.test(line) && !LEFT_OUT.test(line));
    return tried.length === 0 ? [] : [{ name: `${path}, ${at + 1}`, script: tried.join('\n') }];
  }),
);

let scratch: string;
let node: RunningNode;

beforeAll(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'norikv-commands-'));
  mkdirSync(join(scratch, 'bin'));
  symlinkSync(join(root, 'packages/norikv-server/bin/norikv.js'), join(scratch, 'bin/norikv'));
  writeFileSync(join(scratch, 'bin/npx'), '#!/bin/sh\nexec "$@"\n', { mode: 0o755 });
  // An answer that is an error is one here, too.
  writeFileSync(join(scratch, '.curlrc'), 'fail\n');
  node = await startNode(join(scratch, 'data'));
});
afterAll(async () => {
  await node?.stop();
  rmSync(scratch, { recursive: true, force: true });
});

test('there are such commands', () => expect(blocks.length).toBeGreaterThan(5));

test.each(blocks)('$name', async ({ script }) => {
  const here = script.replace(/(?:[\w.-]+:7447,?)+/g, node.address).replace(/[\w.-]+:8080/g, node.httpAddress);
  const env = {
    ...process.env,
    HOME: scratch,
    PATH: [join(scratch, 'bin'), process.env.PATH].join(delimiter),
    NORIKV_ENDPOINTS: node.address,
  };
  await run('sh', ['-euc', `norikv put user:42 alice\n${here}`], { cwd: scratch, env });
});
