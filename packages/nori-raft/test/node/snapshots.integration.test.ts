import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { RaftNode } from '../../src/node.js';
import { Cluster, DIR, errorOf, flipByte, using } from './cluster.js';

const restoreLines = (host) => async (chunks) => void (host.list = (await text(chunks)).split('\n').slice(0, -1));

async function diskBytes(fs, path = DIR) {
  const { kind, sizeBytes } = await fs.stat(path);
  if (kind === 'file') return sizeBytes;
  let bytes = 0;
  for (const name of await fs.readdir(path)) bytes += await diskBytes(fs, `${path}/${name}`);
  return bytes;
}

test('the directory does not grow with the commands on a constant state, even while a member is down', async () => {
  const [cluster, n1, , n3] = await Cluster.start(
    3,
    using((host) => ({ apply: (command) => (host.list = [command]) })),
  );
  n3.kill();
  await cluster.fill(n1);
  const bytes = await diskBytes(n1.fs);
  for (let i = 0; i < 9; i++) await cluster.fill(n1);
  expect(await diskBytes(n1.fs)).toBeLessThan(1.3 * bytes);
  expect(await (await n3.start()).read()).toEqual(n1.list);
});

test('a lazy stream is consistent, because commands wait for it', async () => {
  const streaming = (host) => ({
    async *snapshot() {
      await host.sleep(30);
      for (const command of host.list) yield `${command}\n`;
    },
    restore: restoreLines(host),
  });
  const [cluster, n1] = await Cluster.start(1, using(streaming));
  await cluster.fill(n1);
  const n2 = await cluster.host('n2').start();
  await n1.add(n2);
  expect(await n2.read()).toEqual(n1.list);
  expect(await (await n2.kill().start()).read()).toEqual(n1.list);
});

test('resume lets commands continue during a snapshot', async () => {
  const slow = (host) => ({
    async snapshot(resume) {
      const lines = host.list.map((command) => `${command}\n`);
      resume();
      await host.sleep(3000);
      return Readable.from(lines);
    },
    restore: restoreLines(host),
  });
  const [cluster, n1] = await Cluster.start(1, using(slow));
  for (let i = 0; i < 5; i++) await n1.propose('x'.repeat(1000), { timeoutMs: 100 });
  await cluster.advance(4000);
  expect(await (await n1.kill().start()).read()).toHaveLength(5);
});

test('a command that a snapshot overtakes is not reported as unapplied', async () => {
  const [cluster, n1, n2] = await Cluster.start(3);
  cluster.net.block('n1', 'n2', 'refused');
  const outcome = errorOf(n2.node.propose('a', { timeoutMs: 60_000 }));
  await cluster.fill(n1, 100);
  cluster.net.unblock();
  expect(await cluster.run(outcome)).toMatch(/^RAFT_OUTCOME_UNKNOWN: The command was committed/);
  expect(await n2.propose('b')).toBe(112);
});

describe('a faulty machine', () => {
  test('whose snapshot returns nothing forms no cluster', async () => {
    const [n1] = new Cluster(
      1,
      using(() => ({ snapshot() {} })),
    ).hosts;
    expect(await errorOf((await n1.start()).propose('a'))).toMatch(/snapshot\(\) returned undefined/);
  });

  test('whose state cannot be encoded warns, and keeps its log', async () => {
    const [cluster, n1] = await Cluster.start(
      1,
      using((host) => ({ snapshot: () => host.list.map(() => /x/) })),
    );
    await cluster.fill(n1);
    expect(n1.warnings).toEqual([expect.stringMatching(/state\[0\] is not plain data.*RegExp/)]);
    expect(n1.node.status().problem).toBe(n1.warnings[0]);
    expect(await (await n1.kill().start()).read()).toHaveLength(50);
  });

  test('that is not deterministic is reported', async () => {
    const [cluster, n1] = await Cluster.start(
      2,
      using((host) => ({ apply: () => host.list.push(host.id) })),
    );
    for (let i = 0; i < 30; i++) await n1.propose('a');
    await cluster.advance(500);
    expect(n1.warnings).toEqual([expect.stringMatching(/n2 and this node have different states/)]);
    expect(n1.node.status().problem).toBe(n1.warnings[0]);
  });

  test('whose restore keeps old state stops', async () => {
    const [cluster, n1, n2] = await Cluster.start(3, {
      ...using((host) => ({ restore: (list) => host.list.push(...list) })),
      testRestore: false,
    });
    await n2.propose('a');
    cluster.isolate(n2);
    await cluster.fill(n1, 100);
    cluster.net.unblock();
    expect((await cluster.run(n2.node.failed)).message).toMatch(/must replace the whole state/);
  });

  test('whose restore does not await its stream does not start', async () => {
    const [, n1] = await Cluster.start(
      1,
      using(() => ({ snapshot: () => Readable.from(['a']), restore() {} })),
    );
    expect(await errorOf(n1.kill().start())).toMatch(/before it had read the whole stream/);
  });
});

