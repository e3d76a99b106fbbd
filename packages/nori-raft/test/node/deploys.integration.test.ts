import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { describe, expect, test } from 'vitest';
import { CommandRejected, RaftNode } from '../../src/node.js';
import { Cluster, DIR, errorOf, flipByte, using, withOwnDisk } from './cluster.js';

const reject = () => {
  throw new CommandRejected('unknown');
};
/** It returns the right results. */
const WRONG = using((host) => ({ apply: () => host.list.push('wrong') }));
const kept = (host) => host.node.status().keptSnapshots;

async function crashedAfter(commands, size = 1, options = {}) {
  const [cluster, ...hosts] = await Cluster.start(size, options);
  for (const command of commands) await hosts[0].propose(command);
  await cluster.advance(300);
  return [cluster, hosts[0].kill(), ...hosts.slice(1)];
}

describe('a graceful deploy', () => {
  test('gives new code no old command, also at a follower that had not learned of the last commit', async () => {
    const [cluster, n1, n2] = await Cluster.start(3);
    for (const host of [n2, n1]) {
      await n1.propose(host.id);
      await host.deploy(WRONG);
      expect(host.list.at(-1)).toBe(host.id);
      await host.deploy();
    }
    await cluster.advance(5000);
    expect([await n1.read(), n1.warnings, n2.warnings]).toEqual([['n2', 'n1'], [], []]);
  });

  test('stores no half of a batch', async () => {
    const slow = using((host) => ({ apply: (command) => host.sleep(400).then(() => host.list.push(command)) }));
    for (const timeoutMs of [1000, 1500]) {
      const [cluster, n1] = await Cluster.start(1, slow);
      for (const command of 'abc') n1.node.propose(command).catch(() => {});
      await n1.close({ timeoutMs });
      await cluster.advance(1000);
      await n1.start();
      expect([n1.list.length, await n1.read()]).toEqual([timeoutMs === 1000 ? 0 : 3, [...'abc']]);
    }
  });

  test('stores nothing after an apply that throws while the node closes', async () => {
    const failing = using((host) => ({
      apply: (command) => host.list.push(command) && host.sleep(900).then(JSON.parse),
    }));
    const [, n1] = await Cluster.start(1);
    await n1.deploy(failing);
    n1.node.propose('a').catch(() => {});
    await n1.close({ timeoutMs: 1000 });
    expect([[...(await n1.start()).list], await n1.read()]).toEqual([[], ['a']]);
  });
});

describe('a replay after a crash', () => {
  test('is silent with the same code, also if its record is damaged', async () => {
    const [, n1] = await crashedAfter('ab');
    await (await n1.start()).read();
    flipByte(n1.kill().fs, `${DIR}/raft-outcomes`, -1);
    expect([await (await n1.start()).read(), n1.warnings]).toEqual([['a', 'b'], []]);
  });

  test('warns about the first other result, and keeps the files to undo it', async () => {
    const local = using((host) => ({ apply: (command) => (command === host.skipped ? 0 : host.list.push(command)) }));
    const [, n1] = await crashedAfter('abc', 1, local);
    n1.skipped = 'b';
    await (await n1.start()).read();
    expect(n1.warnings).toEqual([expect.stringMatching(/another result for command 2.*rewind.*raft-kept-0-v0/)]);
    n1.skipped = undefined;
    await (await n1.close()).rewind();
    expect([await (await n1.start()).read(), n1.warnings.length]).toEqual([[...'abc'], 1]);
  });

  test('warns if apply has changed, though its results have not', async () => {
    const [, n1] = await crashedAfter('ab');
    await (await n1.start(WRONG)).read();
    expect(n1.warnings).toEqual([expect.stringMatching(/changed apply\(\) replays the commands from 1 on/)]);
  });

  test('stops at a command that is now rejected, until the former code runs or rewind accepts that', async () => {
    const [, n1] = await crashedAfter('ab');
    const rejecting = using(() => ({ apply: reject }));
    const attempt = async () => (await n1.kill().start(rejecting)).read();
    for (let i = 0; i < 2; i++)
      expect(await errorOf(attempt())).toMatch(/now rejects command 1, which it had accepted/);
    expect(await (await n1.kill().start()).read()).toEqual(['a', 'b']);
    await n1.kill().rewind();
    expect(await attempt()).toEqual([]);
  });

  test('that has stopped is not skipped by a machine with its own disk', async () => {
    const [cluster, n1] = await crashedAfter('a', 1, withOwnDisk());
    n1.disk = {};
    await errorOf(n1.start(withOwnDisk(reject)).then(() => n1.read()));
    await cluster.advance(100);
    expect(await (await n1.kill().start()).read()).toEqual(['a']);
  });
});

