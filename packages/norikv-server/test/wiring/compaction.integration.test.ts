// What `norikv compact` promises, on real nodes in virtual time.
import { encryptedFileSystem } from 'nori-io';
import { afterEach, expect, test, vi } from 'vitest';
import { KEY_A } from '../encryption-keys.js';
import { tablesWith } from '../table-markers.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';

vi.setConfig({ testTimeout: 60_000 });

const KIB = 1024;
const OLD = 'old-value';
const NODES = ['n1', 'n2', 'n3'];
const KEYS = Array.from({ length: 40 }, (_, i) => `key ${i}`);
/** The tests fill disks and take time by the size of their values. */
const UNCOMPRESSED = { compression: 'none' } as const;
const SLOW = { bytesPerSecond: KIB };

let cluster: VirtualCluster;

afterEach(() => cluster.close());

const bytesOf = (text) => new TextEncoder().encode(text);
const storeOf = (id) => cluster.nodes[id].parts.opened.store;
const pass = (ms) => cluster.clock.advanceAsync(ms);
const holders = async (marker = OLD) => {
  const found = await Promise.all(NODES.map((id) => tablesWith(cluster.nodes[id].disk, '/data', marker)));
  return NODES.filter((_, at) => found[at].length > 0);
};

const write = (keys, value, ttlMs = 0, through = 'n1') => {
  const one = (key) => {
    const change = value === undefined ? { kind: 'delete' } : { kind: 'put', value: bytesOf(value), ttlMs };
    const txn = { checks: [], reads: [], writes: [{ ...change, key: bytesOf(key) }] };
    const deadlineMs = cluster.clock.monotonic() + 20_000;
    return cluster.nodes[through].forwarder.txn({ txn, identity: undefined, deadlineMs, cancelled: false });
  };
  return cluster.settle(Promise.all(keys.map(one)));
};

const flushAll = async () => {
  await pass(500);
  await cluster.settle(Promise.all(NODES.map((id) => cluster.nodes[id].service.flush())));
};

/** Two values among many are old, too few for an automatic compaction. */
const start = async (options = {}, ttlMs = 0) => {
  cluster = new VirtualCluster(3, 4, UNCOMPRESSED);
  await cluster.bootstrap({ n1: options, n2: options, n3: options });
  await write(KEYS, 'live'.padEnd(KIB));
  await write(['deleted', 'overwritten'], OLD, ttlMs);
  await flushAll();
};

const change = async () => {
  await write(['deleted'], undefined);
  await write(['overwritten'], 'new');
};

/** Consumes a run in the background, until `run.isLost` is set. */
const begin = (through, request = {}) => {
  const run = { results: {}, reasons: {}, current: undefined, isLost: false, ended: undefined };
  run.ended = (async () => {
    const full = { nodeIds: [], bytesPerSecond: 0, runId: '', cancel: false, ...request };
    for await (const event of await cluster.nodes[through].service.compact(full)) {
      if (run.isLost) break;
      run.current = event.totalBytes > 0 ? event.nodeId : undefined;
      if (event.type === 'plan' || event.verdict === 'running') continue;
      run.results[event.nodeId] = event.code || event.verdict;
      run.reasons[event.nodeId] = event.reason;
    }
    return run;
  })();
  return run;
};

const compact = (through, request) => cluster.settle(begin(through, request).ended);
const count = (id, message) => cluster.nodes[id].logs.filter((line) => line === message).length;
const running = () =>
  NODES.filter((id) => count(id, 'Manual compaction started') > count(id, 'Manual compaction ended'));
const ALL_DONE = { n1: 'done', n2: 'done', n3: 'done' };

test('erases deleted and overwritten values from a named node, and then from all in turn', async () => {
  await start();
  await change();
  await flushAll();
  expect(await holders()).toEqual(NODES);
  expect((await compact('n1', { nodeIds: ['n2'] })).results).toEqual({ n2: 'done' });
  expect(await holders()).toEqual(['n1', 'n3']);

  const run = begin('n3', { bytesPerSecond: 16 * KIB });
  const seen = new Set();
  await cluster.until(() => seen.add(running().join()) && run.results.n3 !== undefined);
  expect(run.results).toEqual(ALL_DONE);
  expect([...seen].filter((ids) => ids.includes(','))).toEqual([]);
  expect([await holders(), await holders('deleted')]).toEqual([[], []]);
  expect(await cluster.keys('n2')).toEqual([...KEYS, 'overwritten'].sort());
  await expect(compact('n1', { nodeIds: ['n4'] })).rejects.toThrow('There is no node "n4". The nodes are n1, n2, n3.');
});

