import { Readable } from 'node:stream';
import { json } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { CommandRejected } from '../../src/node.js';
import { Cluster, errorOf, using, withOwnDisk } from './cluster.js';

/** No snapshot falls into the commands of a test. */
async function matureCluster(size, options) {
  const [cluster, ...hosts] = await Cluster.start(size, { ...options, snapshotEveryBytes: 2 ** 20 });
  await hosts[0].propose('x'.repeat(70_000));
  await cluster.advance(500);
  return [cluster, ...hosts];
}

test('members say once that they cannot compare states of two formats, unless the deploy ends soon', async () => {
  const [cluster, n1, n2] = await matureCluster(2);
  const notices = () => [n1, n2].map(({ warnings }) => warnings.filter((text) => /cannot compare/.test(text)).length);
  for (const host of [n1, n2]) await host.deploy(using(() => ({ snapshotVersion: 1 })));
  await cluster.advance(16_000);
  expect(notices()).toEqual([0, 0]);
  await n1.deploy(using(() => ({ snapshotVersion: 2 })));
  await cluster.advance(32_000);
  expect(notices()).toEqual([1, 1]);
});

describe('members whose machines have their own disks and stream bytes', () => {
  test('still report a command that only some have rejected after their restarts, until a rewind', async () => {
    const picky = withOwnDisk((list, command, host) => {
      if (host.isOld) throw new CommandRejected('unknown');
      return list.push(command);
    });
    const [cluster, n1, n2] = await matureCluster(2, picky);
    const problems = async () => {
      await cluster.advance(3000);
      return [n1, n2].map(({ node }) => /first at command 2/.test(node.status().problem));
    };
    n2.isOld = true;
    await n1.propose('new');
    await problems();
    n2.isOld = false;
    await cluster.fill(n1, 70);
    await cluster.run(n1.node.snapshot());
    await n1.propose('later');
    for (const host of [n1, n2]) await host.deploy();
    expect(await problems()).toEqual([true, true]);
    await (await n2.close()).rewind();
    await n2.start();
    expect(await problems()).toEqual([false, false]);
  });

  test('name the first command that only some reject, and rewind repairs those', async () => {
    const knowing = (kinds) =>
      withOwnDisk((list, command) => {
        if (!kinds.includes(command[0])) throw new CommandRejected('unknown');
        return list.push(command);
      });
    const [cluster, n1, n2] = await matureCluster(3, knowing('xa'));
    await n1.deploy(knowing('xab'));
    for (const command of 'abab') await n1.propose(command);
    await cluster.advance(1000);
    expect(n1.warnings[0]).toMatch(/different outcomes, first at command 3: only n[23] has rejected it/);
    expect(n2.warnings).toEqual([expect.stringMatching(/first at command 3: only this node.*raft-kept/)]);
    expect(n2.node.status().problem).toBe(n2.warnings[0]);
    await (await n2.close()).rewind();
    expect(await (await n2.start(knowing('xab'))).read()).toEqual(n1.list);
  });

  test('warn once about other results, which are no problem, unless those are declared local', async () => {
    const local = withOwnDisk((list, command, host) => ({ at: [list.push(command) > 2 && host.id] }));
    const declared = { machine: (host) => ({ ...local.machine(host), hasLocalResults: true }) };
    for (const [options, warnings] of [
      [local, [expect.stringMatching(/different results, first at command 3/)]],
      [declared, []],
    ]) {
      const [cluster, n1] = await matureCluster(2, options);
      for (const command of 'abc') await n1.propose(command).then(() => cluster.advance(600));
      expect([n1.warnings, n1.node.status().problem]).toEqual([warnings, undefined]);
    }
  });

  test('compare what one has applied while it could not hear the other', async () => {
    const [cluster, n1, , n3] = await matureCluster(
      3,
      withOwnDisk((list, command, host) => list.push(command) && host.isWrong),
    );
    cluster.isolate(n3);
    n3.isWrong = true;
    await n1.propose('a');
    await cluster.advance(3000);
    cluster.net.unblock();
    await cluster.until(() => /first at command 2/.test(n3.warnings));
  });
});