test('clusterVersion is the lowest version, and counts members that are down', async () => {
  const [cluster, n1, n2, n3] = await Cluster.start(3);
  const version2 = using(() => ({ applyVersion: 2 }));
  const seen = [];
  for (const host of [n1, n2, n3]) {
    await host.deploy(version2);
    seen.push(n1.node.status().clusterVersion);
  }
  await cluster.advance(100);
  n3.kill();
  seen.push((await n1.deploy(version2)).node.status().clusterVersion);
  await (await n3.start()).read();
  const { clusterVersion, members } = n1.node.status();
  expect([seen, clusterVersion, members.map(({ applyVersion }) => applyVersion)]).toEqual([[0, 0, 2, 2], 0, [2, 2, 0]]);
});

describe('a new format of snapshots', () => {
  const format1 = (convert) =>
    using((host) => ({
      snapshotVersion: 1,
      snapshot: () => ({ list: host.list }),
      restore: (state, _, version) => void (host.list = version === 0 ? convert(state) : state.list),
    }));

  test('is converted by restore, which learns the version', async () => {
    const [, n1] = await Cluster.start(1);
    for (const command of 'ab') {
      await n1.propose(command);
      await n1.deploy(format1((list) => list));
    }
    expect([n1.list, n1.warnings]).toEqual([['a', 'b'], []]);
  });

  test('that loses data warns, and rewind brings back the earlier and the later commands', async () => {
    const [cluster, ...hosts] = await Cluster.start(3);
    const [n1] = hosts;
    await cluster.fill(n1, 5);
    for (const host of hosts) await host.deploy(format1((list) => list.slice(3)));
    expect(n1.warnings[0]).toMatch(/has shrunk from \d+ to \d+ bytes.*raft-kept/);
    await cluster.fill(n1, 60);
    await cluster.advance(12_000);
    expect(await errorOf((await n1.close()).start())).toMatch(/needs machine.snapshotVersion 1.*RaftNode.rewind/);
    for (const host of hosts) {
      await host.kill().rewind();
      await host.rewind();
      await host.start();
    }
    await cluster.advance(2000);
    for (const host of hosts) expect(await host.read()).toHaveLength(85);
  });

  test('warns a machine with its own disk, which is not restored, and again at a rollback', async () => {
    const [cluster, n1] = await Cluster.start(1, withOwnDisk());
    for (const snapshotVersion of [1, 1, 0]) {
      await n1.propose('a');
      await cluster.advance(100);
      await n1.deploy({ machine: (host) => ({ ...withOwnDisk().machine(host), snapshotVersion }) });
    }
    expect(n1.warnings).toEqual([expect.stringMatching(/from 0 to 1/), expect.stringMatching(/from 1 to 0/)]);
  });

  test('is checked for a stream of bytes too', async () => {
    const [cluster, n1] = await Cluster.start(1, withOwnDisk());
    await cluster.fill(n1, 1);
    n1.kill().disk = {};
    const machine = (host) => ({ ...withOwnDisk().machine(host), snapshotVersion: 1, restore: text });
    await (await n1.start({ machine })).read();
    expect(n1.warnings[0]).toMatch(/has shrunk/);
  });
});

