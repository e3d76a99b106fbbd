import { describe, expect, test } from 'vitest';
import { PeerNetwork } from '../../src/node/cluster/peer-network.js';
import { encodeMessage, NO_PROGRESS } from '../../src/node/messages.js';
import { resolveSettings } from '../../src/node/options.js';
import { RaftNode } from '../../src/node.js';
import { Cluster, errorOf, listMachine } from './cluster.js';

const SHORT = { timeoutMs: 4000 };

describe('an empty directory', () => {
  test('cannot form a quorum with a member that lacks writes, and can be replaced', async () => {
    const [, n1, n2, n3] = await Cluster.start(3);
    n3.kill();
    await n1.propose('a');
    n1.kill();
    await n2.wipe().start();
    await n3.start();
    expect(await errorOf(n3.propose('b'))).toMatch(/^RAFT_TIMEOUT.*n2 \(its directory is empty\)/);
    expect(n2.warnings.at(-1)).toMatch(
      /knows n2 with data.*removeMember\('n2'\) and then addMember\('n2', 'n2:7000'\)/,
    );
    await n1.start();
    expect(await errorOf(n3.add(n2))).toMatch(/another directory.*removeMember first/);
    await n3.remove('n2');
    await n3.add(n2);
    expect(await n2.read()).toEqual(['a']);
  });

  test('on a majority forms no new cluster', async () => {
    const [, n1, n2, n3] = await Cluster.start(3);
    n3.kill();
    n2.wipe();
    await n1.wipe().start();
    await n2.start();
    expect(await errorOf(n1.propose('a', SHORT))).toMatch(/once all peers run. Waiting for n3.*ECONNREFUSED/);
    await n3.start();
    expect(await errorOf(n1.propose('a', SHORT))).toMatch(/knows n1 with data/);
  });

  test('forms no cluster with nodes that list other peers', async () => {
    const [n1, n2] = new Cluster(3).hosts;
    await n1.start({ peers: { n2: n2.address } });
    await n2.start();
    expect(await errorOf(n1.propose('a', SHORT))).toMatch(/n2 lists n1, n2, n3, and n1 lists n1, n2/);
  });

  test('on a node that lists only itself yields to the cluster that it has grown into', async () => {
    const [cluster, n1] = await Cluster.start(1);
    const n2 = await cluster.host('n2').start();
    await n1.add(n2);
    await cluster.until(() => /lists only this node/.test(n1.warnings));
    n1.wipe();
    await cluster.advance(3000);
    await n1.start();
    expect(await errorOf(n1.propose('a', SHORT))).toMatch(/knows n1 with data/);
    n2.kill();
    expect(await errorOf(n1.propose('a', SHORT))).toMatch(/^RAFT_TIMEOUT/);
    await n1.kill().start();
    await n1.propose('a');
    await n2.start();
    expect((await cluster.run(n1.node.failed)).message).toMatch(/started a cluster of its own/);
    expect([n2.failure, n2.list]).toEqual([undefined, []]);
  });
});

test('the first nodes of a grown cluster warn about their peers, and form no second one', async () => {
  const [cluster, n1, n2] = await Cluster.start(2);
  const n3 = await cluster.host('n3').start();
  await n1.add(n3);
  await cluster.until(() => /peers lacks the members n3/.test(n1.warnings));
  for (const host of [n1, n2]) host.wipe();
  await cluster.advance(3000);
  for (const host of [n1, n2]) await host.start();
  await cluster.advance(900);
  n3.kill();
  expect(await errorOf(n1.propose('a', SHORT))).toMatch(/^RAFT_TIMEOUT.*knows n1 with data/);
});

test('members of two clusters with the same IDs exchange their addresses', async () => {
  const options = { electionTimeoutMs: 200 };
  const [cluster, ...first] = await Cluster.start(3, options);
  const second = first.map(({ id }) => cluster.host(id, `other-${id}`));
  const peersOf = (hosts) => Object.fromEntries(hosts.map(({ id, address }) => [id, address]));
  for (const host of second) await host.start({ peers: peersOf(second) });
  for (const host of second) await host.read();
  const [a, b] = [first[1], second[1]];
  for (let round = 0; round < 8; round++) {
    [a.name, b.name] = [b.kill().name, a.kill().name];
    await cluster.advance(37 * round);
    await cluster.run(Promise.all([a.open({ peers: peersOf(first) }), b.open({ peers: peersOf(second) })]));
    for (const host of [a, b]) await host.read({ timeoutMs: 2000 });
  }
});