test.each(['n1', 'n2'])(
  'a restart of %s with a changed helper is undone, though snapshots follow at once',
  async (id) => {
    const helped = using((host) => ({ apply: (command) => (host.skips ? 0 : host.list.push(command)) }));
    const [cluster, n1, n2] = await Cluster.start(2, helped);
    await n1.propose('a');
    await { n1, n2 }[id].deploy();
    n2.skips = true;
    for (let i = 0; i < 4; i++) await n1.propose('x'.repeat(5000));
    await cluster.advance(40_000);
    n2.skips = false;
    expect((await cluster.run(n1.fs.readdir('/data'))).filter((name) => name.includes('snapshot'))).toHaveLength(1);
    await (await n2.close()).rewind();
    expect(await (await n2.start()).read()).toEqual(n1.list);
  },
);

test('states that differ behind equal results show within seconds, and an idle cluster then stays idle', async () => {
  const [cluster, n1, n2] = await matureCluster(
    3,
    using((host) => ({ apply: (command) => host.list.push(host.wrong ?? command) })),
  );
  n2.wrong = 'wrong';
  await n1.propose('a');
  await cluster.advance(5000);
  expect(n1.warnings).toEqual([
    expect.stringMatching(/n2 and this node have different states after command 2, and had equal ones after 1/),
  ]);
  n2.wrong = undefined;
  await (await n2.close()).rewind();
  await (await n2.start()).read();
  await cluster.advance(5000);
  const { bytesWritten } = n1.fs.stats();
  await cluster.advance(10_000);
  expect([n2.list, n1.node.status().problem, n1.fs.stats().bytesWritten]).toEqual([n1.list, undefined, bytesWritten]);
});

test("a member that has installed the leader's snapshot no longer differs", async () => {
  const [cluster, n1, n2] = await Cluster.start(3, {
    ...using((host) => ({ apply: (command) => host.list.push(command) && host.isWrong })),
    keptLogBytes: 0,
  });
  n2.isWrong = true;
  await n1.propose('a');
  await cluster.until(() => /different results/.test(n2.warnings));
  n2.isWrong = undefined;
  cluster.isolate(n2);
  await cluster.fill(n1, 100);
  cluster.net.unblock();
  await cluster.until(() => n2.list.length === n1.list.length);
  await n2.read();
  await cluster.advance(100);
  n2.warnings.length = 0;
  await (await n2.kill().start()).read();
  await cluster.advance(1000);
  expect(n2.warnings).toEqual([]);
});

test.each([
  [
    'once they have been equal',
    () => '',
    [expect.stringMatching(/n2 and this node stream different bytes after command 3/)],
  ],
  ['unless they have always differed', (host) => ' '.repeat(host.list.length && host.id.at(-1)), []],
])('streamed bytes that differ behind equal results warn %s', async (_, padding, warnings) => {
  const streaming = using((host) => ({
    apply: (command) => host.list.push(host.wrong ?? command),
    snapshot: () => Readable.from([JSON.stringify(host.list) + padding(host)]),
    restore: async (chunks) => void (host.list = await json(chunks)),
  }));
  const [cluster, n1, n2] = await matureCluster(3, streaming);
  for (const command of 'ab') {
    await n1.propose(command);
    await cluster.advance(5000);
    n2.wrong = 'wrong';
  }
  expect([n1.warnings, n1.node.status().problem]).toEqual([warnings, undefined]);
});

test('a slow snapshot is checked rarely', async () => {
  let calls = 0;
  const slow = using((host) => ({ snapshot: () => host.sleep(++calls && 800).then(() => host.list) }));
  const [cluster, n1] = await matureCluster(2, { ...slow, testRestore: false });
  await cluster.advance(5000);
  calls = 0;
  for (let i = 0; i < 20; i++) await n1.propose(i).then(() => cluster.advance(1000));
  expect(calls).toBeLessThan(6);
});