describe('damage', () => {
  test.each([
    ['the content of a snapshot', async (n) => flipByte(n.fs, await n.snapshotPath(), 100), /snapshot-\d+ is damaged/],
    ['the identity', (n) => flipByte(n.fs, `${DIR}/raft-identity`, -20), /identity is damaged at or after offset 0/],
    ['a deleted snapshot', async (n) => n.fs.unlink(await n.snapshotPath()), /snapshot file is missing/],
    ['a deleted identity', (n) => n.fs.unlink(`${DIR}/raft-identity`), /identity is missing/],
    [
      'an emptied log',
      async ({ fs }) =>
        Promise.all((await fs.readdir(`${DIR}/raft-log`)).map((name) => fs.unlink(`${DIR}/raft-log/${name}`))),
      /raft-log was emptied/,
    ],
  ])('refuses each start: %s', async (_, damage, message) => {
    const [cluster, n1] = await Cluster.start(1);
    await cluster.fill(n1);
    await damage(n1.kill());
    for (let i = 0; i < 2; i++) expect(await errorOf(n1.start())).toMatch(message);
  });

  test("of the leader's snapshot reaches no follower, and is repaired", async () => {
    const [cluster, n1] = await Cluster.start(1);
    await cluster.fill(n1);
    flipByte(n1.fs, await n1.snapshotPath(), 100);
    const n2 = await cluster.host('n2').start();
    await n1.add(n2);
    expect(await n2.read()).toEqual(n1.list);
    expect(n1.warnings.join()).toMatch(/is damaged.*writes a new snapshot/);
  });

  test('by a power cut at any file operation loses no acknowledged command', async () => {
    const cluster = new Cluster(1, { electionTimeoutMs: 100, snapshotEveryBytes: 1024 });
    const [n1] = cluster.hosts;
    const disks = [];
    let acknowledged = 0;
    n1.onOperation = () => disks.push([n1.fs.crash(cluster.rng), acknowledged]);
    await n1.start();
    while (acknowledged < 10) {
      acknowledged = await n1.propose('x'.repeat(1000));
      await cluster.advance(60);
    }
    n1.onOperation = undefined;
    for (const [fs, count] of disks) {
      n1.kill().fs = fs;
      expect((await (await n1.start()).read()).length).toBeOneOf([count, count + 1]);
    }
  });
});

