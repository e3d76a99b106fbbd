import { getEventListeners } from 'node:events';
import { MetricRegistry } from 'nori-observe';
import { expect, onTestFinished, test, vi } from 'vitest';
import { CommandRejected, RaftNode } from '../../src/node.js';
import { Cluster, errorOf, listMachine, using } from './cluster.js';

const numbers = (count) => Array.from({ length: count }, (_, i) => i);

test('a follower gets its result without waiting for a heartbeat', async () => {
  const [cluster, n1, n2] = await Cluster.start(3);
  for (const i of numbers(10)) {
    const startMs = cluster.clock.monotonic();
    expect(await n2.propose(i)).toBe(i + 1);
    expect(cluster.clock.monotonic() - startMs).toBeLessThan(20);
  }
  expect(await n1.read()).toEqual(numbers(10));
});

test('commands are applied once and in order across lost, late and repeated frames', async () => {
  const [cluster, n1, n2, n3] = await Cluster.start(3);
  const calls = [];
  for (const i of numbers(60)) {
    if (i === 10) cluster.net.reset('n2', 'n1');
    if (i === 25) cluster.wires.hold('n1', 'n2', 700);
    if (i === 50) n1.kill();
    calls.push(n2.node.propose(i));
    await cluster.advance(i % 10 === 9 ? 0 : 30);
  }
  expect(await cluster.run(Promise.all(calls))).toEqual(numbers(60).map((i) => i + 1));
  expect(await n3.read()).toEqual(numbers(60));
});

test('a restarted node does not take an old result for a new command', async () => {
  const [, , n2] = await Cluster.start(3);
  await n2.propose('a');
  await n2.kill().start();
  expect(await n2.propose('b')).toBe(2);
});

test('an asynchronous apply runs in order, and a query never sees half of it', async () => {
  const apply = (host) => async (command) => {
    host.list.push(command);
    await host.sleep(10 - (command % 10));
    host.list.push(command);
  };
  const [cluster, n1, n2] = await Cluster.start(3, { machine: (host) => listMachine(host, { apply: apply(host) }) });
  for (const i of numbers(30)) {
    n1.node.propose(i);
    expect((await n1.read()).length % 2).toBe(0);
    await cluster.advance(i % 4);
  }
  await cluster.advance(100);
  expect(await n2.read()).toEqual(numbers(30).flatMap((i) => [i, i]));
});

test('a slow synchronous apply costs no election', async () => {
  const apply = (host) => () => host.cluster.clock.skip(host.id === 'n1' ? 10 : 0);
  const [cluster, n1] = await Cluster.start(3, { machine: (host) => listMachine(host, { apply: apply(host) }) });
  let isUp = true;
  const watch = () => cluster.clock.setTimer(10, () => (isUp &&= n1.node.status().members[1].isUp) && watch());
  watch();
  await cluster.run(Promise.all(numbers(400).map((i) => n1.node.propose(i))));
  await cluster.advance(20);
  expect([isUp, n1.node.status().term]).toEqual([true, 2]);
});

test('a rejected command stops nothing', async () => {
  const [, , n2] = await Cluster.start(3);
  await expect(n2.propose('reject')).rejects.toBeInstanceOf(CommandRejected);
  expect(await n2.propose('a')).toBe(1);
});

test('errors tell unknown from not applied, and name the missing members', async () => {
  const [cluster, n1, n2, n3] = await Cluster.start(3);
  cluster.isolate(n1);
  const controller = new AbortController();
  const aborted = errorOf(n1.node.propose('aborted', { signal: controller.signal }));
  const stale = errorOf(n1.node.read({ timeoutMs: 1000 }));
  expect(await errorOf(n1.propose('sent', { timeoutMs: 3000 }))).toMatch(/^RAFT_OUTCOME_UNKNOWN/);
  const unsent = n1.node.propose('unsent', { signal: controller.signal });
  const read = n1.node.read({ signal: controller.signal });
  controller.abort('reason');
  expect((await Promise.allSettled([unsent, read])).map(({ reason }) => reason)).toEqual(['reason', 'reason']);
  expect(await aborted).toMatch(/^RAFT_OUTCOME_UNKNOWN/);
  expect(await stale).toMatch(/^RAFT_TIMEOUT/);
  expect(await errorOf(n1.propose('late', { timeoutMs: 100 }))).toMatch(/^RAFT_TIMEOUT.*misses n2 at n2:7000.*n3/);
  expect(n1.node.status()).toMatchObject({
    leader: undefined,
    members: [{ isUp: true }, { isUp: false }, { isUp: false }],
  });
  await n2.propose('a');
  cluster.net.unblock();
  await n1.propose('b');
  expect(await n3.read()).toEqual(['a', 'b']);
  expect(n1.node.status().problem).toBeUndefined();
});

