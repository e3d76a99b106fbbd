// Reads continue in every state that refuses writes: with locked keys, with expired keys, and across elections.
import { afterEach, describe, expect, test } from 'vitest';
import { KEY_A } from '../encryption-keys.js';
import { watchKeyStreams } from '../key-streams.js';
import { isReady, VirtualCluster } from './virtual-cluster.js';

const GROUPS = 4;
const BALLAST_BYTES = 256 * 1024;
const TTL_MS = 30_000;
const EXPIRING = Array.from({ length: 12 }, (_, i) => `session ${i}`);

let cluster: VirtualCluster;
let config: object;
let acknowledged: string[];
let orders: number;
let encryptionKeys: string[] | undefined;

afterEach(() => cluster.close());

const bytesOf = (text) => new TextEncoder().encode(text);
const storeOf = (id) => cluster.nodes[id].parts.opened.store;
const pass = (ms) => cluster.clock.advanceAsync(ms);
const deadline = () => cluster.clock.monotonic() + 20_000;

const write = (id, keys, { valueBytes = 2000, ttlMs = 0 } = {}) => {
  const value = Uint8Array.from({ length: valueBytes }, (_, i) => Math.imul(i * i + orders, 0x9e3779b1) >>> 24);
  const txn = { checks: [], reads: [], writes: keys.map((key) => ({ kind: 'put', key: bytesOf(key), value, ttlMs })) };
  return cluster.nodes[id].forwarder.txn({ txn, identity: undefined, deadlineMs: deadline(), cancelled: false });
};

const exists = (id, key) =>
  new Promise((resolve, reject) => {
    const sink = { value: () => resolve(true), absent: () => resolve(false), failed: (_tag, error) => reject(error) };
    cluster.nodes[id].forwarder.get(bytesOf(key), 'linearizable', deadline(), sink, 0);
  });

const start = async (size, settings = {}, keys = undefined) => {
  encryptionKeys = keys;
  [acknowledged, orders] = [[], 0];
  config = { ballastBytes: BALLAST_BYTES, ...settings };
  cluster = new VirtualCluster(size, GROUPS);
  cluster.keyStreams = keys && watchKeyStreams();
  const options = { config, encryptionKeys };
  await cluster.bootstrap({ n1: options, n2: options, n3: options });
  await cluster.settle(write('n1', EXPIRING, { valueBytes: 1, ttlMs: TTL_MS }));
  await pass(3000);
};

/** Another program takes all free space. */
const fill = async (...ids) => {
  for (const { disk } of ids.map((id) => cluster.nodes[id])) {
    disk.capacityBytes = 2 ** 40;
    disk.capacityBytes -= await disk.freeBytes('/data');
  }
};

/** Each caller sends two-key transactions until one fails, or `count` are sent. Resolves with the errors. */
const order = (id, count = 1000) => {
  const end = orders + count;
  const caller = async () => {
    while (orders < end) {
      const keys = [`order ${orders}`, `invoice ${orders++}`];
      await write(id, keys);
      acknowledged.push(...keys);
    }
  };
  return cluster.settle(Promise.all(Array.from({ length: 8 }, () => caller().catch((error) => error))));
};

/** Resolves with the last errors. */
const orderUntilRefused = async (id) => {
  let errors = [];
  for (let before = -1; before < acknowledged.length; await pass(1500)) {
    before = acknowledged.length;
    errors = await order(id);
    expect(errors).not.toContain(undefined);
  }
  return errors;
};

const expectReads = async (id) => {
  const keys = [...acknowledged.slice(-32), ...EXPIRING.slice(0, 2)];
  const found = await cluster.settle(Promise.all(keys.map((key) => exists(id, key))));
  expect(found).toEqual(keys.map((key) => !EXPIRING.includes(key)));
  expect(await cluster.keys(id)).toEqual(acknowledged.toSorted());
};

const expectRefusal = (id, message = 'full', code = 'RESOURCE_EXHAUSTED') =>
  expect(cluster.settle(write(id, ['refused']))).rejects.toMatchObject({
    code,
    message: expect.stringContaining(message),
  });

const restart = async (...ids) => {
  const nodes = ids.map((id) => cluster.start(id, { disk: cluster.nodes[id].kill(), config, encryptionKeys }));
  await cluster.until(() => nodes.every(({ parts }) => parts?.txns !== undefined));
  await pass(8000);
};

const expectWritesAfterFreeing = async (...ids) => {
  for (const id of ids) cluster.nodes[id].disk.capacityBytes = 2 ** 40;
  await cluster.until(() => ids.every((id) => isReady(cluster.nodes[id])));
  await pass(3000);
  expect(await order(ids[0], 8)).toEqual(new Array(8).fill(undefined));
  await expectReads(ids[0]);
};

