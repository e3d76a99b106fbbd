// Pausing, halting and replacing the state machine of one replica.
import type { ApplyPause, GroupOptions, MultiRaftOptions } from 'nori-raft';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { bytes, MultiCluster, outcomeOf, TestNode } from '../cluster.js';

const CORRUPTION = new Error('A block has a wrong checksum.');
const HALTING: Partial<GroupOptions<number>> = { isCorruption: (error) => error === CORRUPTION };

let c: MultiCluster;

afterEach(() => c.close());

/** Groups 0 and 1, both led by n1 at first. Leadership does not return to it. */
async function start(options: Partial<MultiRaftOptions> & { size?: number } = {}): Promise<void> {
  c = await MultiCluster.start({ ...options, groups: 0 });
  const create = (node: TestNode) => [0, 1].map((id) => node.create(id, { ...HALTING, preferredLeader: 1 }));
  for (const group of await c.settled(Promise.all(c.nodes.flatMap(create)))) group.prefer(0);
  await c.run(500);
}

async function write(...texts: readonly string[]): Promise<void> {
  const group = c.leader(0)!.group(0);
  await c.settled(Promise.all(texts.map((text) => group.propose(bytes(text)))));
}

const pause = (node: TestNode): Promise<ApplyPause> => c.settled(node.group(0).pauseApply());

async function copy(from: TestNode, to: TestNode): Promise<Parameters<ApplyPause['replace']>> {
  const { mark } = from.machine(0);
  return [mark, await to.machine(0).stage(mark, from.machine(0).snapshot().read(0))];
}

async function restart(node: TestNode): Promise<void> {
  await node.kill({ power: true });
  await c.settled(node.open().then(() => node.create(0, HALTING)));
}

/** The next apply on a node fails after its first entry. */
function corrupt(node: TestNode, how: 'throws' | 'rejects' = 'throws'): void {
  const machine = node.machine(0);
  vi.spyOn(machine, 'apply').mockImplementationOnce(() => {
    machine.list.push('half applied');
    if (how === 'throws') throw CORRUPTION;
    return Promise.reject(CORRUPTION);
  });
}

/** Cuts a node off from the others until the returned function is called. */
function isolate({ id }: TestNode): () => void {
  const others = c.nodes.filter((node) => node.id !== id);
  for (const other of others) c.network.disconnect(id, other.id);
  return () => {
    for (const other of others) c.network.reconnect(id, other.id);
  };
}

async function expectEverywhere(list: readonly string[]): Promise<void> {
  await c.run(1000);
  for (const node of c.nodes) {
    expect(node.machine(0).list, node.id).toEqual(list);
    expect(node.events.filter(({ type }) => type === 'raft.group_failed')).toEqual([]);
  }
}