test('a command that is aborted before its batch is sent is left out', async () => {
  const [, n1] = await Cluster.start(1);
  const controller = new AbortController();
  const aborted = errorOf(n1.node.propose('a', { signal: controller.signal }));
  controller.abort();
  await n1.propose('b');
  expect([await aborted, await n1.read()]).toEqual([expect.stringMatching(/aborted/), ['b']]);
});

test('a throwing apply stops the node, which continues once its code is fixed', async () => {
  const bug = new TypeError('the bug');
  const apply = (host) => (command) => (command === 'bad' ? Promise.reject(bug) : host.list.push(command));
  const [cluster, n1, n2] = await Cluster.start(3, { machine: (host) => listMachine(host, { apply: apply(host) }) });
  const events = [];
  n1.node.on('leadership', (isLeader) => events.push(isLeader));
  await n1.propose('a');
  expect(await errorOf(n1.propose('bad'))).toMatch(/^RAFT_OUTCOME_UNKNOWN.*command 2: the bug.*CommandRejected/);
  expect(await cluster.run(n1.node.failed)).toMatchObject({ code: 'RAFT_GROUP_FAILED', cause: bug });
  expect([n1.node.isLeader, n1.node.status().role, events]).toEqual([false, 'failed', [false]]);
  expect(await errorOf(n1.read())).toMatch(/^RAFT_GROUP_FAILED/);
  // It has released its lock and port.
  await n1.start({ machine: listMachine });
  await n2.kill().start({ machine: listMachine });
  expect(await n2.read()).toEqual(['a', 'bad']);
});

test('a failure that nobody awaits is printed', async () => {
  const printed = vi.spyOn(console, 'warn').mockImplementation(() => {});
  onTestFinished(() => printed.mockRestore());
  const cluster = new Cluster(1);
  const [n1] = cluster.hosts;
  const node = await cluster.run(RaftNode.open(n1.spawn()));
  await cluster.run(node.read());
  printed.mockClear();
  n1.fs.inject({ on: ['write', 'datasync'], times: Number.POSITIVE_INFINITY });
  expect(await errorOf(cluster.run(node.propose('a')))).toMatch(/^RAFT_OUTCOME_UNKNOWN/);
  expect(printed.mock.calls).toEqual([
    [expect.stringMatching(/n1: The node has stopped. Writing the Raft log failed/)],
  ]);
});

test('close completes pending calls, and transfers the leadership without an election timeout', async () => {
  const [cluster, n1, n2] = await Cluster.start(3);
  const leaders = [];
  n2.node.on('leader', (leader) => leaders.push(leader));
  const pending = n1.node.propose('a');
  const closed = n1.node.close();
  expect(await errorOf(n1.node.propose('b'))).toMatch(/^RAFT_CLOSED/);
  await cluster.run(Promise.all([closed, n1.node.close()]));
  expect([await pending, await n2.propose('c', { timeoutMs: 50 })]).toEqual([1, 2]);
  expect([leaders.at(-1), n1.node.status().role, n1.failure]).toEqual([
    expect.stringMatching(/n[23]/),
    'closed',
    undefined,
  ]);
});

test('close waits for a lone read, and for the calls behind a slow machine', async () => {
  const apply = (host) => (command) => host.sleep(3000).then(() => host.list.push(command));
  const [cluster, n1, , n3] = await Cluster.start(3, { machine: (host) => listMachine(host, { apply: apply(host) }) });
  await cluster.run(Promise.all([n3.node.read(), n3.node.close()]));
  const calls = [n1.node.propose('a'), n1.node.propose('b'), n1.node.close()];
  expect(await cluster.run(Promise.all(calls))).toEqual([1, 2, undefined]);
});