test('erases values from encrypted tables', async () => {
  await start({ encryptionKeys: [KEY_A] });
  const decrypted = () => tablesWith(encryptedFileSystem(cluster.nodes.n2.disk, [KEY_A]), '/data', OLD);
  await change();
  expect(await decrypted()).not.toEqual([]);
  expect((await compact('n1')).results).toEqual(ALL_DONE);
  expect(await decrypted()).toEqual([]);
});

test('erases expired values from an idle cluster, and is incomplete unless their expiry is committed', async () => {
  await start({}, 5000);
  // Otherwise a sweep would commit the expiry.
  const resumes = NODES.map((id) => storeOf(id).writes.pause());
  await pass(15_000);
  expect(await holders()).toEqual(NODES);
  const spies = NODES.map((id) => vi.spyOn(storeOf(id), 'advanceToNow').mockRejectedValue(new Error('No quorum')));
  expect((await compact('n1', { nodeIds: ['n2'] })).reasons.n2).toContain('Expired values remain');
  for (const spy of spies) spy.mockRestore();
  for (const resume of resumes) resume();
  expect((await compact('n1')).results).toEqual(ALL_DONE);
  expect(await holders()).toEqual([]);
});

test('a node that lacks the latest deletes is incomplete, or waits until it has them', async () => {
  await start();
  cluster.partition('n3', ['n1', 'n2']);
  await pass(8000);
  await change();
  const cutOff = await compact('n3', { nodeIds: ['n3'] });
  expect([cutOff.results.n3, cutOff.reasons.n3]).toEqual(['incomplete', expect.stringContaining('are behind')]);
  const run = begin('n3', { nodeIds: ['n3'] });
  await cluster.until(() => running().includes('n3'));
  cluster.wires.release();
  expect((await cluster.settle(run.ended)).results).toEqual({ n3: 'done' });
  expect(await holders()).not.toContain('n3');
});

test('a node is incomplete while a snapshot keeps old values', async () => {
  await start();
  const pin = storeOf('n2').storage.pin();
  await change();
  const { results, reasons } = await compact('n1');
  expect([results, await holders()]).toEqual([{ ...ALL_DONE, n2: 'incomplete' }, ['n2']]);
  expect(reasons.n2).toContain('An open snapshot');
  cluster.clock.setTimer(3000, () => pin.close());
  expect([(await compact('n1')).results, await holders()]).toEqual([ALL_DONE, []]);
});

test('outwaits the snapshot that a callback transaction has just opened', async () => {
  await start();
  const txn = { checks: [], reads: [], writes: [], openView: 'transaction' };
  const deadlineMs = cluster.clock.monotonic() + 20_000;
  await cluster.settle(cluster.nodes.n1.forwarder.txn({ txn, identity: undefined, deadlineMs, cancelled: false }));
  await change();
  expect([(await compact('n1')).results, await holders()]).toEqual([ALL_DONE, []]);
});

test('ends the snapshot of a scan whose client has died', async () => {
  await start();
  const { forwarder } = cluster.nodes.n1;
  const txn = { checks: [], reads: [], writes: [] };
  const send = (fields) => cluster.settle(forwarder.txn({ txn: { ...txn, ...fields }, deadlineMs: Infinity }));
  await send({ view: (await send({ openView: 'snapshot', implicit: true })).view });
  await change();
  await pass(65_000);
  expect([(await compact('n1')).results, await holders()]).toEqual([ALL_DONE, []]);
});

test('names a node that is down, and compacts the others', async () => {
  await start();
  await change();
  cluster.nodes.n1.kill();
  expect((await compact('n2')).results).toEqual({ ...ALL_DONE, n1: 'UNAVAILABLE' });
});

