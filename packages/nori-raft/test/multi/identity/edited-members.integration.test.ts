// Editing the program's member list never merges two histories, and never stops a healthy replica.
import { expect, test } from 'vitest';
import { GuardedCluster, UNGUARDED } from './guarded-cluster.js';

const EDITED = /Editing the member list.*changeConfig/;
const ALONE = { voters: [1] };
const FOUR = { voters: [1, 2, 3, 4] };
const FIVE = { voters: [1, 2, 3, 4, 5] };

test('a sole voter does not start with another list', async () => {
  const c = await GuardedCluster.formed([1], ALONE);
  c.kill(1);
  await expect(c.start([1])).rejects.toMatchObject({ code: 'RAFT_REPLICA_REFUSED' });
  c.kill(1);
  await c.start([1], ALONE);
  expect(await c.read(1)).toBe('a');
});

test('a sole voter starts only when its list is durable', async () => {
  const c = new GuardedCluster();
  const slow = () => new Promise((resolve) => c.clock.setTimer(1000, resolve));
  c.hosts[1].fs.onOperation = ({ path }) => (path.includes('IDENTITY') ? slow() : undefined);
  await c.start([1], ALONE);
  expect(await c.hosts[1].fs.readdir('/raft')).toContain('IDENTITY');
});

test.each([
  ['recorded', {}],
  ['unknown', UNGUARDED],
])('a machine with its own disk whose first list is %s ignores new nodes that started first', async (_, options) => {
  const c = await GuardedCluster.formed([1], { ...ALONE, ...options });
  await c.flush();
  await c.settled(c.hosts[1].raft!.close());
  c.kill(1);
  await c.start([2, 3]);
  for (const text of 'xyz') await c.write(text);
  await c.start([1]);
  await c.run(3000);
  await c.write('b', [1]);
  expect([await c.read(1), await c.read(2)]).toEqual(['ab', 'xyz']);
  expect(c.hosts[1].events.filter(({ type }) => type === 'raft.role_changed').at(-1).term).toBe(3);
  for (const n of [1, 2]) expect(c.hosts[n].events.some(({ message }) => EDITED.test(message))).toBe(true);
});

test('new nodes start no second history beside a member of their list, even after it has stopped', async () => {
  const c = await GuardedCluster.formed([1], ALONE);
  await c.start([2, 3], { isDeaf: true });
  expect(await c.commits('x', [2, 3])).toBe(false);
  expect(c.warnings).toEqual([expect.stringMatching(EDITED), expect.stringMatching(EDITED)]);
  expect(await c.read(1)).toBe('a');
  c.kill(1, 2, 3);
  await c.start([2, 3]);
  expect(await c.commits('x')).toBe(false);
  expect(await c.read(2)).toMatch(EDITED);
  c.wipe(1);
  await c.start([1]);
  await c.write('b');
});

test('new nodes start no second history beside a member that does not list them', async () => {
  const c = await GuardedCluster.formed([1], { ...ALONE, knows: [1] });
  await c.start([2, 3]);
  expect(await c.commits('x', [2, 3])).toBe(false);
  expect(await c.read(2)).toMatch(/setPeers/);
});

test.each([false, true])('a list that grows to five changes nothing (own disk: %s)', async (hasDisk) => {
  const c = await GuardedCluster.formed();
  if (hasDisk) await c.flush();
  c.kill(1, 2, 3);
  await c.start([4, 5, 3], FIVE);
  expect(await c.commits('x')).toBe(false);
  await c.start([1], FIVE);
  await c.write('b');
  expect([await c.read(1), c.hosts[1].group.config.voters]).toEqual(['ab', [1, 2, 3]]);
  expect(await c.read(4)).toMatch(EDITED);
  c.wipe(4);
  await c.start([4], { voters: [] });
  await c.change('add-voter', 4);
  expect(await c.read(4)).toBe('ab');
});

test('a list that shrinks gives no quorum', async () => {
  const c = await GuardedCluster.formed();
  c.kill(1, 2, 3);
  await c.start([1], ALONE);
  expect(await c.commits('x')).toBe(false);
  for (const text of [await c.read(1), c.warnings[0]]) expect(text).toMatch(/began with voters \[1, 2, 3\].*ignored/);
});

test('a replica that joined later knows the first list', async () => {
  const c = await GuardedCluster.formed([1, 2]);
  await c.start([4], { voters: [] });
  await c.change('add-voter', 4);
  await c.write('b');
  c.kill(1, 2, 4);
  await c.start([4], { voters: [] });
  await c.start([3], { voters: [3, 4] });
  expect(await c.read(3)).toMatch(/Node n4 began with voters \[1, 2, 3\]/);
});