test.each(['apply', 'snapshot', 'restore'])('close ends at its timeout if %s hangs', async (name) => {
  const releases = [];
  const hanging = (host) => {
    const machine = listMachine(host);
    const hang = (...args) => new Promise((resolve) => releases.push(() => resolve(machine[name](...args))));
    // With its own disk, a restore is followed by a write of the identity.
    return {
      ...machine,
      ...(name === 'restore' && { appliedIndex: () => 0 }),
      [name]: (...args) => (host.hangs ? hang : machine[name])(...args),
    };
  };
  const [cluster, n1, n2] = await Cluster.start(3, { machine: hanging });
  n2.hangs = true;
  if (name === 'restore') cluster.isolate(n2);
  await cluster.fill(n1, 100);
  cluster.net.unblock();
  await cluster.until(() => releases.length > 0);
  const startMs = cluster.clock.monotonic();
  await cluster.run(n2.node.close({ timeoutMs: 500 }));
  expect(cluster.clock.monotonic() - startMs).toBeLessThan(600);
  expect(n2.warnings.at(-1)).toContain(`without waiting longer for ${name}()`);
  n2.onOperation = vi.fn();
  releases.pop()();
  await cluster.advance(1000);
  expect([releases, n2.onOperation.mock.calls]).toEqual([[], []]);
  n2.hangs = false;
  expect(await (await n2.start()).read()).toEqual(n1.list);
});

test('a snapshot that is being written at the timeout of close is not stored afterwards', async () => {
  for (let timeoutMs = 1; timeoutMs < 9; timeoutMs++) {
    const [cluster, n1] = await Cluster.start(1, { electionTimeoutMs: 100 });
    await n1.propose('a');
    const { onOperation } = n1.fs;
    n1.fs.onOperation = (operation) => (/snapshot/.test(operation.path) ? n1.sleep(10) : onOperation(operation));
    await cluster.run(n1.node.close({ timeoutMs: 8 * timeoutMs }));
    n1.fs.onOperation = undefined;
    const atClose = (await n1.fs.readdir('/data')).filter((name) => !name.endsWith('.tmp'));
    await cluster.advance(200);
    expect(await n1.fs.readdir('/data')).toEqual(atClose);
  }
});

test('a node whose apply throws beside a hung snapshot still closes', async () => {
  const broken = using((host) => ({
    apply: (command) => (command === 'bad' ? JSON.parse('{') : host.list.push(command)),
    snapshot: (resume) => (host.list.length === 0 ? [] : new Promise(resume)),
  }));
  const [cluster, n1] = await Cluster.start(1, { ...broken, timeoutMs: 1e6 });
  await n1.propose('x'.repeat(1000));
  await errorOf(n1.propose('bad'));
  await cluster.run(n1.node.close({ timeoutMs: 100 }));
  expect((await n1.node.failed).code).toBe('RAFT_GROUP_FAILED');
});

test('calls with one signal share a listener, which goes with the last of them', async () => {
  const [cluster, n1] = await Cluster.start(1);
  const controller = new AbortController();
  const { signal } = controller;
  const calls = () => numbers(20).map((i) => n1.node.propose(i, { signal }));
  const first = calls();
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  await cluster.run(Promise.all(first));
  expect(getEventListeners(signal, 'abort')).toHaveLength(0);
  const second = Promise.allSettled(calls());
  controller.abort('reason');
  expect((await second).map(({ reason }) => reason)).toEqual(new Array(20).fill('reason'));
});

test('a member that stays down causes a warning, but no problem', async () => {
  const [cluster, n1, , n3] = await Cluster.start(3, { electionTimeoutMs: 100 });
  n3.kill();
  await cluster.advance(2500);
  expect(n1.warnings).toEqual([]);
  await cluster.advance(1500);
  expect([n1.warnings, n1.node.status().problem]).toEqual([
    [expect.stringMatching(/n3 at n3:7000 is down/)],
    undefined,
  ]);
});

test('a member whose machine lags has a problem until it has caught up', async () => {
  const slow = using((host) => ({ apply: () => (host.id === 'n2' ? host.sleep(100) : undefined) }));
  const [cluster, n1, n2] = await Cluster.start(3, slow);
  await cluster.run(Promise.all(numbers(100).map((i) => n1.node.propose(i))));
  expect(await errorOf(n2.read({ timeoutMs: 7000 }))).toMatch(/^RAFT_TIMEOUT.*lags behind/);
  expect([n1, n2].map(({ node }) => node.status().problem)).toEqual([undefined, expect.stringMatching(/lags/)]);
  await n2.read();
  expect(n2.node.status().problem).toBeUndefined();
});