test("a node of another cluster gets neither a member's connections nor its place among the addresses", async () => {
  const [cluster, n1, n2] = await Cluster.start(2);
  const stranger = await cluster.host('n2', 'stranger').start({ peers: {} });
  await stranger.read();
  cluster.net.block('n1', 'n2', 'refused');
  cluster.net.reset('n1', 'n2');
  await cluster.advance(100);
  await stranger.kill().start();
  await cluster.advance(1000);
  expect(n1.warnings.join()).not.toMatch(/another cluster/);
  n2.kill();
  await cluster.until(() => /another cluster/.test(n1.warnings));
  await cluster.advance(3000);
  expect(n1.node.status().problem).toMatch(/misses n2 at n2:7000/);
});

test('editing peers adds no member, and addMember does', async () => {
  const [cluster, n1] = await Cluster.start(1);
  await n1.propose('old');
  n1.kill();
  cluster.peers = { n1: 'n1:7000', n2: 'n2:7000', n3: 'n3:7000' };
  const n2 = await cluster.host('n2').start();
  const n3 = await cluster.host('n3').start();
  expect(await errorOf(n2.propose('new', SHORT))).toMatch(/Waiting for n1/);
  await n1.start();
  expect(await errorOf(n2.propose('new'))).toMatch(/not a member.*addMember/);
  expect(n1.warnings).toEqual([expect.stringMatching(/not members.*n2, n3/)]);
  await cluster.run(Promise.all([n2, n3, n3].map(({ id, address }) => n1.node.addMember(id, address))));
  await n2.add(n3);
  n1.kill();
  expect([await n3.read(), n3.members]).toEqual([['old'], ['n1', 'n2', 'n3']]);
});

test('a node of an earlier cluster with the same names neither joins nor stops a new one', async () => {
  const [cluster, n1, n2, n3] = await Cluster.start(3);
  await n1.propose('old');
  const old = n3.kill().fs;
  for (const host of cluster.hosts) host.wipe();
  for (const host of cluster.hosts) await host.start();
  await n3.propose('new');
  n3.kill().fs = old;
  await n3.start();
  await n2.propose('newer');
  expect(await errorOf(n3.read(SHORT))).toMatch(/^RAFT_TIMEOUT.*another cluster/);
  expect([await n1.read(), n1.node.status().members[2].isUp]).toEqual([['new', 'newer'], false]);
});

describe('addMember', () => {
  test('changes nothing for an absent node, a wrong ID or another cluster', async () => {
    const [cluster, n1] = await Cluster.start(1);
    const n2 = cluster.host('n2');
    expect(await errorOf(n1.add(n2, SHORT))).toMatch(/^RAFT_TIMEOUT: Cannot reach n2/);
    await cluster.advance(500);
    await n2.start({ peers: {} });
    await n2.propose('own');
    expect(await errorOf(n1.add({ id: 'n3', address: n2.address }, SHORT))).toMatch(/this is "n2", not "n3"/);
    expect(await errorOf(n1.add(n2))).toMatch(/belongs to another cluster/);
    expect([await n1.propose('a'), n1.members, await n2.read()]).toEqual([1, ['n1'], ['own']]);
  });

  test('gives no vote to a node whose machine fails, and completes without its caller', async () => {
    const [cluster, n1] = await Cluster.start(1);
    await n1.propose('a');
    const machine = (host) => listMachine(host, { apply: () => host.sleep(2000).then(() => JSON.parse('{')) });
    const n2 = await cluster.host('n2').start({ machine });
    expect(await errorOf(n1.add(n2))).toMatch(/^RAFT_OUTCOME_UNKNOWN.*is down/);
    expect([await n1.propose('b'), n1.members]).toEqual([2, ['n1', 'n2 learner']]);
    await n1.kill().start();
    await n2.start();
    await cluster.until(() => n1.members.join() === 'n1,n2');
  });
});

