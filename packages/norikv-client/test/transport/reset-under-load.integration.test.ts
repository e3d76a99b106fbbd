// Node.js 26.0 loops forever when a connection is closed inside the HTTP/2 callback for a reset stream.
// The client runs in a child process, so that the test can kill it if that happens.
import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { startNode } from '../support/harness.js';

const WRITER = `
  import { NoriClient } from ${JSON.stringify(fileURLToPath(new URL('../../dist/index.js', import.meta.url)))};
  const options = { endpoints: [process.argv[1]], reconnectDelayMinMs: 5, reconnectDelayMaxMs: 20 };
  const client = await NoriClient.connect(options);
  const endMs = Date.now() + 3000;
  let done = 0;
  await Promise.all(Array.from({ length: 20 }, async (_, i) => {
    while (Date.now() < endMs) await client.put('k' + i, 'v').then(() => done++, () => {});
  }));
  await client.close();
  console.log(done > 0 ? 'done' : 'nothing was done');
`;

test('a client survives stream resets under load', async () => {
  const node = await startNode();
  const resets = setInterval(() => node.endPipelines((stream) => stream.close(2)), 25);
  const client = spawn(process.execPath, ['--input-type=module', '-e', WRITER, node.address]);
  const late = setTimeout(() => client.kill('SIGKILL'), 20_000);
  let output = '';
  for (const stream of [client.stdout, client.stderr]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk;
    });
  }
  const ended = await new Promise((resolve) => client.on('close', (code, signal) => resolve(signal ?? code)));
  clearTimeout(late);
  clearInterval(resets);
  expect({ ended, output }).toEqual({ ended: 0, output: 'done\n' });
});