test('any member transfers the leadership, to a voter that is up', async () => {
  const [cluster, n1, n2, n3] = await Cluster.start(3);
  const transfer = (host, ...args) => cluster.run(host.node.transferLeadership(...args));
  expect([await transfer(n2, 'n3'), await transfer(n3, 'n3'), n3.node.status().term]).toEqual(['n3', 'n3', 3]);
  n1.kill();
  expect(await transfer(n3)).toBe('n2');
  expect(await errorOf(transfer(n3, 'n1', { timeoutMs: 2000 }))).toMatch(/^RAFT_TIMEOUT: n1 has not become/);
  expect(await errorOf(transfer(n3, 'n9'))).toMatch(/^RAFT_CONF_CHANGE_INVALID: n9 is not a member/);
  expect(await n3.propose('a', { timeoutMs: 50 })).toBe(1);
});

test('a late request for a transfer is ignored', async () => {
  const [cluster, n1, n2] = await Cluster.start(3);
  const request = errorOf(n2.node.transferLeadership('n2', { timeoutMs: 200 }));
  cluster.wires.hold('n1', 'n2', 20);
  await cluster.advance(10);
  cluster.wires.hold('n2', 'n1', 900);
  await cluster.run(request);
  for (const id of ['n3', 'n1']) await cluster.run(n1.node.transferLeadership(id));
  await cluster.advance(2000);
  expect([n1.node.isLeader, n1.node.status().term]).toEqual([true, 4]);
});

test('records metrics', async () => {
  const meter = new MetricRegistry();
  const [, n1] = await Cluster.start(1, { meter });
  await n1.propose('a');
  expect(meter.snapshot().find(({ name }) => name === 'raft_commit_duration_seconds').series[0].count).toBe(1);
});

test.each([
  [{ ssl: {} }, /no option "ssl"/],
  [{ tls: true }, /tls needs ca, cert and key/],
  [{ id: undefined }, /ID must be a string/],
  [{ id: 'n1\r' }, /not "n1\\r"/],
  [{ id: 'N1' }, /must include this node, N1; it has n1/],
  [{ peers: ['n1:7000'] }, /must map IDs to addresses/],
  [{ peers: { n1: 'http://n1:7000' } }, /not a valid address/],
  [{ peers: { n1: '0.0.0.0:7000' } }, /cannot dial/],
  [{ peers: { n1: 'n1:7000', n2: 'n1:7000' } }, /same address/],
  [{ machine: { apply() {}, snapshot() {} } }, /machine.restore must be a function/],
  [{ restoreFrom: true }, /must be the path of a file/],
  [{ machine: listMachine({}, { applyVersion: '2' }) }, /applyVersion must be an integer/],
  [{ timeoutMs: '5000' }, /must be a number/],
])('open refuses %j before it creates anything', async (options, message) => {
  const [n1] = new Cluster(1).hosts;
  expect(await errorOf(RaftNode.open({ ...n1.spawn(), ...options }))).toMatch(message);
  expect(await n1.fs.readdir('/')).toEqual([]);
});

test('calls refuse mistaken arguments', async () => {
  const [, n1] = await Cluster.start(1);
  expect(await errorOf(n1.propose('key', 'value'))).toMatch(/must be an object/);
  expect(await errorOf(n1.propose('a', { timeout: 1 }))).toMatch(/no option "timeout"/);
  expect(await errorOf(n1.node.read('key'))).toMatch(/must be an object/);
  expect(await errorOf(n1.propose({ f() {} }))).toMatch(/^RAFT_INVALID_COMMAND/);
  expect(() => n1.node.on('error', () => {})).toThrow(/no event "error"/);
});

