// One node at its limit of open files. file-limit.release.test.ts adds peers, TLS and workers.
import { execFileSync } from 'node:child_process';
import { readdirSync, readlinkSync } from 'node:fs';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { lacking, runs } from '../../../../test/support/prerequisites.js';
import { NodeProcess } from '../node-process.js';
import {
  clientPortsOf,
  FILES_MAX,
  fill,
  observe,
  SMALL_FILES,
  WAIT,
  WITH_FEW_FILES,
  writeAndRead,
} from './file-limit.js';
import { temporaryDir } from './launch.js';
import { fetchText } from './worker-nodes.js';

const targetOf = (link) => {
  try {
    return readlinkSync(link);
  } catch {
    return 'closed meanwhile';
  }
};

describe.skipIf(lacking(runs('prlimit', '--version'), 'use Linux with util-linux'))(
  'a node with 256 open files',
  () => {
    let dir: Awaited<ReturnType<typeof temporaryDir>>;
    let node: NodeProcess;
    let client: NoriClient;
    beforeAll(async () => {
      dir = await temporaryDir();
      node = await NodeProcess.start(dir.path, [...SMALL_FILES, '--block-cache-mb', '1'], WITH_FEW_FILES);
      client = await NoriClient.connect({ endpoints: [node.rpc] });
      await writeAndRead(client, 1);
    }, 60_000);
    afterAll(async () => {
      await client?.close();
      await node?.kill();
      await dir.remove();
    });
    const readiness = async () => (await fetchText(`${node.http}/readyz`)).status;

    test('refuses surplus connections, says so, keeps flushing and rotating its log, and recovers', async () => {
      expect(node.log).toContain('The limit of 256 open files allows only 80 client connections');
      const { metric, refusals } = await observe(node);
      const [rpc, http] = clientPortsOf(node);
      const releaseRpc = fill([rpc], FILES_MAX);
      await expect.poll(() => metric('norikv_connections_refused_total'), WAIT).toBeGreaterThan(0);
      expect(await readiness()).toBe(200);
      const releaseHttp = fill([http], FILES_MAX);
      await expect.poll(() => node.log, WAIT).toContain('refuses new connections on http-addr');

      await writeAndRead(client, 96);
      expect(await metric('norikv_wal_segments')).toBeGreaterThan(16);
      expect(await metric('norikv_lsm_flush_failures_total')).toBe(0);
      const isTable = (name) => /\.(sst|keys?)$/.test(name);
      const fds = `/proc/${node.pid}/fd`;
      // A compaction may just have merged many tables, and the limit is tested only with more than it allows.
      while (readdirSync(dir.path, { recursive: true }).filter(isTable).length <= 32) await writeAndRead(client, 4);
      await expect
        .poll(() => readdirSync(fds).filter((fd) => isTable(targetOf(`${fds}/${fd}`))).length, WAIT)
        .toBeLessThanOrEqual(32);
      expect(await metric('process_max_fds')).toBe(FILES_MAX);
      expect(await metric('process_open_fds')).toBeGreaterThan(80);
      await expect.poll(refusals, WAIT).toContain('on rpc-addr, to stay within its limit of 256 open files');
      expect(node.log).not.toMatch(/EMFILE|too many files|"level":"error"/);

      releaseRpc();
      releaseHttp();
      await expect.poll(readiness, WAIT).toBe(200);
    }, 120_000);

    test('survives a time in which it cannot open any file', async () => {
      const { metric, refusals } = await observe(node);
      const setLimit = (files) => execFileSync('prlimit', [`--nofile=${files}:`, `--pid=${node.pid}`]);
      setLimit(3);
      const writing = writeAndRead(client, 8).catch((error) => error);
      await expect.poll(refusals, WAIT).toContain('has run out of open files');
      expect(await metric('process_resident_memory_bytes')).toBeGreaterThan(0);
      setLimit(FILES_MAX);
      await writing;
      // Until a failed flush has been retried, the node accepts only what fits into its memtables.
      await expect.poll(() => metric('norikv_lsm_sealed_memtables'), WAIT).toBe(0);
      await expect.poll(readiness, WAIT).toBe(200);
      await writeAndRead(client, 8);
      expect(await node.stop()).toBe(0);
    }, 120_000);
  },
);
