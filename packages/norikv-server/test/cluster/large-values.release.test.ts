// The buffers of large values must be freed by scavenges.
import { randomBytes } from 'node:crypto';
import { NoriClient } from 'norikv-client';
import { expect, test } from 'vitest';
import { withDirectory } from '../cli/norikv.js';
import { NodeProcess } from '../node-process.js';

const REPORT_FULL_COLLECTIONS = `
  import { constants, PerformanceObserver } from 'node:perf_hooks';
  import { isMainThread } from 'node:worker_threads';
  if (isMainThread) new PerformanceObserver((list) => {
    for (const { detail } of list.getEntries()) console.error(JSON.stringify({ isFull: detail.kind === constants.NODE_PERFORMANCE_GC_MAJOR }));
  }).observe({ type: 'gc' });`;

test.each(['2GiB', '384MiB'])(
  '600 MB of gets cause hardly a full collection with a budget of %s, and V8 knows every flag',
  (budget) =>
    withDirectory(async (dir) => {
      const node = await NodeProcess.start(dir, ['--memory-budget', budget, '--ballast-mb', '0'], {
        execArgv: ['--import', `data:text/javascript,${encodeURIComponent(REPORT_FULL_COLLECTIONS)}`],
      });
      const db = await NoriClient.connect({ endpoints: [node.rpc] });
      await db.put('page', randomBytes(300_000));
      const read = async (rounds) => {
        for (let i = 0; i < rounds; i++) await Promise.all(Array.from({ length: 8 }, () => db.get('page')));
      };
      await read(40);
      const before = node.log.length;
      await read(250);
      const log = node.log.slice(before);
      await db.close();
      await node.kill();
      expect(log).toContain('"isFull":false');
      expect(log.split('"isFull":true').length - 1).toBeLessThan(5);
      expect(node.log).not.toMatch(/unrecognized flag|illegal value/i);
    }),
);
