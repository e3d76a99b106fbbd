// A real node that crashed after two million single writes.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ageLog } from '../aged-log.js';
import { withDirectory } from '../cli/norikv.js';
import { NodeProcess } from '../node-process.js';

const ENTRIES = 2_000_000;
const FLAGS = ['--node-id', 'n1', '--memory-budget', '512MiB', '--ballast-mb', '0', '--replication-groups', '24'];

const replayedBy = ({ log }: NodeProcess): number => Number(/"entriesReplayed":(\d+)/.exec(log)![1]);

test(
  'a long replay stops at SIGTERM, continues within the memory budget, and is not repeated after a crash',
  () =>
    withDirectory(async (dir) => {
      const first = await NodeProcess.start(dir, FLAGS);
      for (let i = 0; i < 100; i++) await fetch(`${first.http}/kv/device:${i}`, { method: 'PUT', body: 'seen' });
      await first.kill();
      await ageLog({ dir: join(dir, 'store-0/raft'), nodeId: 'n1' }, ENTRIES);

      const ports = ['--rpc-addr', first.rpc, '--http-addr', new URL(first.http).host];
      const stopped = new NodeProcess(['--data-dir', dir, ...ports, ...FLAGS]);
      const readiness = () => fetch(`${first.http}/readyz`).then((response) => response.text(), String);
      await expect.poll(readiness, { timeout: 60_000, interval: 20 }).toMatch(/replaying its Raft log.*\([1-9]\d%\)/);
      expect((await fetch(`${first.http}/livez`)).status).toBe(200);
      expect([await stopped.stop(), stopped.readyLine]).toEqual([0, '']);

      const second = await NodeProcess.start(dir, FLAGS);
      expect(replayedBy(second)).toBeLessThan(0.91 * ENTRIES);
      if (process.platform === 'linux') {
        const peakKib = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${second.pid}/status`, 'utf8'))![1]);
        expect(peakKib).toBeLessThan(512 * 1024);
      }
      await second.kill();

      const third = await NodeProcess.start(dir, FLAGS);
      expect(replayedBy(third)).toBeLessThan(ENTRIES / 2);
      expect(await (await fetch(`${third.http}/kv/device:7`)).text()).toBe('seen');
      expect(await third.stop()).toBe(0);
    }),
  180_000,
);
