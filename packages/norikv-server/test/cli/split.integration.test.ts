// The norikv split command, against a node in this process.
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { launch, norikv } from './norikv.js';

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });

const dir = await mkdtemp(join(tmpdir(), 'norikv-cli-'));
const [rpc, http, peer, gossip] = await freePorts(4);
const endpoint = `127.0.0.1:${rpc}`;
let node: RunningNode;
let client: NoriClient;
/** The copy cannot begin until this resolves. */
let releaseCopy: () => void;

const run = (...args: string[]) => norikv(['--endpoints', endpoint, ...args]);

/** Starts the command, and waits until the split has begun. */
const begin = async () => {
  const child = launch(['split', '--endpoints', endpoint, '--groups', '6']);
  let stderr = '';
  child.stderr.on('data', (chunk) => {
    stderr += chunk;
  });
  const ended = once(child, 'close').then(([code]) => [code, stderr]);
  await expect.poll(() => stderr, { timeout: 50_000 }).toContain('Splitting the Raft group into 6');
  return { child, ended };
};

beforeAll(async () => {
  const released = new Promise<void>((resolve) => {
    releaseCopy = resolve;
  });
  const mkdir = async (path, mode) => {
    if (path.includes('/store-0/split')) await released;
    return nodeFileSystem.mkdir(path, mode);
  };
  const fs = { ...nodeFileSystem, mkdir };
  const config = testConfig([{ rpc, http, peer, gossip }], 0, 'n1', dir, undefined);
  const dependencies = { logger: silentLogger, fs, executor: inlineExecutor(nodeFileSystem) };
  node = await startNode({ ...config, replicationGroups: 1, hasDefaultGroups: true }, dependencies);
  client = await NoriClient.connect({ endpoints: [endpoint], timeoutMs: 60_000 });
  await client.put('kept', 'value');
});

afterAll(async () => {
  releaseCopy();
  await client?.close();
  await node?.stop('test');
  await rm(dir, { recursive: true, force: true });
});

test('names a wrong option, and a server that is no node', async () => {
  const server = createServer((_request, response) => response.writeHead(404).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const old = `127.0.0.1:${server.address().port}`;
  const results = await Promise.all([run('split', '--groups', '1'), norikv(['split', '--endpoints', old])]);
  server.close();
  expect(results.map(({ code, stderr }) => [code, stderr])).toEqual([
    [2, expect.stringContaining('--groups: "1" is not allowed')],
    [1, expect.stringContaining(`${old} is not the client port of a node`)],
  ]);
});

test('goes on after Ctrl-C, until it is cancelled', async () => {
  const first = await begin();
  first.child.kill('SIGINT');
  expect(await first.ended).toEqual([1, expect.stringMatching(/The split goes on\..*norikv split --cancel/)]);
  expect((await run('status')).text).toMatch(/^split +copying into 6 groups/m);
  const second = await begin();
  expect(await run('split', '--cancel')).toMatchObject({ code: 0, text: expect.stringContaining('keeps its one') });
  expect(await second.ended).toEqual([1, expect.stringContaining('CANCELLED: The split was cancelled')]);
});

test('waits until the node serves the new groups, and confirms that when it is repeated', async () => {
  releaseCopy();
  expect(await run('split')).toMatchObject({ code: 0, text: 'OK the cluster has 24 Raft groups\n' });
  const health = await (await fetch(`http://127.0.0.1:${http}/health`)).json();
  expect(health).toMatchObject({ ready: true, groupCount: 24, split: { phase: 'done' } });
  expect(await client.getString('kept')).toBe('value');
  expect(JSON.parse((await run('split', '-o', 'json')).text)).toEqual({ phase: 'done', groups: 24, down: [] });
});
