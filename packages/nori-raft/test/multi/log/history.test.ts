import { afterEach, describe, expect, it, vi } from 'vitest';
import { bytes, MultiCluster, outcomeOf, type TestNode } from '../cluster.js';

let cluster: MultiCluster;
afterEach(() => cluster.close());

const start = async (size: number): Promise<TestNode> => {
  cluster = await MultiCluster.start({ size });
  await cluster.until(() => cluster.leader(0) !== undefined);
  await cluster.run(500);
  return cluster.node(1);
};

/** Proposes the texts `e0`, `e1` and so on. Returns the index of the first. */
const write = async (node: TestNode, count: number): Promise<number> => {
  const proposals = Array.from({ length: count }, (_, i) => node.group(0).propose(bytes(`e${i}`)));
  return (await cluster.settled(Promise.all(proposals)))[0]!.index;
};

const read = async (node: TestNode, from: number, to: number, bytesMax = 1 << 20): Promise<string[] | undefined> => {
  const entries = await cluster.settled(node.group(0).history.read(from, to, bytesMax));
  return entries?.map(({ data }) => new TextDecoder().decode(data));
};

const texts = (from: number, to: number): string[] => Array.from({ length: to - from }, (_, i) => `e${from + i}`);

const flush = async (node: TestNode): Promise<void> => {
  node.machine(0).flush();
  await cluster.run(1000);
};

describe('reading the log', () => {
  it('returns entries on disk, followed by entries that are not durable yet', async () => {
    const node = await start(1);
    const first = await write(node, 100);
    const resume = node.stallDisk();
    outcomeOf(node.group(0).propose(bytes('e100')));
    await cluster.run(1);
    outcomeOf(node.group(0).propose(bytes('e101')));
    expect(await read(node, first, first + 500)).toEqual(texts(0, 102));
    expect(await read(node, first + 3, first + 4)).toEqual(['e3', 'e4']);
    expect(await read(node, first + 102, first + 500)).toBeUndefined();
    expect(await read(node, 1, first)).toBeUndefined();
    resume();
  });

  it('stays within bytesMax, but returns at least one entry', async () => {
    const node = await start(1);
    const first = await write(node, 100);
    expect(await read(node, first, first + 99, 1)).toEqual(['e0']);
    // Each of these counts as 19 bytes.
    expect(await read(node, first + 10, first + 99, 40 * 19 + 18)).toEqual(texts(10, 50));
  });

  it('returns the uncommitted tail of a replica without a leader', async () => {
    const node = await start(3);
    await cluster.settled(Promise.all([cluster.node(2).kill(), cluster.node(3).kill()]));
    outcomeOf(node.group(0).propose(bytes('tail')));
    await cluster.until(() => node.group(0).leader === 0);
    const { last } = node.group(0).history;
    expect(last.index).toBe(node.group(0).appliedIndex + 1);
    expect(await read(node, last.index, last.index)).toEqual(['tail']);
  });

  it('ends a read early when the log is compacted meanwhile', async () => {
    const node = await start(1);
    const first = await write(node, 100);
    const reading = node.group(0).history.read(first, first + 99, 1 << 20);
    cluster.clock.nextTurn(() => void Promise.resolve().then(() => node.log.compact(0, first + 50)));
    expect((await cluster.settled(reading))?.length).toBe(32);
  });
});

describe('whenAppended', () => {
  it('resolves when queued proposals are in the log, without waiting for the disk', async () => {
    const node = await start(3);
    const { history } = node.group(0);
    const before = history.last;
    const resume = node.stallDisk();
    outcomeOf(node.group(0).propose(bytes('a')));
    expect(history.last).toEqual(before);
    const last = await cluster.settled(node.multi.whenAppended().then(() => history.last));
    expect(last).toEqual({ term: before.term, index: before.index + 1 });
    resume();
  });

  it('resolves when the node closes', async () => {
    const node = await start(1);
    const proposal = outcomeOf(node.group(0).propose(bytes('a')));
    await cluster.settled(Promise.all([node.multi.whenAppended(), node.multi.close()]));
    expect(proposal.code).toBe('RAFT_CLOSED');
  });
});

describe('pins', () => {
  it('retain flushed entries until they advance or are released', async () => {
    const node = await start(1);
    const first = await write(node, 10);
    const { history } = node.group(0);
    const [early, late] = [history.pin(first + 2), history.pin(first + 8)];
    await flush(node);
    expect(node.log.log(0).firstIndex()).toBe(first + 2);
    expect(await read(node, first + 2, first + 9)).toEqual(texts(2, 10));
    expect([history.termAt(first), history.termAt(first + 1)]).toEqual([undefined, history.last.term]);
    expect(node.log.stats().neededBytes).toBe(0);
    early.advance(first + 5);
    early.advance(first);
    await flush(node);
    expect(node.log.log(0).firstIndex()).toBe(first + 5);
    early.release();
    await flush(node);
    expect(node.log.log(0).firstIndex()).toBe(first + 8);
    expect([early.isActive, late.isActive]).toEqual([false, true]);
    expect(() => history.pin(Number.NaN)).toThrow(/Cannot pin/);
  });

  it('reserve their entries if asked to, unless they have lost some already', async () => {
    const node = await start(1);
    const first = await write(node, 10);
    await flush(node);
    await write(node, 10);
    const reserve = vi.spyOn(node.log, 'reserveForPins');
    const { history } = node.group(0);
    history.pin(first, { isReserved: true });
    history.pin(first + 11);
    const pin = history.pin(first + 15, { isReserved: true });
    await flush(node);
    expect(reserve).toHaveBeenLastCalledWith(0, first + 15);
    pin.release();
    await flush(node);
    expect(reserve).toHaveBeenLastCalledWith(0, Number.POSITIVE_INFINITY);
  });

  it('end when the replica is removed', async () => {
    const node = await start(1);
    const { history } = node.group(0);
    const pin = history.pin(2);
    await cluster.settled(node.multi.removeGroup(0));
    expect([pin.isActive, history.pin(2).isActive]).toEqual([false, false]);
    expect(await cluster.settled(history.read(2, 2, 100))).toBeUndefined();
  });

  it('end when a snapshot replaces the log', async () => {
    const leader = await start(3);
    const follower = cluster.node(3);
    const pin = follower.group(0).history.pin(2);
    for (const other of ['n1', 'n2']) cluster.network.disconnect(other, follower.id);
    await write(leader, 10);
    await cluster.run(5000);
    await flush(leader);
    expect(pin.isActive).toBe(true);
    for (const other of ['n1', 'n2']) cluster.network.reconnect(other, follower.id);
    await cluster.until(() => follower.machine(0).installs === 1);
    expect(pin.isActive).toBe(false);
  });
});