describe('a paused replica', () => {
  test('that starts paused replays nothing, but acknowledges entries', async () => {
    await start();
    await write('a', 'b');
    await expectEverywhere(['a', 'b']);
    const node = c.node(2);
    const pauses: ApplyPause[] = [];
    await node.kill({ power: true });
    await c.settled(node.open().then(() => node.create(0, { pauseAtStart: (paused) => pauses.push(paused) })));
    const { appliedIndex, commitIndex } = node.group(0);
    expect(appliedIndex).toBeLessThan(commitIndex);
    await c.node(3).kill();
    await write('c');
    await c.run(500);
    expect(node.group(0)).toMatchObject({ applyState: 'paused', appliedIndex });
    pauses[0].resume();
    await c.run(500);
    expect(node.machine(0).list).toEqual(['a', 'b', 'c']);
  });

  test('acknowledges entries without holding them in memory, and applies them in batches afterwards', async () => {
    await start({ unappliedBytesMax: 3 * 1024 * 1024 });
    const node = c.node(2);
    const paused = await pause(node);
    await c.node(3).kill();
    const value = 'x'.repeat(256 * 1024);
    for (let i = 0; i < 16; i++) await write(value);
    await c.settled(c.node(1).group(1).propose(bytes('other group')));
    await c.run(500);
    expect([node.machine(0).list.length, node.machine(1).list]).toEqual([0, ['other group']]);
    expect(node.multi.stats().unappliedBytes).toBe(0);
    expect(node.log.stats().bytesInMemory).toBeLessThan(value.length);

    const gate = new Promise<void>((resolve) => c.clock.setTimer(100, resolve));
    node.machine(0).gate = gate;
    paused.resume();
    await c.run(50);
    expect(node.multi.stats().unappliedBytes).toBeLessThanOrEqual(1024 * 1024);
    await c.until(() => node.machine(0).list.length === 16);
  });

  test('serves no request and claims no freshness, even as a quiesced sole voter', async () => {
    await start({ size: 1 });
    const group = c.node(1).group(0);
    const [first, second] = [await pause(c.node(1)), await pause(c.node(1))];
    first.resume();
    first.resume();
    expect([group.applyState, group.stalenessMs, group.leaseRead(() => 1)]).toEqual(['paused', Infinity, undefined]);
    expect(c.node(1).multi.leases()(0)).toBe(false);
    const change = { transition: 'auto', steps: [{ type: 'add-learner', id: 2 }] } as const;
    for (const request of [() => group.read(), () => group.propose(bytes('x')), () => group.changeConfig(change)]) {
      await expect(request()).rejects.toMatchObject({ code: 'RAFT_APPLY_SUSPENDED' });
    }
    second.resume();
    expect([group.applyState, group.stalenessMs]).toEqual(['running', 0]);
    await write('x');
  });

  test('first finishes the apply in progress', async () => {
    await start();
    c.node(2).machine(0).gate = new Promise((resolve) => c.clock.setTimer(1000, resolve));
    await write('a');
    await c.run(300);
    await write('b');
    const pausing = outcomeOf(c.node(2).group(0).pauseApply());
    await c.run(300);
    expect(pausing.settled).toBe(false);
    await c.until(() => pausing.settled);
    expect(c.node(2).machine(0).list).toEqual(['a']);
    pausing.value!.resume();
    await expectEverywhere(['a', 'b']);
  });

  test('does not campaign while a configuration change waits', async () => {
    await start();
    const paused = await pause(c.node(2));
    const leader = c.node(1).group(0);
    await c.settled(leader.changeConfig({ transition: 'auto', steps: [{ type: 'add-learner', id: 3 }] }));
    await c.run(500);
    await c.node(1).kill();
    await c.run(10_000);
    expect(c.node(2).group(0).role).toBe('follower');
    paused.resume();
    await c.until(() => c.node(2).group(0).role === 'pre-candidate');
    expect(c.node(2).group(0).status().config.voters).toEqual([1, 2]);
  });
});

describe('a replica without state', () => {
  test('skips its committed entries and their configuration changes, and stays halted (rule 25)', async () => {
    await start();
    const node = c.node(2);
    const paused = await pause(node);
    expect(paused.abandonState()).toBe(true);
    await write('a');
    const leader = c.node(1).group(0);
    for (const id of [4, 5])
      await c.settled(leader.changeConfig({ transition: 'auto', steps: [{ type: 'add-learner', id }] }));
    await write('b');
    await c.run(500);
    const mark = paused.lastCommitted();
    expect(mark).toEqual(c.node(1).machine(0).mark);
    const store = vi.fn(async () => {});
    expect(await c.settled(paused.skipTo(mark, store))).toBe(true);
    expect(node.group(0)).toMatchObject({
      applyState: 'halted',
      appliedIndex: mark.index,
      config: { learners: [4, 5] },
    });
    await write('c');
    expect(await c.settled((await pause(node)).replace(...(await copy(c.node(1), node))))).toBe(true);
    await expectEverywhere(['a', 'b', 'c']);
    const again = await pause(node);
    expect(await c.settled(again.skipTo(again.lastCommitted(), store))).toBe(false);
    expect(store).toHaveBeenCalledTimes(1);
  });
});

describe('a replica that has fetched a state while its leader could not send one', () => {
  test.each(['the same term', 'a later term'])('continues with the entries of %s (rule 25)', async (term) => {
    await start();
    const node = c.node(2);
    await node.kill();
    await write('a', 'b');
    const compact = (each: TestNode) => each.log.compact(0, each.group(0).appliedIndex);
    await c.run(500);
    for (const id of [1, 3]) compact(c.node(id));
    await restart(node);
    const state = await copy(c.node(3), node);
    const stage = vi.spyOn(node.machine(0), 'stage').mockRejectedValue(new Error('No room.'));
    if (term === 'a later term') c.node(1).group(0).transferLeader(3);
    await c.run(20_000);
    await write('c');
    stage.mockClear();
    await c.settled((await pause(node)).replace(...state));
    await c.run(term === 'the same term' ? 1000 : 15_000);
    expect(node.machine(0).list).toEqual(['a', 'b', 'c']);
    expect(stage).toHaveBeenCalledTimes(term === 'the same term' ? 0 : 1);
  });
});