describe('removeMember', () => {
  test('lets a leader remove itself, down to one member, and keeps it from starting', async () => {
    const [cluster, n1, n2] = await Cluster.start(2);
    await n1.remove('n1');
    expect((await cluster.run(n1.node.failed)).code).toBe('RAFT_REPLICA_REMOVED');
    await n2.remove('n1');
    expect(await errorOf(n2.remove('n2'))).toMatch(/last member/);
    expect(await errorOf(n2.remove('n7'))).toMatch(/not a member. The members are n2/);
    expect(await errorOf(n1.start())).toMatch(/^RAFT_REPLICA_REMOVED.*move \/data/);
    await n2.propose('a');
    await n2.add(await n1.wipe().start());
    expect(await n1.read()).toEqual(['a']);
  });

  test('keeps a quorum', async () => {
    const [, n1, , n3] = await Cluster.start(3);
    n3.kill();
    expect(await errorOf(n1.remove('n2', SHORT))).toMatch(/^RAFT_TIMEOUT.*no majority of the other voters/);
    expect([await n1.propose('a'), n1.members]).toEqual([1, ['n1', 'n2', 'n3']]);
  });

  test('keeps a quorum under concurrent removals', async () => {
    const [cluster, n1, , , n4] = await Cluster.start(4);
    n4.kill();
    await cluster.run(Promise.allSettled(['n2', 'n3'].map((id) => n1.node.removeMember(id, SHORT))));
    expect([await n1.propose('a'), n1.members]).toEqual([1, ['n1', 'n3 leaving', 'n4']]);
  });

  test('stops the old directory when it returns beside its replacement', async () => {
    const [cluster, n1, n2] = await Cluster.start(3);
    n2.kill();
    await n1.remove('n2');
    const replacement = await cluster.host('n2', 'other').start();
    await n1.add(replacement);
    await n2.start();
    expect((await cluster.run(n2.node.failed)).code).toBe('RAFT_REPLICA_REMOVED');
    expect(await replacement.propose('a')).toBe(1);
  });
});

test('a member that was down follows members that it has never heard of', async () => {
  const [cluster, n1, , n3] = await Cluster.start(3);
  n3.kill();
  for (const id of ['n4', 'n5']) await n1.add(await cluster.host(id).start());
  await n1.propose('a');
  for (const id of ['n2', 'n1']) await n1.remove(id);
  await n3.start();
  expect(await n3.propose('b')).toBe(2);
});

test('members change their addresses, one alone or all at once', async () => {
  const [cluster, n1, n2] = await Cluster.start(3);
  const addresses = () =>
    n1.node
      .status()
      .members.map(({ address }) => address)
      .join();
  n2.kill().name = 'moved';
  await (await n2.start()).propose('a');
  await cluster.until(() => addresses() === 'n1:7000,moved:7000,n3:7000');
  for (const host of cluster.hosts)
    cluster.peers[host.id] = Object.assign(host.kill(), { name: `x${host.id}` }).address;
  for (const host of cluster.hosts) await host.start();
  await cluster.until(() => addresses() === 'xn1:7000,xn2:7000,xn3:7000');
  expect(await n1.read()).toEqual(['a']);
});