describe('a machine with its own disk', () => {
  const stored = using((host) => {
    const { disk } = host;
    host.list = disk.list ??= [];
    host.calls = [];
    return {
      appliedIndex: () => disk.index,
      apply(command, index) {
        host.calls.push(index);
        disk.index = index;
        return disk.list.push(command);
      },
      async restore(list, index) {
        host.calls.push('restore');
        disk.index = index;
        await host.sleep(100);
        host.list = disk.list = list;
      },
    };
  });

  test('resumes from its stored index', async () => {
    const [cluster, n1] = await Cluster.start(1, stored);
    await cluster.fill(n1);
    await n1.kill().start();
    expect([await n1.propose('a'), n1.calls]).toEqual([51, [51]]);
  });

  test('takes no snapshot while it is ahead of the replay', async () => {
    const [cluster, n1] = await Cluster.start(1, stored);
    n1.fs.inject({ on: 'write', path: 'snapshot', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
    for (const command of ['x'.repeat(1000), 'b', 'c']) await n1.propose(command);
    await (await n1.kill().start()).read();
    await cluster.advance(100);
    n1.kill().disk = {};
    expect(await (await n1.start()).read()).toHaveLength(3);
  });

  test('is rebuilt if its files are old, also after a crash during the restore', async () => {
    const [cluster, n1] = await Cluster.start(1, stored);
    await cluster.fill(n1);
    n1.kill().disk = { index: 1, list: ['0'] };
    n1.open();
    await cluster.until(() => n1.calls.includes('restore'));
    expect(await (await n1.kill().start()).read()).toHaveLength(50);
  });

  test('is refused with files that are ahead of the directory', async () => {
    const [, n1] = await Cluster.start(1, stored);
    await n1.propose('a');
    n1.kill().disk.index = 5;
    expect(await errorOf((await n1.start()).propose('b'))).toMatch(/is 5, but \/data has only 1 commands/);
    n1.wipe().disk.index = 5;
    expect(await errorOf(n1.start())).toMatch(/^RAFT_CORRUPT_STATE.*has only 0 commands/);
  });
});

test('a stream may split its text anywhere', async () => {
  const split = (host) => ({
    snapshot: () => Readable.from(JSON.stringify(host.list).split('')),
    restore: async (chunks) => void (host.list = JSON.parse(await text(chunks))),
  });
  const [cluster, n1] = await Cluster.start(1, using(split));
  await n1.propose('🍙'.repeat(300));
  await cluster.advance(100);
  expect(await (await n1.kill().start()).read()).toEqual(['🍙'.repeat(300)]);
});

test("the README's streaming machine restores any value", async () => {
  const readme = readFileSync(new URL('../../README.md', import.meta.url), 'utf8');
  const [, source] = /## Large states.*?```js\n(.*?)```/s.exec(readme);
  const create = new Function(`let map = new Map(); const apply = (pair) => map.set(...pair).size; ${source}
    return { ...machine, map: () => map };`);
  const [cluster, n1, n2] = await Cluster.start(2, { machine: (host) => (host.machine = create()) });
  const pairs = [
    ['a', { text: '\u2028🍙\uD800', at: new Date(5), roles: new Set([1n]), salt: Buffer.of(1) }],
    // It spans the chunks in which the file is read.
    [2, Array.from({ length: 40_000 }, (_, i) => `value ${i}`)],
  ];
  for (const pair of pairs) await n1.propose(pair);
  await (await n2.close()).start();
  expect(n2.machine.map()).toEqual(new Map(pairs));
  await cluster.advance(5000);
  expect([n1.warnings, n2.warnings]).toEqual([[], []]);
});

describe('a stream of values', () => {
  const streaming = (restore) =>
    using((host) => ({ snapshot: () => Readable.from(host.list), restore: (values) => restore(host, values) }));

  test('warns if restore changes it, and does not start if restore stops early', async () => {
    const [cluster, n1] = await Cluster.start(
      1,
      streaming(async (host, values) => {
        for await (const value of values) host.list.push(JSON.parse(JSON.stringify(value)));
      }),
    );
    for (const command of [{ at: new Date(1) }, 2]) await n1.propose(command);
    await n1.deploy();
    await cluster.advance(10);
    expect(n1.warnings).toEqual([expect.stringMatching(/yields different values than restore.*raft-kept/)]);
    const first = streaming((_, values) => values[Symbol.asyncIterator]().next());
    expect(await errorOf(n1.kill().start(first))).toMatch(/before it had read the whole stream/);
  });

  test('that begins with a string is refused, and loses nothing', async () => {
    const [cluster, n1] = await Cluster.start(
      1,
      streaming(() => {}),
    );
    for (const command of ['text', {}]) await n1.propose(command);
    expect(await errorOf(cluster.run(n1.node.snapshot()))).toMatch(/^RAFT_STORAGE_FAILED.*must yield only those/);
    expect(await (await n1.kill().start()).read()).toEqual(['text', {}]);
  });
});

test('members read a large state at different commands, and still compare it', async () => {
  const calls = new Map();
  const large = using((host) => ({
    apply: () => host.list.push(host.isWrong ? 1 : 0),
    snapshot() {
      if (host.list.length > 0) calls.set(host.list.length, (calls.get(host.list.length) ?? 0) + 1);
      return { list: host.list, ballast: new Uint8Array(1_100_000) };
    },
    restore: ({ list }) => void (host.list = list),
  }));
  const [cluster, n1, , n3] = await Cluster.start(3, large);
  for (let i = 0; i < 25; i++) await n1.propose(new Uint8Array(100_000));
  expect([calls.size > 4, Math.max(...calls.values())]).toEqual([true, 1]);
  n3.isWrong = true;
  await n1.propose(1);
  await cluster.until(() => calls.has(26));
  await cluster.advance(1000);
  expect(calls.get(26)).toBe(2);
  await cluster.until(() => /different states/.test(n3.warnings));
});

test('a value is encoded over several event loop iterations, during which commands wait', async () => {
  const [cluster, n1] = await Cluster.start(1);
  const options = n1.kill().spawn();
  const { nextTurn } = options.clock;
  let turns = 0;
  options.clock.nextTurn = (fn) => (turns > 0 ? n1.sleep(10 * Math.sign(turns++)).then(fn) : nextTurn(fn));
  const node = await cluster.run(RaftNode.open(options));
  await cluster.run(node.propose(new Array(200_000).fill(1)).then(() => (turns = 1)));
  await cluster.run(node.propose('b'));
  expect(turns).toBeGreaterThan(20);
  await cluster.advance(1000);
  expect(await (await n1.kill().start()).read()).toHaveLength(2);
});

test.each([
  ['bytes', new Uint8Array(64 * 1024)],
  ['strings', 'x'.repeat(64 * 1024)],
])('a stream of %s from memory does not block the event loop while members compare their states', async (_, chunk) => {
  let reads = 0;
  let longest = 0;
  const streaming = (host) => ({
    async *snapshot() {
      let inOneIteration = 0;
      for (let i = 0; i < 12; i++) {
        host.sleep(0).then(() => (inOneIteration = 0));
        longest = Math.max(longest, ++inOneIteration);
        yield chunk;
      }
      reads++;
    },
    restore: text,
  });
  const [cluster, n1] = await Cluster.start(2, using(streaming));
  const before = reads;
  await n1.propose('a');
  await cluster.until(() => reads >= before + 2);
  expect(longest).toBeLessThan(3);
});

test('a snapshot that holds up the commands for long warns', async () => {
  const [, n1] = await Cluster.start(
    1,
    using((host) => ({ snapshot: () => host.sleep(host.list.length * 1500).then(() => host.list) })),
  );
  for (const command of ['x'.repeat(1000), 'b']) await n1.propose(command);
  expect(n1.warnings).toEqual([expect.stringMatching(/snapshot held up the commands/)]);
});

test('the leader keeps its log during a long restore', async () => {
  const [cluster, n1] = await Cluster.start(1);
  let restores = 0;
  const slow = (host) => ({ restore: (list) => host.sleep(40_000 * ++restores).then(() => (host.list = list)) });
  const n2 = await cluster.host('n2').start(using(slow));
  const added = n1.node.addMember('n2', n2.address);
  await cluster.advance(35_000);
  expect(n2.node.status().problem).toMatch(/waits for restore\(\)/);
  await cluster.fill(n1);
  await cluster.run(added);
  expect(restores).toBe(1);
});

test('a failed snapshot leaves no file, and an idle node retries it', async () => {
  const [cluster, n1] = await Cluster.start(1);
  n1.fs.inject({ on: 'rename' });
  await n1.propose('x'.repeat(1000));
  await cluster.until(() => n1.node.status().problem);
  await cluster.until(() => !n1.node.status().problem);
  expect(await n1.fs.readdir(DIR)).toEqual([
    'raft-identity',
    'raft-kept-0-v0-initial',
    'raft-log',
    'raft-outcomes',
    'raft-snapshot-3',
  ]);
});

test('a restore that loses the state does not start, and a new format needs a new version', async () => {
  const [cluster, n1, n2] = await Cluster.start(2);
  await cluster.fill(n1);
  expect(await errorOf(n2.kill().start(using(() => ({ restore: (list) => list }))))).toMatch(/machine.snapshotVersion/);
  await n2.start(using((host) => ({ snapshotVersion: 1, snapshot: () => ({ list: host.list }) })));
  await cluster.fill(n1);
  expect([(await n2.read()).length, n2.warnings]).toEqual([100, []]);
  expect(await errorOf(n2.kill().start())).toMatch(/needs machine.snapshotVersion 1/);
});

test("an install waits for the node's own snapshot, which would otherwise replace the newer one", async () => {
  const slow = (host) => ({
    snapshot(resume) {
      const list = [...host.list];
      resume();
      return host.sleep(host.id === 'n2' && list.length === 1 ? 10_000 : 0).then(() => list);
    },
  });
  const [cluster, n1, n2] = await Cluster.start(3, using(slow));
  await n2.propose('x'.repeat(1000));
  cluster.isolate(n2);
  await cluster.fill(n1, 100);
  cluster.net.unblock();
  await cluster.advance(10_000);
  expect(await (await n2.kill().start()).read()).toEqual(n1.list);
});
