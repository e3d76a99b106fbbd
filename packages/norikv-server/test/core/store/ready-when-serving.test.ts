// A node that reports ready can serve requests.
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { freePort } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { NodeConfig } from '../../../src/config/node-config.js';
import { startNode } from '../../../src/node.js';
import { silentLogger } from '../../../src/ports/logger.js';

const host = '127.0.0.1';
const anyPort = { host, port: 0 };

const CONFIG: NodeConfig = {
  ...{ nodeId: 'n1', dataDir: '/data', rpcAddr: anyPort, peerAddr: anyPort, gossipAddr: anyPort, httpAddr: anyPort },
  ...{ rpcAdvertise: '', peerAdvertise: '', httpAdvertise: '', join: [], expect: 1, insecure: false, allowedHosts: [] },
  ...{ logLevel: 'silent', logFormat: 'json', drainTimeoutMs: 1000, replaceAfterMs: 300_000, fsync: 'batch' },
  ...{
    memtableBytes: 4 * 1024 * 1024,
    blockCacheBytes: 1024 * 1024,
    logSegmentBytes: 4 * 1024 * 1024,
    ballastBytes: 0,
    replicationGroups: 24,
  },
};

test('a starting node reports ready only once it serves requests', async () => {
  const fs = new MemoryFileSystem();
  const port = await freePort();
  const config = { ...CONFIG, httpAddr: { host, port } };
  const starting = startNode(config, { logger: silentLogger, fs, executor: inlineExecutor(fs) });
  const url = `http://${host}:${port}`;
  while ((await fetch(`${url}/readyz`).catch(() => undefined))?.status !== 200);
  const { status } = await fetch(`${url}/kv/a`, { method: 'PUT', body: 'x' });
  expect(status).toBe(200);
  await (await starting).stop('the test is over');
});
