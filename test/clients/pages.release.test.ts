// Runs the complete programs of the Python, Go and Java pages against a node.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { examplesWithOutput } from '../support/manual-shell.js';
import { lacking } from '../support/prerequisites.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';

const FILES = { python: 'example.py', go: 'main.go', java: 'Example.java' };
const NODE_ADDRESS = '127.0.0.1:7447';

for (const [id, toolchain] of new Map(CLIENTS.map(({ id, toolchain }) => [id, toolchain]))) {
  if (toolchain === undefined) continue;
  const page = `docs/sdks/${id}.md`;
  const testIfUsable = test.skipIf(lacking(toolchain.isUsable(), toolchain.remedy));

  testIfUsable(`${page}: the programs print their documented output, twice`, { timeout: TASK_TIMEOUT_MS }, async () => {
    const examples = examplesWithOutput(page, id);
    expect(examples).not.toEqual([]);
    const dir = mkdtempSync(join(tmpdir(), 'norikv-sdk-page-'));
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    const file = join(dir, FILES[id]);
    const node = await NodeProcess.start(join(dir, 'data'));
    try {
      for (const [program, output] of [...examples, ...examples]) {
        expect(program).toContain(NODE_ADDRESS);
        writeFileSync(file, program.replace(NODE_ADDRESS, node.rpc));
        expect(await toolchain.run(file)).toBe(output);
      }
    } finally {
      await node.stop();
    }
  });
}
