import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { readRange, writeFile } from '../../src/node/storage/checked-file.js';
import { Cluster, DIR, errorOf, flipByte, using, withOwnDisk } from './cluster.js';

const QUICK = { electionTimeoutMs: 100 };
const SHORT = { timeoutMs: 600 };
const records = (count, value = 1) => new Map(Array.from({ length: count }, (_, i) => [`key ${i}`, value]));
const pages = (text) => Buffer.concat([Buffer.from(`schema ${'x'.repeat(400)}${text}`)], 8192);

/** A machine that begins with a state. It streams a Buffer as bytes, and the elements of a Set as values. */
const holding = (initial) => ({
  machine(host) {
    host.state = initial;
    const isBytes = Buffer.isBuffer(initial);
    const isStream = isBytes || initial instanceof Set;
    const read = async (stream) => (isBytes ? buffer(stream) : new Set(await Readable.from(stream).toArray()));
    return {
      apply() {},
      snapshot: () => (isStream ? Readable.from(host.state) : host.state),
      restore: async (state) => void (host.state = isStream ? await read(state) : state),
    };
  },
});

async function started(states) {
  const cluster = new Cluster(states.length, QUICK);
  for (const [i, host] of cluster.hosts.entries()) await host.start(holding(states[i]));
  return cluster.hosts;
}

async function copy(from, path, to) {
  await writeFile(to.fs, path, [await from.cluster.run(buffer(readRange(from.fs, path, 0, 2 ** 24)))]);
}

describe('a new cluster', () => {
  const seeded = (seed, users = new Map()) => ({ users, seed, startedAt: new Date(seed * 1e12) });
  const timed = (atMs, ...others) => new Map([['startedAt', atMs], ...others]);

  test.each([
    ['the one with records', [new Map(), new Map(), records(100)], 2],
    ['one of two with the same records', [new Map(), records(100), records(100)], 1],
    ['the one with a key whose value is empty', [new Map(), records(1, 0)], 1],
    ['the one with a count', [{ count: 0 }, { count: 500 }, { count: 0 }], 1],
    ['the one that has any state', [undefined, ['a']], 1],
    ['the one that streams values', [new Set(), new Set([{ a: 1 }])], 1],
    ['the one with a zero in a list', [[], [0]], 1],
    ['all, if they are equal', [pages(''), pages(''), pages('')], 0],
  ])('begins with the state of %s', async (_, states, source) => {
    for (const host of await started(states)) {
      expect(await host.cluster.run(host.node.read(() => host.state))).toEqual(states[source]);
    }
  });

  test.each([
    ['other counts', [{ nextInvoice: 1 }, { nextInvoice: 700_000 }, { nextInvoice: 700_000 }]],
    ['other seeds', [seeded(0.1), seeded(0.2, records(100))]],
    ['other times', [timed(1e12), timed(1e12 + 1)]],
    ['a row beside a schema', [pages(''), pages('a row')]],
    ['other keys', [{ a: 1 }, { b: 1 }]],
    ['other values', [records(2, 100), records(2, 70)]],
    ['other fractions', [records(100, 0.5), records(100, 0.25)]],
    ['more records', [records(100), records(200)]],
    ['other streamed values', [new Set([['a', 1]]), new Set([['b', 1]])]],
    ['other bytes', [Buffer.alloc(900, 1), Buffer.alloc(1000, 2)]],
    ['other rows', [pages('a'.repeat(100)), pages('b'.repeat(200)), pages('')]],
    ['one row each', [pages('alice has 100'), pages('bob has 200'), pages('')]],
    ['one random ID each', [new Set([['id-12345678']]), new Set([['id-87654321']]), new Set()]],
    ['few bytes beside none', [Buffer.from('a'), Buffer.from('bb'), Buffer.alloc(0)]],
  ])('waits if nodes have %s', async (_, states) => {
    const hosts = await started(states);
    expect(await errorOf(hosts[0].propose('a', SHORT))).toMatch(
      /n1, n2(, n3)? start with different data.*bootstrapFrom/,
    );
    expect(hosts.map(({ state }) => state)).toEqual(states);
  });

  test('follows bootstrapFrom of any node, and saves the data that it replaces', async () => {
    const [n1, n2] = await started([['one'], ['two']]);
    const restart = (host, options) => host.kill().start({ ...holding(host.state), ...options });
    await n1.cluster.advance(100);
    await restart(n1, { bootstrapFrom: 'n3' });
    expect(await errorOf(n1.propose('a', SHORT))).toMatch(/n3, which is not among the peers/);
    await restart(n2, { bootstrapFrom: 'n2' });
    expect(await errorOf(n1.propose('a', SHORT))).toMatch(/different values of bootstrapFrom/);
    await (await restart(n1)).propose('a');
    expect([n1.state, n1.warnings.at(-1)]).toEqual([['two'], expect.stringMatching(/replaces.*\/data\/raft-initial/)]);
    n2.kill();
    await (await restart(n1, { dir: '/other', peers: {}, restoreFrom: `${DIR}/raft-initial` })).propose('a');
    expect(n1.state).toEqual(['one']);
  });

  test('does not replace a state that cannot be read', async () => {
    const [n1, n2] = await started([[], [/not plain data/]]);
    await errorOf(n1.propose('a', SHORT));
    expect([n2.failure.message, n2.state.length]).toEqual([expect.stringMatching(/Cannot form or join.*RegExp/), 1]);
  });

  test('saves the data of a node that is added later', async () => {
    const [n1] = await started([[]]);
    await n1.propose('a');
    const n2 = await n1.cluster.host('n2').start(holding(['own']));
    await n1.add(n2);
    expect(n2.warnings.at(-1)).toMatch(/raft-initial/);
  });
});