describe.each(['spread', 'auto'])('with leader-placement %s', { timeout: 120_000 }, (leaderPlacement) => {
  test('three full disks serve reads, also after a failover and a restart of all (rule 12)', async () => {
    await start(3, { leaderPlacement });
    await fill('n1', 'n2', 'n3');
    await orderUntilRefused('n1');
    await pass(TTL_MS);
    await expectReads('n2');
    const [leader, other] = ['n1', 'n2', 'n3'].sort((a, b) => storeOf(b).leads(1) - storeOf(a).leads(1));
    cluster.nodes[leader].kill();
    await pass(8000);
    await expectReads(other);
    await restart('n1', 'n2', 'n3');
    await expectRefusal('n3');
    await expectReads('n3');
    await expectWritesAfterFreeing('n1', 'n2', 'n3');
  });

  test('writes outlast one full disk, and stop before a second one costs the quorum (rule 12)', async () => {
    await start(3, { leaderPlacement });
    await fill('n1');
    while (!cluster.nodes.n1.parts.opened.log.isBlocked) {
      await order('n3', 40);
      await pass(500);
    }
    expect(await order('n3', 8)).toEqual(new Array(8).fill(undefined));
    await fill('n2');
    await orderUntilRefused('n3');
    await pass(TTL_MS);
    // At any moment n2 may free enough of its own files to take a few writes again.
    expect(await orderUntilRefused('n3')).toContainEqual(
      expect.objectContaining({
        code: 'RESOURCE_EXHAUSTED',
        message: expect.stringContaining('The disk is full on n'),
      }),
    );
    await expectReads('n3');
    await expectWritesAfterFreeing('n2');
  });
});

describe('a single node', { timeout: 120_000 }, () => {
  test('that is encrypted restarts on a disk that has filled while it was down', async () => {
    await start(1, {}, [KEY_A]);
    await pass(TTL_MS);
    await fill('n1');
    for (let round = 0; round < 3; round++) await restart('n1');
    await expectReads('n1');
  });

  test.each([false, true])(
    'restarts and serves reads after another program has taken the released space (encrypted: %s)',
    async (isEncrypted) => {
      await start(1, {}, isEncrypted ? [KEY_A] : undefined);
      await fill('n1');
      await orderUntilRefused('n1');
      await fill('n1');
      await pass(TTL_MS);
      await expectReads('n1');
      await restart('n1');
      await expectRefusal('n1');
      await expectReads('n1');
      await expectWritesAfterFreeing('n1');
      expect((await cluster.nodes.n1.disk.readdir('/data/store-0')).filter((name) => /ballast/.test(name))).toEqual([
        'ballast',
      ]);
    },
  );

  test('takes the space for its lock file from the ballast, and at a later start from the remnant', async () => {
    await start(1);
    await order('n1', 8);
    for (let starts = 0; starts < 2; starts++) {
      await fill('n1');
      const disk = cluster.nodes.n1.kill();
      disk.inject({ on: 'lock', code: 'IO_NO_SPACE' });
      const node = cluster.start('n1', { disk, config });
      await pass(TTL_MS);
      expect(node.failure).toBeUndefined();
      await expectRefusal('n1');
      await expectReads('n1');
    }
  });

  test('spends none of its reserve on refused transactions', async () => {
    await start(1);
    await fill('n1');
    await orderUntilRefused('n1');
    const { writes } = storeOf('n1').proposed;
    await orderUntilRefused('n1');
    expect(storeOf('n1').proposed.writes).toBe(writes);
  });

  test.each(['IO_NO_SPACE', 'IO_FAILED'])('serves reads while flushes fail with %s', async (code) => {
    await start(1, { ballastBytes: 0 });
    cluster.nodes.n1.disk.inject({ on: 'write', path: '/tables/', code, times: Number.POSITIVE_INFINITY });
    await orderUntilRefused('n1');
    await pass(TTL_MS);
    await expectRefusal('n1', 'SSTables');
    await expectReads('n1');
  });
});

describe('the fence of a recovery', { timeout: 120_000 }, () => {
  const fence = (id, lost) => cluster.nodes[id].parts.cluster.fence.set(lost && { lost });

  test('leaves no key locked, and lets keys expire', async () => {
    await start(3);
    cluster.nodes.n3.kill();
    await pass(5000);
    cluster.clock.setTimer(100, () => ['n1', 'n2'].map((id) => fence(id, ['n3'])));
    await orderUntilRefused('n1');
    await pass(TTL_MS);
    await expectRefusal('n1', 'recovered', 'QUORUM_UNAVAILABLE');
    await expectReads('n2');
  });

  test('on the home alone keeps a transaction from locking keys elsewhere', async () => {
    await start(3, { leaderPlacement: 'spread' });
    const ids = Object.keys(cluster.nodes);
    const home = ids.find((id) => storeOf(id).leads(GROUPS));
    await cluster.settle(fence(home, ['n4']));
    const proposed = () => ids.map((id) => storeOf(id).proposed.writes);
    const before = proposed();
    await expect(cluster.settle(write(home, EXPIRING))).rejects.toMatchObject({ code: 'QUORUM_UNAVAILABLE' });
    await pass(1000);
    expect(proposed()).toEqual(before);
  });

  test('aborts no attempt of an earlier term, whose decision the recovery may have copied (rule 12)', async () => {
    await start(1);
    await restart('n1');
    const term = storeOf('n1').log.leaderTerm(GROUPS);
    const inquiries = [term - 1, term].map((each) => ({
      attempt: { home: GROUPS, term: each, counter: 99 },
      group: 1,
      index: 99,
    }));
    const decisions = async () =>
      (await cluster.settle(cluster.nodes.n1.parts.txns.calls.inquire(GROUPS, inquiries))).decisions;
    await cluster.settle(fence('n1', ['n2']));
    expect(await decisions()).toEqual(['running', 'abort']);
    await cluster.settle(fence('n1', undefined));
    expect(await decisions()).toEqual(['abort', 'abort']);
  });
});
