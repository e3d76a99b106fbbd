// A real node keeps its optimized code while it is idle. V8's own trace says when it does not.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { NoriClient } from 'norikv-client';
import { expect, test } from 'vitest';
import { memoryOptions } from '../../src/adapters/process/memory-options.js';
import { NodeProcess } from '../node-process.js';
import { withDirectory } from './norikv.js';

/** Longer than the node's idle steps, and than the 100 s after which V8's memory reducer runs at the latest. */
const IDLE_SECONDS = 135;

test('a trickle of requests after a burst loses no optimized code', { timeout: 300_000 }, async () => {
  await withDirectory(async (dir) => {
    const trace = join(dir, 'v8.txt');
    const tracing = [
      '--trace-opt',
      '--trace-deopt-verbose',
      '--redirect-code-traces',
      `--redirect-code-traces-to=${trace}`,
    ];
    const node = await NodeProcess.start(join(dir, 'data'), [], { execArgv: memoryOptions(tracing) });
    const db = await NoriClient.connect({ endpoints: [node.rpc] });
    const count = (pattern) => readFileSync(trace, 'latin1').match(pattern)?.length ?? 0;
    try {
      const call = async (_, caller) => {
        for (let i = 0; i < 200; i++) await db.put(`key${caller}`, 'value').then(() => db.get(`key${caller}`));
      };
      await Promise.all(Array.from({ length: 128 }, call));
      expect(count(/completed optimizing/g)).toBeGreaterThan(50);
      const before = count(/weak objects/g);
      for (let second = 0; second < IDLE_SECONDS; second += 5) await sleep(5000).then(() => db.get('key0'));
      expect(count(/weak objects/g) - before).toBeLessThan(5);
    } finally {
      await db.close();
      await node.stop();
    }
  });
});
