// The parts of the rule on replaced clusters. The `replaced` profile of the simulation runs them together.
import { MemoryFileSystem } from 'nori-io/memory';
import { VirtualClock } from 'nori-testkit';
import { successorClusterId } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { AtomicFile } from '../../../src/adapters/storage/atomic-file.js';
import { WriteFence } from '../../../src/core/backup/write-fence.js';
import { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import { Replacement } from '../../../src/core/cluster/replacement.js';
import { SuccessionMonitor } from '../../../src/core/cluster/succession-monitor.js';
import {
  DESCRIPTOR_BYTES_MAX,
  decodeDescriptor,
  encodeDescriptor,
  hasHadQuorum,
  PEER_REVISION,
} from '../../../src/domain/cluster/node-descriptor.js';
import { silentLogger as logger } from '../../../src/ports/logger.js';
import { problemsWith } from '../health/support.js';

const FORMER = `${'0'.repeat(12)}fffe${'a'.repeat(16)}`;
const OWN = successorClusterId(FORMER, '1'.repeat(32));
const NEXT = successorClusterId(OWN, '2'.repeat(32));
const LATER = successorClusterId(NEXT, '3'.repeat(32));

const descriptorOf = (clusterId, more = {}) => ({
  ...{ protocolVersion: 1, shardCount: 1024, phase: 'formed', clusterId, members: '', version: '', http: '' },
  ...{ stores: [], groups: 1, revision: PEER_REVISION, ...more },
});
const peerOf = (nodeId, clusterId, more) => ({
  ...{ nodeId, address: `${nodeId}:1`, state: 'alive' },
  descriptor: encodeDescriptor(descriptorOf(clusterId, more)),
});

const newDisk = async () => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/data');
  return fs;
};

const start = async (fs) => {
  const fenceFile = new AtomicFile(fs, '/data/fence');
  const fence = await WriteFence.open(fenceFile, logger);
  const replacement = await Replacement.open({
    clusterId: OWN,
    file: new AtomicFile(fs, '/data/known'),
    fence,
    logger,
  });
  const node = { fence, fenceFile, replacement, clock: new VirtualClock(), members: [], inspected: [] };
  const membership = {
    peers: () => node.members,
    foreignNodes: () => [],
    announce: (bytes) => (node.announced = decodeDescriptor(bytes)),
    inspect: (address) => node.inspected.push(address),
    onForeignNode: (listener) => (node.meet = listener),
    onChange: (listener) => {
      node.see = (...members) => listener(Object.assign(node, { members }));
    },
  };
  const directory = new ClusterDirectory({ nodeId: 'n1', descriptor: descriptorOf(OWN), membership });
  node.monitor = new SuccessionMonitor({ ...node, logger, clusterId: OWN, directory, membership, state: () => ({}) });
  return node;
};

test.each([
  ['a restore without a quorum', NEXT, { awaitsQuorum: true }],
  ['a node that only joins a successor', NEXT, { phase: 'joining' }],
  ['a copy', 'c'.repeat(32), {}],
  ['another restore of the same cluster', successorClusterId(FORMER, '4'.repeat(32)), {}],
  ['a predecessor', FORMER, {}],
])('is not stopped by %s (rule 22)', async (_, clusterId, more) => {
  const node = await start(await newDisk());
  node.meet(peerOf('n2', clusterId, more));
  expect([node.replacement.error, node.fence.isActive, node.announced]).toEqual([undefined, false, undefined]);
});

test.each([NEXT, LATER])(
  'stays stopped after a restart, also for a release that knows only the fence (rule 22)',
  async (id) => {
    const fs = await newDisk();
    const node = await start(fs);
    node.meet(peerOf('n2', id));
    expect(node.fence.error).toMatchObject({ code: 'UNAVAILABLE', message: expect.stringContaining(id) });
    await node.replacement.save();
    const { replacement, fence, fenceFile, announced } = await start(fs.kill());
    expect([replacement.replacedBy, fence.isRecovering, announced?.isReplaced]).toEqual([[id], false, true]);
    // Neither a recovery nor its cancellation lifts it.
    await fence.set({ lost: ['n2'] });
    await fence.set(undefined);
    expect(fence.error).toBe(replacement.error);
    expect(Buffer.from(await fenceFile.load()).toString()).toBe('{"format":1,"lost":[],"replaced":true}');
  },
);

