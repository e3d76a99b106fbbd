// Nodes that were interrupted during the bootstrap rejoin their cluster, even without --join.
import net from 'node:net';
import { type FileSystem, systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { noopMeter } from 'nori-observe';
import { freePort } from 'nori-testkit';
import { expect, test } from 'vitest';
import { SwimMembership } from '../../src/adapters/membership/swim-membership.js';
import type { NodeTransport } from '../../src/adapters/peer/peer-transport.js';
import { AtomicFile } from '../../src/adapters/storage/atomic-file.js';
import { type DataDir, openDataDir } from '../../src/adapters/storage/data-dir.js';
import { loadConfig } from '../../src/config/load.js';
import { InitRequests } from '../../src/core/cluster/init-requests.js';
import { MetaGroup } from '../../src/core/meta/meta-group.js';
import { META_GROUP } from '../../src/domain/cluster/groups.js';
import { encodeMetaCommand } from '../../src/domain/cluster/meta-command.js';
import { type Logger, silentLogger } from '../../src/ports/logger.js';
import type { ClusterRuntime } from '../../src/wiring/cluster.js';
import { openCluster } from '../../src/wiring/open-cluster.js';
import { systemHost } from '../../src/wiring/system-host.js';

const CLUSTER_ID = '00112233445566778899aabbccddeeff';
const MEMBERS = ['n1', 'n2', 'n3'];
const SETTINGS = { shardCount: 1024, groupCount: 1024, replicationFactor: 3, protocolVersion: 1 };

const open = async (
  fs: FileSystem,
  dataDir: DataDir,
  flags: Record<string, string>,
  logger: Logger = silentLogger,
): Promise<ClusterRuntime> => {
  const { config } = await loadConfig({ flags, env: {}, readText: async () => '' });
  return openCluster({
    init: new InitRequests(systemClock),
    host: systemHost,
    config,
    fs,
    clock: systemClock,
    random: Math.random,
    meter: noopMeter,
    logger,
    dataDir,
    rpcAddress: '127.0.0.1:7447',
    httpAddress: '127.0.0.1:8080',
    version: '1',
    newClusterId: () => CLUSTER_ID,
    newStartId: () => 'first',
    onPeerConnected: () => {},
    signal: new AbortController().signal,
  });
};

/** Node n1 of a bootstrapped cluster of three, started without --join. */
const restart = async (knowsNodes: boolean, gossip = '127.0.0.1:0'): Promise<ClusterRuntime> => {
  const fs = new MemoryFileSystem();
  const dataDir = await openDataDir({ fs, dir: '/data', nodeId: 'n1', nowMs: 0 });
  await dataDir.saveIdentity({ clusterId: CLUSTER_ID, phase: 'formed', members: MEMBERS });
  if (knowsNodes) {
    const meta = await MetaGroup.open(new AtomicFile(fs, (await dataDir.store()).meta), systemClock);
    const place = { group: META_GROUP, term: 1, index: 2 };
    meta.apply(place, encodeMetaCommand({ type: 'form', settings: SETTINGS, members: MEMBERS }));
    meta.advance(META_GROUP, {
      ...place,
      config: { voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false },
    });
    await meta.close();
  }
  return open(fs, dataDir, { 'gossip-addr': gossip });
};

test('a node restarts although the others have not registered their addresses', async () => {
  const parts = await restart(true);
  expect(parts.clusterId).toBe(CLUSTER_ID);
  await parts.close();
});

test('a node that was interrupted before it had the meta state can be found by the others', async () => {
  const gossip = `127.0.0.1:${await freePort()}`;
  const parts = await restart(false, gossip);
  const other = await SwimMembership.start({
    nodeId: 'n2',
    bind: { host: '127.0.0.1', port: 0 },
    descriptor: new Uint8Array(0),
    meter: noopMeter,
  });
  try {
    expect(await other.join([gossip])).toBe(true);
  } finally {
    await other.close();
    await parts.close();
  }
});

test('refuses addresses that are too long for gossip before it stores anything', async () => {
  const fs = new MemoryFileSystem();
  const dataDir = await openDataDir({ fs, dir: '/data', nodeId: 'n1', nowMs: 0 });
  const gossip = `127.0.0.1:${await freePort()}`;
  const name = `${'a'.repeat(155)}:7447`;
  const flags = {
    'gossip-addr': gossip,
    join: gossip,
    'rpc-advertise': name,
    'peer-advertise': name,
    'http-advertise': name,
  };
  const opened = open(fs, dataDir, flags);
  await expect(opened).rejects.toMatchObject({ code: 'ADDRESS_UNUSABLE' });
  expect(dataDir.identity).toBeUndefined();
});

test('logs a bounded number of refused connections from unknown node ids', async () => {
  const fs = new MemoryFileSystem();
  const dataDir = await openDataDir({ fs, dir: '/data', nodeId: 'n1', nowMs: 0 });
  await dataDir.saveIdentity({ clusterId: CLUSTER_ID, phase: 'formed', members: MEMBERS });
  let told = 0;
  const logger = { ...silentLogger, warn: () => void told++ };
  const parts = await open(fs, dataDir, { 'gossip-addr': '127.0.0.1:0', 'peer-addr': '127.0.0.1:0' }, logger);
  const transport = parts.storeDependencies().transport('log') as NodeTransport;
  await transport.start({ onFrame: () => {}, onUnreachable: () => {} });
  const port = Number(transport.address.split(':')[1]);
  const claim = (from: string) =>
    new Promise((resolve) => {
      const strings = ['another cluster', from, 'n1', ''].map((text) => String.fromCharCode(text.length) + text);
      const body = `\x01${strings.join('')}`;
      const socket = net
        .connect(port, '127.0.0.1')
        .on('error', () => {})
        .on('close', resolve)
        .resume();
      socket.end(`NORIPEER\x01${String.fromCharCode(body.length)}\0${body}`);
    });
  for (let i = 0; i < 1_100; i += 100) {
    await Promise.all(Array.from({ length: 100 }, (_, j) => claim(`stranger ${i + j}`)));
  }
  expect(told).toBe(1_000);
  await transport.close();
  await parts.leave();
  await parts.close();
});