test('a full disk is reported, and the node continues once it has space', async () => {
  const [, n1] = await Cluster.start(1);
  const fault = n1.fs.inject({ on: 'write', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  expect(await errorOf(n1.propose('a', { timeoutMs: 500 }))).toMatch(/^RAFT_OUTCOME_UNKNOWN/);
  expect(await errorOf(n1.propose('b', { timeoutMs: 500 }))).toMatch(/^RAFT_TIMEOUT.*(space|full)/);
  expect(n1.node.status().problem).toMatch(/space|full/);
  fault.remove();
  await n1.propose('c');
  expect([await n1.read(), n1.node.status().problem]).toEqual([['a', 'c'], undefined]);
});

test('the queue is bounded, and timeouts empty it', async () => {
  const cluster = new Cluster(2);
  const [n1, n2] = cluster.hosts;
  await n1.start();
  const large = new Uint8Array(4 * 1024 * 1024 - 10);
  const errors = await cluster.run(
    Promise.all(numbers(64).map(() => errorOf(n1.node.propose(large, { timeoutMs: 10 })))),
  );
  expect(errors.map((error) => error.split(':')[0])).toEqual([...new Array(63).fill('RAFT_TIMEOUT'), 'RAFT_BUSY']);
  await n2.start();
  expect([await n1.propose(large), await n2.propose(large)]).toEqual([1, 2]);
});

test('a leader whose machine stalls says so, and gives up its leadership', async () => {
  const apply = (host) => () => (host.id === 'n1' ? host.sleep(6000) : undefined);
  const [cluster, n1, n2] = await Cluster.start(3, { machine: (host) => listMachine(host, { apply: apply(host) }) });
  await n2.propose('a');
  await cluster.advance(4000);
  expect(n1.node.status()).toMatchObject({ role: 'follower', problem: expect.stringMatching(/waits for apply\(\)/) });
  await cluster.advance(2500);
  expect(n1.node.status().problem).toBeUndefined();
});

test('a follower that gets heartbeats but no entries is not healthy', async () => {
  const [cluster, n1, n2] = await Cluster.start(3);
  cluster.net.lose('n1', 'n2', 'bulk');
  await n1.propose('a');
  await cluster.advance(4000);
  expect([n1, n2].map(({ node }) => node.status().problem)).toEqual([undefined, expect.stringMatching(/no progress/)]);
});

test('the leader stores a resent batch once', async () => {
  const [cluster, n1, n2] = await Cluster.start(3, { machine: (host) => listMachine(host, { apply() {} }) });
  for (const to of ['n2', 'n3']) cluster.wires.limit('n1', to, 30_000);
  await n2.propose('x'.repeat(100_000));
  expect(n1.fs.stats().bytesWritten).toBeLessThan(200_000);
});

test('a source of randomness that repeats after a restart loses no command', async () => {
  const [, , n2] = await Cluster.start(3, { random: () => 0.5 });
  await n2.propose('a');
  expect(await (await n2.kill().start()).propose('b')).toBe(2);
});

test('a burst of reads shares one round', async () => {
  const [cluster, , n2] = await Cluster.start(3);
  const reads = numbers(70_000).map(() => n2.node.read({ timeoutMs: 20 }));
  expect(await cluster.run(Promise.all(reads))).toHaveLength(70_000);
});

test('a read does not share a round that began before it', async () => {
  const [cluster, n1, n2] = await Cluster.start(3);
  cluster.wires.limit('n1', 'n2', 20_000);
  cluster.wires.hold('n1', 'n2', 300);
  n2.node.read();
  await cluster.advance(20);
  await n1.propose('x'.repeat(10_000));
  expect(await n2.read()).toHaveLength(1);
});

test('a new leader announces its leadership only once it has applied all earlier commands', async () => {
  const apply = (host) => (command) => host.sleep(500).then(() => host.list.push(command));
  const [cluster, n1] = await Cluster.start(1, { machine: (host) => listMachine(host, { apply: apply(host) }) });
  await n1.propose('a');
  await n1.kill().start();
  expect(await cluster.run(new Promise((resolve) => n1.node.on('leadership', () => resolve([...n1.list]))))).toEqual([
    'a',
  ]);
});

test('a resent batch gives each caller its own result after another has timed out', async () => {
  const [cluster, , n2] = await Cluster.start(3);
  cluster.wires.hold('n1', 'n2', 700);
  const calls = [errorOf(n2.node.propose('a', { timeoutMs: 50 })), n2.node.propose('b')];
  expect(await cluster.run(Promise.all(calls))).toEqual([expect.stringMatching(/^RAFT_OUTCOME_UNKNOWN/), 2]);
});