describe('corruption', () => {
  test.each(['throws', 'rejects'] as const)('halts only its replica when apply %s', async (how) => {
    await start();
    const node = c.node(1);
    corrupt(node, how);
    const proposal = outcomeOf(node.group(0).propose(bytes('a')));
    await c.run(20);
    expect([proposal.code, node.group(0).applyState]).toEqual(['RAFT_OUTCOME_UNKNOWN', 'halted']);
    expect([c.leader(0) === node, c.leader(1) === node]).toEqual([false, true]);
    await write('b');
    (await pause(node)).resume();
    await c.run(500);
    expect(node.machine(0).list).toEqual(['half applied']);
    const paused = await pause(node);
    expect(await c.settled(paused.replace(...(await copy(c.node(2), node))))).toBe(true);
    await write('c');
    await expectEverywhere(['a', 'b', 'c']);
  });

  test('is not assumed for other errors, which fail the group', async () => {
    await start({ size: 1 });
    vi.spyOn(c.node(1).machine(0), 'apply').mockRejectedValue(new Error('A bug.'));
    await expect(write('a')).rejects.toMatchObject({ cause: { code: 'RAFT_GROUP_FAILED' } });
  });

  test("ends with the leader's snapshot, which may arrive during a pause", async () => {
    await start();
    const node = c.node(3);
    corrupt(node);
    await write('a');
    await c.run(500);
    const paused = await pause(node);
    const older = await copy(c.node(1), node);
    const reconnect = isolate(node);
    await write('b');
    c.node(1).machine(0).flush();
    await c.run(4000);
    reconnect();
    await c.until(() => node.group(0).applyState === 'paused');
    expect(await c.settled(paused.replace(...older))).toBe(false);
    await write('c');
    await expectEverywhere(['a', 'b', 'c']);
  });

  test('in an export fails that transfer only, and a halted leader exports nothing', async () => {
    await start({ size: 1 });
    const leader = c.node(1);
    await write('a');
    leader.machine(0).flush();
    await c.run(1000);
    const snapshot = vi.spyOn(leader.machine(0), 'snapshot').mockImplementation(() => {
      throw CORRUPTION;
    });
    const joiner = new TestNode(c, 2);
    c.nodes.push(joiner);
    await c.settled(joiner.open().then(() => joiner.create(0, { bootstrap: false })));
    leader.group(0).setPeer(2, 'n2');
    await c.settled(leader.group(0).changeConfig({ transition: 'auto', steps: [{ type: 'add-learner', id: 2 }] }));
    await c.until(() => leader.events.some(({ type }) => type === 'raft.snapshot_failed'));
    await write('b');
    corrupt(leader);
    await expect(write('c')).rejects.toMatchObject({ code: 'RAFT_OUTCOME_UNKNOWN' });
    snapshot.mockClear();
    await c.run(12_000);
    expect([snapshot.mock.calls.length, leader.group(0).role]).toEqual([0, 'leader']);
  });
});

