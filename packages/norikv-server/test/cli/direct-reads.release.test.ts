// A backup of six secured nodes in this process, through one endpoint. Each node advertises a proxy, which counts the
// bytes and can fail.
import { randomBytes } from 'node:crypto';
import { cp, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock as clock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { FaultProxy, freePorts } from 'nori-testkit';
import { Credentials } from 'norikv-client';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { initCaDirectory, writeNodeDirectory } from '../../src/adapters/pki/ca-directory.js';
import { openWriter } from '../../src/backup/repository/writer.js';
import { DirectoryStore } from '../../src/backup/stores/directory-store.js';
import { takeBackup } from '../../src/backup/take/take-backup.js';
import { withBackupSource } from '../../src/cli/backup/remote-source.js';
import { type SessionOptions, withClient } from '../../src/cli/session.js';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { createdDisk } from '../cluster/created-disk.js';

const WAIT = { timeout: 60_000, interval: 200 };
const SLOW = { timeout: 120_000 };
const IDS = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6'];
const [KEYS, VALUE_BYTES] = [2400, 2000];

let dir: string;
let token: string;
let nodes: RunningNode[] = [];
let proxies: FaultProxy[] = [];
const bytes = IDS.map(() => 0);

/** @param caDir has the CA that signs their certificates */
const startNodes = async (ids: readonly string[], caDir: string, advertised: readonly string[] = []) => {
  const free = [...(await freePorts(4 * ids.length))];
  const ports = ids.map(() => ({ rpc: free.pop()!, http: free.pop()!, peer: free.pop()!, gossip: free.pop()! }));
  const configs = [];
  for (const [at, id] of ids.entries()) {
    const config = testConfig(ports, at, id, '/data', await writeNodeDirectory(caDir, id));
    configs.push({ ...config, replicationGroups: 12, rpcAdvertise: advertised[at] ?? '' });
  }
  return Promise.all(
    configs.map(async (config) => {
      const fs = await createdDisk(config);
      return startNode(config, { logger: silentLogger, fs, executor: inlineExecutor(fs) });
    }),
  );
};

const sessionAt = (endpoints: readonly string[]): SessionOptions => {
  const credentials = new Credentials({ endpoints, tls: { caFile: join(dir, 'n1/ca.crt') }, token }, {});
  return { endpoints, output: 'plain', timeoutMs: 20_000, credentials: async () => credentials };
};

const heal = (): void => {
  for (const [at, proxy] of proxies.entries()) {
    proxy.target = nodes[at]!.rpcAddress;
    proxy.link().heal();
  }
};

/** Takes a full backup. @param midway runs once, when a tenth has been copied */
const backUp = (midway = (): void => {}, endpoints = [proxies[0]!.address]) =>
  withBackupSource(sessionAt(endpoints), async (source) => {
    const { clusterId } = await source.layout();
    await source.locateMembers!();
    const shared = { clusterId, clock, randomBytes };
    const holder = { host: 'here', pid: 1, isAlive: () => true };
    const writer = await openWriter(new DirectoryStore(new MemoryFileSystem(), '/backups'), { ...shared, holder });
    let pending: (() => void) | undefined = midway;
    const onProgress = ({ copiedBytes }): void => {
      if (10 * copiedBytes < KEYS * VALUE_BYTES) return;
      pending?.();
      pending = undefined;
    };
    bytes.fill(0);
    const taken = takeBackup({ ...shared, source, writer, onProgress, bytesPerSecond: KEYS * VALUE_BYTES });
    const { backup } = await taken.finally(() => writer.close());
    expect(backup.addedBytes).toBeGreaterThan(KEYS * VALUE_BYTES);
    return IDS.map((id) => source.entryOf!(id));
  });

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'norikv-test-'));
  ({ rootToken: token } = await initCaDirectory(dir));
  proxies = await Promise.all(IDS.map((_, at) => FaultProxy.open({ onBytes: ({ length }) => (bytes[at]! += length) })));
  const advertised = proxies.map(({ address }) => address);
  nodes = await startNodes(IDS, dir, advertised);
  heal();
  const entries = Array.from({ length: KEYS }, (_, i) => [`key ${i}`, randomBytes(VALUE_BYTES)] as const);
  const fill = () => withClient(sessionAt(advertised), (db) => Promise.all(entries.map((entry) => db.put(...entry))));
  await vi.waitFor(fill, WAIT);
}, 150_000);

afterEach(heal);

afterAll(async () => {
  await Promise.all([...nodes.map((node) => node.stop('test')), ...proxies.map((proxy) => proxy.close())]);
  await rm(dir, { recursive: true, force: true });
}, 60_000);

test('at most a fifth of the bytes pass through any node', SLOW, async () => {
  expect(await backUp()).toEqual(IDS);
  const share = Math.max(...bytes) / bytes.reduce((sum, count) => sum + count);
  process.stdout.write(`share of the busiest of six nodes: ${share.toFixed(3)}\n`);
  expect(share).toBeLessThanOrEqual(1 / 5);
});

test('relays the nodes whose addresses refuse, drop packets, or lead to another member', SLOW, async () => {
  proxies[1]!.link().mode = 'cut';
  proxies[2]!.link().mode = 'held';
  proxies[3]!.target = nodes[4]!.rpcAddress;
  expect(await backUp()).toEqual(['n1', 'n1', 'n1', 'n1', 'n5', 'n6']);
});

test('spreads the relayed nodes over the endpoints', SLOW, async () => {
  for (const proxy of proxies) proxy.link().mode = 'cut';
  const entries = await backUp(undefined, [nodes[0]!.rpcAddress, nodes[1]!.rpcAddress]);
  expect(entries.toSorted()).toEqual(['n1', 'n1', 'n1', 'n2', 'n2', 'n2']);
});

test.each(['cut', 'held'] as const)('turns to a relay when a link is %s midway', SLOW, async (mode) => {
  expect(await backUp(() => (proxies[1]!.link().mode = mode))).toEqual(['n1', 'n1', ...IDS.slice(2)]);
});

test('continues through other nodes when its only endpoint is lost midway', SLOW, async () => {
  const [first] = await backUp(() => (proxies[0]!.link().mode = 'cut'));
  expect(IDS.slice(1)).toContain(first);
});

test.each(['the same CA', 'another CA'])('ignores a namesake in another cluster with %s', SLOW, async (which) => {
  const caDir = await mkdtemp(join(tmpdir(), 'norikv-test-'));
  onTestFinished(() => rm(caDir, { recursive: true, force: true }));
  if (which === 'another CA') await initCaDirectory(caDir);
  else await cp(dir, caDir, { recursive: true, filter: (path) => !path.startsWith(join(dir, 'n2')) });
  const [stranger] = await startNodes(['n2'], caDir);
  onTestFinished(() => stranger!.stop('test'));
  const takeOver = (): void => {
    proxies[1]!.target = stranger!.rpcAddress;
    proxies[1]!.link().reset();
  };
  expect((await backUp(takeOver))[1]).toBe('n1');
  expect((await backUp())[1]).toBe('n1');
});