describe('a log that differs within one term', () => {
  /** n2 forgets its vote, so n1 and n3 each commit with it in the same term. */
  async function forked(stop) {
    const [cluster, n1, n2, n3] = await Cluster.start(3, withOwnDisk());
    await n1.propose('common');
    await cluster.advance(500);
    for (const host of cluster.hosts) host.kill();
    const copy = { fs: n2.fs.kill(), disk: structuredClone(n2.disk) };
    const terms = [];
    for (const [host, commands] of [
      [n1, 'ab'],
      [n3, 'cdef'],
    ]) {
      await host.start();
      await n2.start();
      for (const command of commands) await host.propose(command);
      terms.push(host.node.status().term);
      await cluster.advance(300);
      await stop(host);
      if (host === n1) Object.assign(n2.kill(), copy);
    }
    expect(terms[0]).toBe(terms[1]);
    return [cluster, n1, n2, n3];
  }

  test.each([
    ['a crash', (host) => host.kill()],
    ['a close', (host) => host.close()],
  ])('stops the minority after %s', async (_, stop) => {
    const [cluster, n1, n2, n3] = await forked(stop);
    await (await n3.start()).read();
    await n1.start();
    expect((await cluster.run(n1.node.failed)).message).toMatch(
      /n2, n3 and this node have committed different commands, first at command 2/,
    );
    expect(await errorOf(n1.start())).toMatch(/^RAFT_CORRUPT_STATE/);
    expect(await n2.propose('g')).toBe(6);
  });

  test('only warns while no majority contradicts a member', async () => {
    const [cluster, n1, n2] = await forked((host) => host.kill());
    await n1.start();
    await cluster.until(() => [n1, n2].every(({ node }) => /committed different/.test(node.status().problem)));
    await cluster.advance(2000);
    expect([n1.failure, n2.failure]).toEqual([undefined, undefined]);
  });
});

describe('the test of restore in a new cluster', () => {
  const forgetful = using((host) => {
    const seen = new Set();
    host.calls = 0;
    return { apply: (id) => ++host.calls && (seen.has(id) || (seen.add(id) && host.list.push(id))) };
  });
  async function run(options, size = 3) {
    const [, ...hosts] = await Cluster.start(size, options);
    for (let id = 0; id < 16; id++) await hosts[0].propose(id);
    await hosts[0].cluster.advance(300);
    return hosts;
  }

  test('finds what snapshot omits, on one member, and leaves its state', async () => {
    const [n1, n2, n3] = await run(forgetful);
    expect(n3.warnings).toEqual([expect.stringMatching(/commands 9 to 16 gave a different state.*snapshot\(\) omits/)]);
    expect([n3.list, n3.node.status().problem, n1.calls, n2.calls, n3.calls]).toEqual([
      n1.list,
      n3.warnings[0],
      16,
      16,
      24,
    ]);
  });

  test.each([
    ['values', (list) => Readable.from(list), (values) => Readable.from(values).toArray()],
    ['bytes', (list) => Readable.from([JSON.stringify(list)]), json],
  ])('finds it in a stream of %s, while reads wait', async (_, write, read) => {
    const lengths = [];
    const machine = (host) => ({
      ...forgetful.machine(host),
      snapshot: () => write(host.list),
      async restore(state) {
        host.list = await read(state);
        if (host.list.length === 8) void host.node.read(() => lengths.push(host.list.length));
        await host.sleep(50);
      },
    });
    const [n1, , n3] = await run({ machine });
    expect([n3.warnings, n3.list, lengths]).toEqual([[expect.stringMatching(/snapshot\(\) omits/)], n1.list, [16]]);
  });

  test('stops a member whose restore cannot return to its state', async () => {
    const [, , n3] = await run(using((host) => ({ restore: (list) => host.list.push(...list) })));
    expect(n3.node.status().problem).toMatch(/must replace the whole state. Fix the cause/);
  });

  test.each([
    ['if it is turned off', { ...forgetful, testRestore: false }, 3],
    ['on the only member', forgetful, 1],
  ])('does not run %s', async (_, options, size) => {
    const last = (await run(options, size)).at(-1);
    expect([last.calls, last.warnings, last.node.status().problem]).toEqual([16, [], undefined]);
  });
});