describe('a copy of a directory', () => {
  test('does not displace the running member, or open under another ID', async () => {
    const [cluster, , n2] = await Cluster.start(3);
    const copy = Object.assign(cluster.host('n2', 'copy'), { fs: n2.fs.kill() });
    await copy.start();
    expect(await errorOf(copy.propose('a', SHORT))).toMatch(/^RAFT_TIMEOUT.*another process is connected as n2/);
    expect(await n2.propose('b')).toBe(1);
    expect(await errorOf(Object.assign(cluster.host('n4'), { fs: n2.fs.kill() }).start())).toMatch(/^RAFT_WRONG_NODE/);
  });

  test('that is older stops, and stays stopped', async () => {
    const [cluster, , n2] = await Cluster.start(3);
    const backup = n2.fs.kill();
    await n2.propose('a');
    n2.kill().fs = backup;
    await n2.start();
    expect((await cluster.run(n2.node.failed)).message).toMatch(/older copy.*removeMember/);
    expect(await errorOf(n2.start())).toMatch(/^RAFT_ENTRIES_LOST/);
  });

  test.each([
    ['fewer', 'x'],
    ['more', 'stuvwxyz'],
  ])('that has let the cluster overwrite commands with %s others is reported', async (_, others) => {
    const [cluster, n1, n2, n3] = await Cluster.start(3);
    const backup = n2.fs.kill();
    n3.kill();
    for (const command of 'abcde') await n1.propose(command);
    n1.kill();
    n2.kill().fs = backup;
    await n2.start();
    await n3.start();
    for (const command of others) await n3.propose(command);
    await n1.start();
    expect((await cluster.run(n1.node.failed)).message).toMatch(/committed different commands/);
    expect([...n2.warnings, ...n3.warnings].join()).toMatch(/Only n1 has the overwritten commands/);
    expect(await errorOf(n1.recover())).toMatch(/cannot rejoin n2, n3.*stop them, and run RaftNode.recover again/);
    for (const host of [n2, n3]) host.kill();
    await n1.recover();
    expect(await (await n1.start()).read()).toEqual([...'abcde']);
  });
});

describe('recover', () => {
  test('keeps a command whose commit the survivor had not learned, and stops the former members', async () => {
    const [cluster, n1, n2, n3] = await Cluster.start(3);
    n3.kill();
    await n1.propose('a');
    n1.kill();
    await n2.kill().recover();
    await n2.recover();
    await n2.start();
    expect([await n2.propose('b'), n2.members]).toEqual([2, ['n2']]);
    expect(await errorOf(n3.recover())).toMatch(/continues at n2/);
    for (const former of [n1, n3]) {
      await former.start();
      expect((await cluster.run(former.node.failed)).code).toBe('RAFT_REPLICA_REMOVED');
      await n2.add(await former.wipe().start());
    }
    n2.kill();
    expect(await n3.read()).toEqual(['a', 'b']);
  });

  test('is refused on a running or empty node, beside a majority, and beside a newer log', async () => {
    const [cluster, n1, n2, n3, n4, n5] = await Cluster.start(5);
    const twin = Object.assign(cluster.host('n5', 'twin'), { fs: n5.fs });
    expect(await errorOf(twin.recover())).toMatch(/^RAFT_STORAGE_LOCKED/);
    expect(await errorOf(cluster.host('n6').recover())).toMatch(/no data to recover/);
    expect(await errorOf(n5.kill().recover())).toMatch(/has a majority/);
    await n2.propose('a');
    for (const host of [n1, n3, n4]) host.kill();
    expect(await errorOf(n5.recover())).toMatch(/n2 has newer commands/);
  });

  test('on two nodes gives two clusters that say so', async () => {
    const [cluster, n1, n2] = await Cluster.start(2);
    n2.kill();
    await n1.kill().recover();
    await n2.recover();
    for (const host of cluster.hosts) await host.start();
    await cluster.until(() => cluster.hosts.every(({ warnings }) => /recovered separately/.test(warnings)));
    expect([n1.failure, n2.failure]).toEqual([undefined, undefined]);
  });

  test('can be repeated after a power cut at any step', async () => {
    const [cluster, n1, n2] = await Cluster.start(2);
    await n1.propose('a');
    n1.kill();
    const disks = [];
    n2.kill().onOperation = () => disks.push(n2.fs.crash(cluster.rng));
    await cluster.run(RaftNode.recover(n2.spawn()));
    n2.onOperation = undefined;
    const refusals = new Set();
    for (const fs of disks) {
      n2.kill().fs = fs;
      await n2.start().catch(({ message }) => refusals.add(message));
      await n2.kill().recover();
      expect(await (await n2.start()).read()).toEqual(['a']);
    }
    expect([...refusals]).toEqual(['RaftNode.recover was interrupted. Run it again.']);
  });
});