test('of two runs that begin together one is refused, also for other nodes, until the first has ended', async () => {
  await start();
  await change();
  const runs = [begin('n2', { nodeIds: ['n2'], ...SLOW }), begin('n3', { nodeIds: ['n3'], ...SLOW })];
  const outcomes = Promise.allSettled(runs.map(({ ended }) => ended));
  await pass(25_000);
  expect(running()).toHaveLength(1);
  await expect(compact('n1', { nodeIds: ['n1'] })).rejects.toMatchObject({ code: 'ALREADY_EXISTS' });
  const codes = (await cluster.settle(outcomes)).map(({ status, reason }) => reason?.code ?? status);
  expect(codes.sort()).toEqual(['ALREADY_EXISTS', 'fulfilled']);
  expect((await compact('n1')).results).toEqual(ALL_DONE);
});

test.each([
  ['at once when it is cancelled', 'run', 1000],
  ['at once when a call without a run ID ends', '', 1000],
  ['by itself when its caller is gone', 'gone', 16_000],
])('a compaction stops %s', async (_, runId, withinMs) => {
  await start();
  await change();
  const run = begin('n1', { nodeIds: ['n2'], runId, ...SLOW });
  await cluster.until(() => run.current === 'n2');
  run.isLost = true;
  await cluster.settle(run.ended);
  if (runId === 'run') await compact('n3', { runId, cancel: true });
  await pass(withinMs);
  expect(running()).toEqual([]);
  expect((await compact('n3')).results).toEqual(ALL_DONE);
});

test('another node continues the run of a coordinator that has crashed, without a second start', async () => {
  await start();
  await change();
  const request = { nodeIds: ['n2'], runId: 'run', ...SLOW };
  const run = begin('n1', request);
  await cluster.until(() => run.current === 'n2');
  cluster.nodes.n1.kill();
  expect((await compact('n3', request)).results).toEqual({ n2: 'done' });
  expect(count('n2', 'Manual compaction started')).toBe(1);
});

test('a node that restarts is compacted again, and one that is cut off ends before the next begins', async () => {
  await start();
  await change();
  const run = begin('n3', SLOW);
  await cluster.until(() => run.current === 'n1');
  cluster.start('n1', { disk: cluster.nodes.n1.kill() });
  await cluster.until(() => run.current === 'n2');
  cluster.wires.hold('n2', 'n3', 3_600_000);
  await cluster.until(() => running().includes('n3'));
  expect([running(), run.results]).toEqual([['n3'], { n1: 'done', n2: 'UNAVAILABLE' }]);
  expect(await holders()).not.toContain('n1');
});

test('frees a full disk after deletes, so that the node accepts writes again', async () => {
  cluster = new VirtualCluster(1, 4, { ...UNCOMPRESSED, ballastBytes: 256 * KIB });
  await cluster.bootstrap();
  const { disk, service } = cluster.nodes.n1;
  const photos = Array.from({ length: 64 }, (_, i) => `photo ${i}`);
  for (const key of photos) await write([key], OLD.padEnd(16 * KIB));
  // An open snapshot keeps the automatic compactions from freeing the space.
  const pin = storeOf('n1').storage.pin();
  await write(photos, undefined);
  await cluster.settle(service.flush());
  await pass(3000);
  disk.capacityBytes = 2 ** 40;
  disk.capacityBytes -= await disk.freeBytes('/data');
  const fill = async () => {
    for (let i = 0; i < 100; i++) await write([`more ${i}`], 'more'.padEnd(8 * KIB));
  };
  await expect(fill()).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  const run = begin('n1');
  await cluster.until(() => count('n1', 'Manual compaction started') > 0);
  await pass(1000);
  pin.close();
  expect((await cluster.settle(run.ended)).reasons).toEqual({ n1: '' });
  expect(await tablesWith(disk, '/data', OLD)).toEqual([]);
  await cluster.until(() => isReady(cluster.nodes.n1));
  await write(['after'], 'value');
});

test('a node without room names what it needs, and goes on accepting writes', async () => {
  await start({ config: { ballastBytes: 256 * KIB, logSegmentBytes: 1024 * KIB } });
  await change();
  const { disk } = cluster.nodes.n2;
  disk.capacityBytes = 2 ** 40;
  disk.capacityBytes -= (await disk.freeBytes('/data')) - 24 * KIB;
  const { results, reasons } = await compact('n1');
  expect(results).toEqual({ ...ALL_DONE, n2: 'RESOURCE_EXHAUSTED' });
  expect(reasons.n2).toMatch(/needs up to 0.1 MiB of free disk space, but \S+ has 0.0 MiB/);
  await pass(3000);
  expect(storeOf('n2').refusal).toBeUndefined();
});