describe('kept snapshots', () => {
  const version = (applyVersion) => using(() => ({ applyVersion }));

  test('undo a change that no version or source text shows, after many restarts', async () => {
    const viaHelper = using((host) => ({ apply: (command) => host.list.push(host.helper(command)) }));
    const [cluster, n1] = await Cluster.start(1, viaHelper);
    n1.helper = (command) => command;
    await n1.propose(0);
    await n1.close();
    n1.helper = () => 'wrong';
    for (let command = 1; command <= 12; command++) {
      await (await n1.start()).propose(command);
      await cluster.advance(100);
      await n1.close();
    }
    expect((await n1.fs.readdir(DIR)).filter((name) => name.includes('kept'))).toHaveLength(11);
    for (const to of [undefined, 'typo'])
      expect(await errorOf(n1.rewind({ to }))).toMatch(/, raft-kept-1-v0 \(taken \d{4}-.*changed nothing/);
    n1.helper = (command) => command;
    expect(await n1.rewind({ to: 'raft-kept-1-v0' })).toMatchObject({ appliedIndex: 1 });
    expect(await (await n1.start()).read()).toEqual([...new Array(13).keys()]);
  });

  test('bring back what the first version of snapshot has omitted', async () => {
    const [cluster, ...hosts] = await Cluster.start(3, {
      ...using(() => ({ snapshot: () => [] })),
      testRestore: false,
      snapshotEveryBytes: 2 ** 14,
    });
    await cluster.fill(hosts[0], 10);
    for (const host of hosts) await host.close();
    for (const host of hosts) await host.rewind();
    for (const host of hosts) await host.start(using(() => ({})));
    for (const host of hosts) expect(await host.read()).toHaveLength(20);
  });

  test('include the last one of each version when restarts push out others', async () => {
    const [, n1] = await Cluster.start(1);
    for (const next of [0, 1, 1, 2, ...new Array(10).fill(2)]) {
      await n1.propose('x'.repeat(next === 2 && kept(n1).length > 3 ? 100 : 1));
      await n1.deploy(version(next));
    }
    const older = kept(n1).filter(({ applyVersion }) => applyVersion < 2);
    expect(older.map(({ path }) => path.slice(DIR.length))).toEqual(
      ['0-v0-initial', '1-v0', '2-v0', '4-v1'].map((name) => `/raft-kept-${name}`),
    );
  });

  test('of wrong code are not the advice after a rollback, and do not hide correct ones after a rewind', async () => {
    const [cluster, n1, n2] = await Cluster.start(3);
    await n1.propose('a');
    await (await n2.deploy(WRONG)).propose('b');
    await n2.deploy();
    await cluster.advance(5000);
    expect(n2.node.status().problem).toMatch(/before any wrong code ran.*raft-kept-1-v0 /);
    await (await n2.close()).rewind({ to: 'raft-kept-1-v0' });
    await (await n2.start()).read();
    await n2.deploy();
    await (await n2.close()).rewind({ to: 'raft-kept-2-v0' });
    expect(await (await n2.start()).read()).toEqual(['a', 'b']);
  });

  test('hold the log only up to keptLogBytes, and then serve as backups', async () => {
    const [cluster, n1] = await Cluster.start(1, { keptLogBytes: 5000 });
    await n1.propose('a');
    await cluster.fill(await n1.deploy(version(1)), 60);
    const { path, hasLog } = kept(n1).at(-1);
    expect([hasLog, await errorOf(n1.kill().rewind())]).toEqual([
      false,
      expect.stringMatching(/no longer has.*restoreFrom/),
    ]);
    expect(await (await n1.start({ dir: '/new', restoreFrom: path })).read()).toEqual(['a']);
  });

  test("that give way to the leader's snapshot warn", async () => {
    const [cluster, n1, , n3] = await Cluster.start(3);
    await n1.propose('a');
    await (await n3.deploy()).close();
    await cluster.advance(40_000);
    await cluster.fill(n1, 100);
    await n3.rewind();
    await (await n3.start()).read();
    expect(n3.warnings).toContainEqual(expect.stringMatching(/too far behind to finish its rewind/));
  });

  test('are copied if the file system has no hard links', async () => {
    const [, n1] = await Cluster.start(1);
    await n1.propose('a');
    await n1.close();
    n1.fs.inject({ on: 'link', times: Number.POSITIVE_INFINITY });
    await (await n1.start(WRONG)).propose('b');
    await (await n1.close()).rewind();
    expect(await (await n1.start()).read()).toEqual(['a', 'b']);
  });

  test("replace a machine's own disk only after it is saved, with what their code had omitted", async () => {
    const [n1] = new Cluster(1).hosts;
    n1.disk.list = ['existing'];
    const omitting = { machine: (host) => ({ ...withOwnDisk().machine(host), snapshot: () => Readable.from(['[]']) }) };
    await (await n1.start(omitting)).propose('a');
    for (let i = 0; i < 2; i++) {
      await (await n1.close()).rewind();
      expect(await (await n1.start(withOwnDisk())).read()).toEqual(['a']);
    }
    expect(n1.warnings.at(-1)).toMatch(/raft-replaced-1 is their backup/);
    n1.kill().disk = {};
    await n1.start({ ...withOwnDisk(), dir: '/new', restoreFrom: `${DIR}/raft-replaced-1` });
    expect(await n1.read()).toEqual(['existing', 'a']);
  });

  test('rebuild a machine with its own disk, also after a power cut at any step of rewind', async () => {
    const [cluster, n1] = await Cluster.start(1, { ...withOwnDisk(), electionTimeoutMs: 100 });
    await n1.propose('a');
    await n1.deploy({
      machine: (host) => ({ ...withOwnDisk((list) => list.push('wrong')).machine(host), applyVersion: 1 }),
    });
    await n1.propose('b');
    await cluster.run(n1.node.snapshot());
    const disks = [];
    (await n1.close()).onOperation = ({ path }) => path.includes('raft-log') || disks.push(n1.fs.crash(cluster.rng));
    await cluster.run(RaftNode.rewind(n1.spawn({ to: 'raft-kept-0-v0' })));
    n1.onOperation = undefined;
    for (const fs of disks) {
      Object.assign(n1.kill(), { fs, disk: { index: 2, list: ['a', 'wrong'] } });
      await n1.rewind();
      expect(await (await n1.start()).read()).toEqual(['a', 'b']);
    }
  });
});