test('stops although its disk fails, and stores that later (rule 22)', async () => {
  const fs = new MemoryFileSystem();
  const node = await start(fs);
  node.meet(peerOf('n2', NEXT));
  await node.clock.advanceAsync(2000);
  expect(node.replacement.replacedBy).toEqual([NEXT]);
  await fs.mkdir('/data');
  await node.clock.advanceAsync(2000);
  expect((await start(fs.kill())).replacement.replacedBy).toEqual([NEXT]);
});

test('learns of a successor from a member, and gives no quorum to a member that still serves (rule 22)', async () => {
  const node = await start(await newDisk());
  const serving = peerOf('n3', OWN);
  node.see(serving);
  expect(node.monitor.excludes('n3')).toBe(false);
  node.see(peerOf('n2', OWN, { isReplaced: true, successors: [{ clusterId: NEXT, isOverruled: false }] }), serving);
  expect(node.replacement.replacedBy).toEqual([NEXT]);
  expect(['n2', 'n3'].map((id) => node.monitor.excludes(id))).toEqual([false, true]);
});

test('is reinstated for one successor, durably, whatever that one or a member says later (rule 22)', async () => {
  const fs = await newDisk();
  const first = await start(fs);
  first.meet(peerOf('n2', NEXT));
  for (const id of [OWN, FORMER, 'c'.repeat(32)]) await expect(first.replacement.reinstate(id)).rejects.toThrow(OWN);
  await first.replacement.reinstate(NEXT);
  const stored = `{"format":1,"successors":[{"clusterId":"${NEXT}","isOverruled":true}]}`;
  expect(Buffer.from(await new AtomicFile(fs, '/data/known').load()).toString()).toBe(stored);
  const node = await start(fs.kill());
  node.meet(peerOf('n2', NEXT));
  node.see(peerOf('n3', OWN, { isReplaced: true, successors: [{ clusterId: NEXT, isOverruled: false }] }));
  expect([node.fence.isActive, await node.fenceFile.load()]).toEqual([false, undefined]);
  node.meet(peerOf('n2', LATER));
  expect(node.replacement.replacedBy).toEqual([LATER]);
});

test('keeps inspecting a restore that may reach its quorum later', async () => {
  const node = await start(await newDisk());
  node.meet(peerOf('n2', NEXT, { awaitsQuorum: true }));
  node.meet(peerOf('n3', 'c'.repeat(32)));
  await node.clock.advanceAsync(2500);
  expect(node.inspected).toEqual(['n2:1', 'n2:1']);
});

test('reports a predecessor while it runs, and as critical while it serves', async () => {
  const node = await start(await newDisk());
  const reported = () => problemsWith({ predecessors: node.monitor.predecessors });
  node.meet(peerOf('n4', FORMER, { isReplaced: true }));
  node.meet(peerOf('n5', FORMER));
  expect(reported()).toMatchObject([{ isCritical: true, message: expect.stringContaining('runs on n5, and may') }]);
  node.meet(peerOf('n5', FORMER, { isReplaced: true }));
  expect(reported()).toMatchObject([{ code: 'PREDECESSOR_RUNNING', isCritical: false }]);
  await node.clock.advanceAsync(11_000);
  expect(reported()).toEqual([]);
});

test('a descriptor keeps its bytes, and never claims a quorum by omission', () => {
  const successors = [NEXT, LATER].map((clusterId, at) => ({ clusterId, isOverruled: at === 1 }));
  const succession = { awaitsQuorum: true, isReplaced: true, successors };
  const bytes = encodeDescriptor(descriptorOf(OWN, succession));
  expect(Buffer.from(bytes.subarray(-21)).toString('hex')).toBe('040302222222222222000000333333333333000101');
  expect(decodeDescriptor(bytes)).toMatchObject(succession);
  const baseBytes = encodeDescriptor(descriptorOf(OWN)).length + 1;
  for (let spare = 0; spare < 25; spare++) {
    const http = 'h'.repeat(DESCRIPTOR_BYTES_MAX - baseBytes - spare);
    const full = encodeDescriptor(descriptorOf(OWN, { ...succession, http }));
    expect([full.length <= DESCRIPTOR_BYTES_MAX, hasHadQuorum(decodeDescriptor(full))]).toEqual([spare >= 2, false]);
  }
});