describe('a backup', () => {
  test.each([
    ['in memory', {}],
    ['with its own disk', withOwnDisk()],
  ])('of a follower %s starts an unrelated cluster, while the first one serves', async (_, options) => {
    const [cluster, n1, n2] = await Cluster.start(3, options);
    await n1.propose('a');
    expect(await cluster.run(n2.node.backup('/backup'))).toEqual({ appliedIndex: 1 });
    await n1.propose('b');
    const others = ['x', 'y'].map((id) => cluster.host(id));
    const peers = { x: 'x:7000', y: 'y:7000' };
    await copy(n2, '/backup', others[1]);
    await others[0].start({ peers });
    await others[1].start({ peers, restoreFrom: '/backup' });
    expect(await others[0].propose('c')).toBe(2);
    await others[1].deploy({ peers, restoreFrom: '/backup' });
    expect([await others[1].read(), await n2.read()]).toEqual([
      ['a', 'c'],
      ['a', 'b'],
    ]);
    expect(others[1].warnings.at(-1)).toMatch(/begins with \/backup/);
  });

  test('is refused by a node of a cluster that did not begin with it', async () => {
    const [cluster, n1] = await Cluster.start(1, QUICK);
    await n1.propose('a');
    await cluster.run(n1.node.backup('/backup'));
    const n2 = cluster.host('n2');
    await copy(n1, '/backup', n2);
    await n2.start({ restoreFrom: '/backup' });
    await errorOf(cluster.run(n1.node.addMember('n2', 'n2:7000', SHORT)));
    expect(n2.failure.message).toMatch(/exists already, so restoreFrom cannot be restored/);
    expect(await errorOf(n1.kill().start({ restoreFrom: '/backup' }))).toMatch(
      /^RAFT_INVALID_OPTION.*belongs to a cluster/,
    );
  });

  test('that is missing, damaged, newer or no backup is refused', async () => {
    const [cluster, n1] = await Cluster.start(
      1,
      using(() => ({ snapshotVersion: 1 })),
    );
    await n1.propose('a');
    for (const path of ['/backups/newer', '/backups/damaged']) await cluster.run(n1.node.backup(path));
    flipByte(n1.kill().fs, '/backups/damaged', 0);
    for (const [restoreFrom, message] of [
      ['/missing', /^RAFT_INVALID_OPTION: restoreFrom cannot be read/],
      ['/backups/damaged', /^RAFT_INVALID_OPTION.*fails the checksum\.$/],
      ['/backups/newer', /needs machine.snapshotVersion 1/],
      [`${DIR}/raft-identity`, /must be a backup/],
    ]) {
      expect(await errorOf(n1.start({ ...using(() => ({})), dir: '/new', restoreFrom }))).toMatch(message);
    }
  });

  test('that fails leaves the earlier file, and the node continues', async () => {
    const [cluster, n1] = await Cluster.start(1);
    const backup = (path = '/backup') => cluster.run(n1.node.backup(path));
    await backup();
    await n1.propose('a');
    await cluster.run(n1.node.snapshot());
    flipByte(n1.fs, await cluster.run(n1.snapshotPath()), 0);
    const bytes = async () => (await cluster.run(n1.fs.stat('/backup'))).sizeBytes;
    const before = await bytes();
    expect(await errorOf(backup())).toMatch(/^RAFT_STORAGE_FAILED: Cannot write the backup/);
    expect([await bytes(), await cluster.run(n1.fs.readdir('/'))]).toEqual([before, ['backup', 'data']]);
    await cluster.advance(100);
    expect(await backup()).toEqual({ appliedIndex: 1 });
    expect(await errorOf(backup(`${DIR}/raft-identity`))).toMatch(/reserved/);
  });

  test('is restored whole after a power cut at any step of the first start', async () => {
    const [cluster, n1] = await Cluster.start(1, { ...withOwnDisk(), ...QUICK });
    await n1.propose('a');
    await cluster.run(n1.node.backup('/backup'));
    const options = { dir: '/new', restoreFrom: '/backup' };
    const disks = [];
    n1.kill().disk = {};
    n1.onOperation = ({ path }) =>
      path.includes('raft-log') || disks.push({ fs: n1.fs.crash(cluster.rng), disk: structuredClone(n1.disk) });
    await (await n1.start(options)).read();
    n1.onOperation = undefined;
    for (const disk of disks) expect(await (await Object.assign(n1.kill(), disk).start(options)).read()).toEqual(['a']);
  });

  test('forms no cluster with another one', async () => {
    const [cluster, n1, n2] = await Cluster.start(2, QUICK);
    for (const host of [n1, n2]) await host.propose(host.id).then(() => cluster.run(host.node.backup('/backup')));
    for (const host of [n1.kill(), n2.kill()]) await host.start({ dir: '/new', restoreFrom: '/backup' });
    expect(await errorOf(n1.propose('a', SHORT))).toMatch(/start with different data/);
  });
});
