// The split of a cluster's only Raft group (docs/rules.md, 23), on real nodes in virtual time.
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { SplitParticipant } from '../../src/core/split/split-participant.js';
import { sleep } from '../../src/core/time/waiting.js';
import { ATTEMPTS_MAX } from '../../src/domain/cluster/split-state.js';
import { NEW_GROUPS, SplitCluster } from './split-cluster.js';
import { isReady } from './virtual-cluster.js';

const keysOf = (prefix, count) => Array.from({ length: count }, (_, i) => `${prefix} ${String(i).padStart(5, '0')}`);

let cluster: SplitCluster;
afterEach(() => cluster.close());

test.each([1, 3, 5])('%i nodes keep all keys, take new ones, and start again', async (size) => {
  cluster = await SplitCluster.start(size);
  const [before, after] = [keysOf('before', 3000), keysOf('later', 50)];
  await cluster.put('n1', before);
  await cluster.split();
  await cluster.put('n1', after);
  expect(await cluster.keys('n1')).toEqual([...before, ...after]);

  await cluster.clock.advanceAsync(6000);
  for (const [id, node] of Object.entries(cluster.nodes)) {
    expect(node.failure).toBeUndefined();
    expect(await node.disk.stat('/data/store-0/split')).toBeUndefined();
    cluster.start(id, { disk: node.kill() });
  }
  await cluster.until(() => cluster.running.every(isReady));
  expect(await cluster.keys('n1')).toEqual([...before, ...after]);
});

test('a group that was never written to is split too', async () => {
  cluster = await SplitCluster.start(3);
  await cluster.split();
  await cluster.put('n2', keysOf('key', 20));
  expect(await cluster.keys('n3')).toEqual(keysOf('key', 20));
});

test('the new groups take writes before a restarted replica could vote', async () => {
  cluster = await SplitCluster.start(3);
  await cluster.put('n1', ['first']);
  await cluster.begin();
  await cluster.until(() => cluster.running.some(({ parts }) => parts.cluster?.meta.state.split.phase === 'done'), 5);
  const committedMs = cluster.clock.monotonic();
  await cluster.until(() => cluster.nodes.n1.parts.router?.groupCount > 1 && cluster.nodes.n1.service.isOpen, 5);
  await cluster.put('n1', keysOf('key', 50));
  expect(cluster.clock.monotonic() - committedMs).toBeLessThan(1500);
});

test.each([
  ['begins between the short pauses of a throttled replica', 50, 'done'],
  ['waits for a stalled replica', 60_000, 'copying'],
])('an attempt %s', async (_, pauseMs, phase) => {
  cluster = await SplitCluster.start(3);
  await cluster.put('n1', ['first']);
  await cluster.begin();
  await cluster.until(() => cluster.splitOf('n2').phase === 'copying', 5);
  // As under a bulk load, the next pause begins as soon as the waiting writers have had their turn.
  const { storage } = cluster.nodes.n2.parts.opened.store;
  let stalled = true;
  Object.defineProperty(storage, 'stalled', { get: () => stalled });
  storage.whenWritable = async () => {
    await sleep(cluster.clock, pauseMs);
    stalled = false;
    cluster.clock.setTimer(0, () => (stalled = true));
  };
  await cluster.clock.advanceAsync(10_000);
  expect(cluster.splitOf()).toMatchObject({ phase, failedAttempts: 0 });
});

test('an attempt does not begin after the copy has failed during the survey', async () => {
  cluster = await SplitCluster.start(3);
  await cluster.put('n1', ['first']);
  await cluster.begin();
  await cluster.until(() => cluster.splitOf('n2').phase === 'copying', 5);
  const { storage } = cluster.nodes.n2.parts.opened.store;
  const survey = SplitParticipant.prototype.survey;
  let isLast = false;
  const spy = vi.spyOn(SplitParticipant.prototype, 'survey').mockImplementation(function (options) {
    isLast = options?.isLast === true;
    return survey.call(this, options);
  });
  onTestFinished(() => spy.mockRestore());
  let failures = 0;
  storage.whenWritable = async () => {
    if (!isLast || failures++ > 0) return;
    storage.follower.check = () => {
      throw new Error('Injected failure');
    };
  };
  await cluster.untilSplit();
  expect([failures > 0, cluster.splitOf().failedAttempts]).toEqual([true, 0]);
});

/** Begins a split, and aborts so many attempts that the next is two minutes away. */
const backOff = async () => {
  cluster = await SplitCluster.start(3);
  await cluster.put('n1', ['first']);
  const disk = cluster.nodes.n3.kill();
  await cluster.begin();
  await cluster.until(() => cluster.splitOf().phase === 'copying');
  for (let failed = 1; failed < ATTEMPTS_MAX; failed++) {
    await cluster.propose({ type: 'abort-split', attempt: cluster.splitOf().attempt, reason: 'test', isFinal: false });
    await cluster.until(() => cluster.splitOf().failedAttempts === failed);
  }
  cluster.start('n3', { disk });
  await cluster.clock.advanceAsync(20_000);
  expect(cluster.splitOf().phase).toBe('copying');
};

test('a split tries again after its backoff', async () => {
  await backOff();
  await cluster.clock.advanceAsync(110_000);
  await cluster.untilSplit();
  expect(await cluster.keys('n3')).toEqual(['first']);
});

test('a new split does not wait for the backoff of a cancelled one', async () => {
  await backOff();
  await cluster.propose({ type: 'cancel-split' });
  await cluster.until(() => cluster.splitOf().phase === 'stopped');
  await cluster.begin();
  await cluster.clock.advanceAsync(5000);
  expect(cluster.splitOf().phase).toBe('done');
  await cluster.untilSplit();
  expect(await cluster.keys('n3')).toEqual(['first']);
});

test.each([
  ['its ballast', false],
  ['the remnant of its ballast', true],
])('a node whose disk fills at the commit uses %s to serve the new groups', async (_, isReleased) => {
  cluster = await SplitCluster.start(3, { ballastBytes: 2 ** 20 });
  await cluster.put('n1', ['first']);
  await cluster.clock.advanceAsync(2000);
  const { disk, parts } = cluster.nodes.n2;
  const { onOperation } = disk;
  const fill = async (): Promise<void> => {
    disk.onOperation = onOperation;
    // Other programs take the released space.
    if (isReleased) {
      parts.opened.log.releaseBallast();
      await sleep(cluster.clock, 50);
    }
    disk.capacityBytes = Number.MAX_SAFE_INTEGER;
    disk.capacityBytes -= await disk.freeBytes('/');
  };
  disk.onOperation = (operation) =>
    cluster.splitOf('n2').phase === 'done' && operation.path.endsWith('meta.tmp') ? fill() : onOperation(operation);
  await cluster.begin();
  await cluster.until(() => disk.onOperation === onOperation);
  await cluster.clock.advanceAsync(3000);
  expect(cluster.nodes.n2.parts.router?.groupCount).toBe(NEW_GROUPS);
  expect(await cluster.keys('n2')).toEqual(['first']);
});