test('strangers that know another log of a replica do not stop it', async () => {
  const c = await GuardedCluster.formed();
  c.kill(1, 2, 3);
  const original = c.hosts[3];
  c.wipe(3);
  await c.start([3, 4], { voters: [3, 4] });
  await c.write('x');
  c.kill(3);
  c.hosts[3] = original;
  await c.start([1, 3]);
  await c.write('b', [1, 3]);
  expect(await c.read(3)).toBe('ab');
});

test.each([
  ['with', {}],
  ['without', UNGUARDED],
])('a program %s a guard may add a member properly and update its list', async (_, options) => {
  const c = await GuardedCluster.formed([1, 2, 3], options);
  await c.start([4], { ...FOUR, ...options });
  await c.run(500);
  await c.change('add-voter', 4);
  expect(await c.read(4)).toBe('a');
  c.kill(1, 2, 3, 4);
  await c.start([1]);
  await c.start([2, 4], FOUR);
  await c.write('b');
  expect([await c.read(1), await c.read(4)]).toEqual(['ab', 'ab']);
});

test('a wrong list can be corrected while the replica has met nobody', async () => {
  const c = new GuardedCluster();
  await c.start([1], FIVE);
  await c.start([2]);
  expect(await c.read(1)).toMatch(EDITED);
  c.kill(1);
  await c.start([1]);
  await c.write('a');
});

test('a member that was added with too long a list gives no vote to the others in it', async () => {
  const c = await GuardedCluster.formed([1], ALONE);
  await c.start([2, 3, 4, 5], FIVE);
  await c.change('add-voter', 2);
  expect([await c.read(2), c.hosts[2].group.config.voters]).toEqual(['a', [1, 2]]);
  expect(await c.commits('x', [3, 4, 5])).toBe(false);
  await c.change('add-voter', 3);
  expect(await c.read(3)).toBe('a');
});

test.each(['first', 'last'])(
  'a list that grows during the upgrade loses nothing if the old node starts %s',
  async (when) => {
    const c = await GuardedCluster.formed([1], { ...ALONE, ...UNGUARDED });
    c.kill(1);
    if (when === 'last') {
      await c.start([2, 3]);
      await c.write('x');
    }
    await c.start([1]);
    if (when === 'first') await c.start([2, 3]);
    await c.write('b');
    if (when === 'last') expect(await c.read(1)).toMatch(EDITED);
    else expect([await c.read(1), await c.read(2)]).toEqual(['ab', 'ab']);
  },
);

test('an invalid list is not recorded', async () => {
  const c = new GuardedCluster();
  await expect(c.start([1], { voters: [Number.NaN] })).rejects.toThrow();
  await c.run(100);
  c.kill(1);
  await c.start([1], ALONE);
});

test('entries that overtake the introduction of their leader wait for it', async () => {
  const c = await GuardedCluster.formed([1], ALONE);
  await c.start([2], { voters: [] });
  await c.run(500);
  const { transport } = c.hosts[1];
  const send = transport.send.bind(transport);
  transport.send = (to, lane, frame) => frame[1] !== 4 && send(to, lane, frame);
  await c.change('add-voter', 2);
  expect(c.hosts[2].machine.list).toEqual([]);
  transport.send = send;
  await c.write('b');
});

test('a replica takes no entry before the list that it has adopted is durable', async () => {
  const c = await GuardedCluster.formed([1], ALONE);
  await c.start([2], { voters: [] });
  await c.run(500);
  const { transport } = c.hosts[1];
  const send = transport.send.bind(transport);
  // Heartbeats alone make n2 store the incarnation of n1.
  transport.send = (to, lane, frame) => frame[1] !== 4 && send(to, lane, frame);
  await c.change('add-voter', 2);
  c.hosts[2].fs.inject({ on: 'rename', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  transport.send = send;
  await c.run(2000);
  expect(c.hosts[2].machine.list).toEqual([]);
});

test('a replica whose first list is unknown refuses new nodes that are not its members', async () => {
  const c = await GuardedCluster.formed([1, 2], UNGUARDED);
  await c.change('remove', 3);
  c.kill(1, 2);
  await c.start([1, 2]);
  await c.start([3, 4, 5], FIVE);
  expect(await c.commits('x', [3, 4, 5])).toBe(false);
  expect(await c.read(4)).toMatch(EDITED);
});