test('removeMember does not count a voter that cannot write', async () => {
  const [, n1, , n3] = await Cluster.start(3);
  n3.fs.inject({ on: 'write', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  expect(await errorOf(n1.remove('n2', SHORT))).toMatch(/removal of n2 continues/);
  expect(await n1.propose('a')).toBe(1);
});

describe('a mistaken recovery', () => {
  test('is refused beside a majority of the voters, whatever the learners', async () => {
    const [cluster, n1, , n3] = await Cluster.start(3);
    const n4 = await cluster.host('n4').start({ machine: (host) => listMachine(host, { restore: JSON.parse }) });
    await errorOf(n1.add(n4, SHORT));
    n3.kill();
    n1.kill();
    await cluster.advance(3000);
    expect(await errorOf(n1.recover())).toMatch(/has a majority with n2/);
  });

  test('of a removed node needs force, and does not stop the cluster', async () => {
    const [cluster, n1, n2] = await Cluster.start(2);
    await n1.propose('a');
    await n1.remove('n2');
    await cluster.run(n2.node.failed);
    await cluster.advance(100);
    n1.kill();
    expect(await errorOf(n2.recover())).toMatch(/force: true/);
    await n2.recover({ force: true });
    await n2.start();
    await n1.start({ machine: (host) => listMachine(host, { apply: () => host.sleep(2000) }) });
    await n1.propose('b');
    expect(n1.node.status().problem).toMatch(/recovered separately/);
  });

  test('can be undone from a former member, which says so', async () => {
    const [cluster, n1, n2, n3] = await Cluster.start(3);
    n3.kill();
    await n1.propose('a');
    for (const host of [n1, n2]) host.kill();
    await n3.recover();
    await n3.start();
    await n1.start();
    expect((await cluster.run(n1.node.failed)).message).toMatch(/may hold acknowledged commands.*force: true/);
    n3.kill();
    await n1.recover({ force: true });
    expect(await (await n1.start()).read()).toEqual(['a']);
  });
});

test('a batch from an earlier cluster is not applied', async () => {
  const [cluster, n1, , n3] = await Cluster.start(3);
  const ignore = () => {};
  const network = new PeerNetwork(resolveSettings(n3.kill().spawn()), 'old', {
    progress: () => NO_PROGRESS,
    onReport: ignore,
  });
  network.clusterId = 'earlier';
  await network.start({ onFrame: ignore, onUnreachable: ignore });
  await cluster.advance(1000);
  const batch = {
    kind: 'batch',
    replicaId: 3,
    session: 1,
    replaces: 0,
    sequence: 1,
    after: 0,
    items: [Uint8Array.of(1)],
  };
  expect(network.forward('n1', encodeMessage(batch))).toBe(true);
  await cluster.advance(100);
  expect(await n1.read()).toEqual([]);
});

test('a node stops proposing once a copy of it has taken its session', async () => {
  const [cluster, n1, n2] = await Cluster.start(3);
  await n2.propose('a');
  const copy = Object.assign(cluster.host('n2', 'copy'), { fs: n2.fs.kill() });
  n2.pause(20_000);
  await (await copy.start()).propose('b');
  copy.kill();
  await n1.kill().start();
  await cluster.advance(30_000);
  expect(await errorOf(n2.propose('c'))).toMatch(/Another process proposes as n2/);
});

test('a recovered node ignores former members that it never knew', async () => {
  const [cluster, n1, n2, n3] = await Cluster.start(3);
  n3.kill();
  const later = [cluster.host('n4'), cluster.host('n5')];
  for (const host of later) await n1.add(await host.start());
  for (const { id } of [n2, n1]) await n1.remove(id);
  for (const host of later) host.kill();
  await n3.recover();
  for (const host of [n3, ...later]) await host.start();
  await later[0].propose('a');
  expect([await n3.read(), n3.members]).toEqual([[], ['n3']]);
  expect(n3.warnings.join()).toMatch(/n4 .* belongs to another cluster/);
});