describe('replacing the state', () => {
  test('works at the applied index of an idle group', async () => {
    await start();
    await write('a');
    await c.run(2000);
    const node = c.node(2);
    node.machine(0).list = ['diverged'];
    const paused = await pause(node);
    expect(await c.settled(paused.replace(...(await copy(c.node(3), node))))).toBe(true);
    await expectEverywhere(['a']);
    await expect(paused.replace(...(await copy(c.node(3), node)))).rejects.toMatchObject({ code: 'RAFT_MISUSE' });
  });

  test('keeps the later entries, which the quorum depends on', async () => {
    await start();
    const node = c.node(2);
    const paused = await pause(node);
    await write('a');
    const older = await copy(c.node(1), node);
    c.network.disconnect('n1', 'n3');
    await write('b');
    await c.node(1).kill();
    expect(await c.settled(paused.replace(...older))).toBe(true);
    await restart(node);
    await c.until(() => c.node(3).machine(0).list.length === 2);
    expect(node.machine(0).list).toEqual(['a', 'b']);
  });

  test('keeps acknowledged entries although it does not know that any of them is committed', async () => {
    await start();
    const [leader, node] = [c.node(1), c.node(2)];
    const paused = await pause(node);
    // Too large to be applied in one slice, so that the leader has a state between the two entries.
    const texts = ['a'.repeat(40_000), 'b'];
    const apply = leader.machine(0).apply.bind(leader.machine(0));
    vi.spyOn(leader.machine(0), 'apply')
      .mockImplementationOnce(apply)
      .mockReturnValueOnce(new Promise(() => {}));
    const [first] = texts.map((text) => outcomeOf(leader.group(0).propose(bytes(text))));
    await c.until(() => first!.settled);
    isolate(node);
    const [mark, staged] = await copy(leader, node);
    expect(node.group(0).status()).toMatchObject({ commit: mark.index - 1, lastIndex: mark.index + 1 });
    expect(await c.settled(paused.replace(mark, staged))).toBe(true);
    expect(node.group(0).status()).toMatchObject({ applied: mark.index, lastIndex: mark.index + 1 });
  });

  test.each(['completes', 'crashes'])('of a deposed leader with a conflicting log %s', async (how) => {
    await start();
    const node = c.node(1);
    const reconnect = isolate(node);
    for (const text of ['lost', 'lost', 'lost', 'lost']) outcomeOf(node.group(0).propose(bytes(text)));
    await c.until(() => c.leader(0) !== undefined && c.leader(0) !== node);
    await write('a');
    const leader = c.leader(0)!;
    await c.settled(leader.group(0).changeConfig({ transition: 'auto', steps: [{ type: 'add-learner', id: 4 }] }));
    const [mark, staged] = await copy(leader, node);
    const paused = await pause(node);
    if (how === 'completes') expect(await c.settled(paused.replace(mark, staged))).toBe(true);
    else await staged.install().then(() => restart(node));
    const { term, index, config } = mark;
    expect(node.group(0).status()).toMatchObject({ term, applied: index, lastIndex: index, config, role: 'follower' });
    reconnect();
    await write('b');
    await expectEverywhere(['a', 'b']);
  });

  test('lets a leader that no replica would relieve keep its term', async () => {
    await start();
    for (const node of c.nodes) node.group(0).setLeaderEligible(false);
    await c.run(200);
    const node = c.node(1);
    const { term } = node.group(0);
    corrupt(node);
    await expect(write('a')).rejects.toMatchObject({ code: 'RAFT_OUTCOME_UNKNOWN' });
    await c.run(1000);
    const paused = await pause(node);
    expect(await c.settled(paused.replace(...(await copy(c.node(2), node))))).toBe(true);
    await write('b');
    expect(node.group(0).status()).toMatchObject({ role: 'leader', term });
    await expectEverywhere(['a', 'b']);
  });

  test('halts the replica if the install fails, and rejects a mark that contradicts the log', async () => {
    await start();
    const node = c.node(2);
    const [mark, staged] = await copy(c.node(1), node);
    const contradicting = (await pause(node)).replace({ ...mark, term: mark.term + 1 }, staged);
    await expect(contradicting).rejects.toMatchObject({ code: 'RAFT_MISUSE' });
    expect(node.group(0).applyState).toBe('running');
    const failing = { ...staged, install: () => Promise.reject(new Error('No space.')) };
    await expect((await pause(node)).replace(mark, failing)).rejects.toThrow('No space.');
    expect(node.group(0).applyState).toBe('halted');
  });

  test('delays a removal until the install has ended, and installs nothing after it', async () => {
    await start();
    const node = c.node(2);
    const group = node.group(0);
    const [first, second] = [await pause(node), await pause(node)];
    const [mark, staged] = await copy(c.node(1), node);
    const install = () => new Promise<void>((resolve) => c.clock.setTimer(500, resolve));
    const replacing = outcomeOf(first.replace(mark, { ...staged, install }));
    await c.run(10);
    await c.settled(node.multi.removeGroup(0));
    expect(replacing).toMatchObject({ settled: true, value: false });
    const discard = vi.fn(async () => {});
    expect(await second.replace(mark, { ...staged, discard })).toBe(false);
    expect([node.machine(0).installs, discard.mock.calls.length]).toEqual([0, 1]);
    await expect(group.pauseApply()).rejects.toMatchObject({ code: 'RAFT_CLOSED' });
  });
});
