// Proposals whose leader is deposed and re-elected.
import { expect, test } from 'vitest';
import type { RaftEvent } from '../../../src/index.js';
import type { Applied } from '../../../src/multi/raft-group.js';
import { DirectWaiter, ProposalQueue } from '../../../src/multi/requests/proposal-queue.js';
import { Waiter } from '../../../src/multi/requests/waiter.js';
import { bytes, MultiCluster, outcomeOf, type TestNode } from '../cluster.js';

type Outcome = ReturnType<typeof outcomeOf<Applied<string>>>;

/** Appends `count` proposals from (term, first) on. */
function append(queue: ProposalQueue<string>, term: number, first: number, count: number): Outcome[] {
  const outcomes = Array.from({ length: count }, () => {
    const promise = Waiter.promise<Applied<string>>(
      1000,
      undefined,
      () => {},
      (waiter) => queue.push(bytes('x'), waiter, 0),
    );
    return outcomeOf(promise);
  });
  queue.append(() => ({ term, index: first + count - 1 }));
  return outcomes;
}

test('a re-elected leader with a shorter log resolves new proposals and rejects old ones as lost', async () => {
  const queue = new ProposalQueue<string>(() => {});
  const old = append(queue, 2, 10, 5);
  queue.applied(2, 10, 'a');
  // Another leader wrote its own entry at 11 and was deposed, so this leader continues at 12.
  const [fresh] = append(queue, 4, 13, 1);
  queue.applied(4, 13, 'b');
  expect(queue.pending).toBe(1);
  queue.passed(14);
  await Promise.resolve();
  expect(fresh).toMatchObject({ settled: true, value: { term: 4, index: 13, result: 'b' } });
  expect(old[0]).toMatchObject({ value: { term: 2, index: 10, result: 'a' } });
  expect(old.slice(1).map(({ code }) => code)).toEqual(new Array(4).fill('RAFT_PROPOSAL_LOST'));
  expect(queue.pending).toBe(0);
});

test('proposing from a timeout callback reserves new backlog space and releases the old', () => {
  const queue = new ProposalQueue<string>(() => {});
  const data = new Uint8Array(100);
  const retry = { applied: () => {}, failed: () => queue.push(new Uint8Array(30), new DirectWaiter(900, retry), 0) };
  queue.push(data, new DirectWaiter(500, retry), 0);
  queue.push(data, new DirectWaiter(900, retry), 0);
  expect(queue.expire(499)).toBe(0);
  expect(queue.expire(500)).toBe(100);
  expect(queue.queuedBytes).toBe(130);
  expect(queue.pending).toBe(2);
});

test('an overwritten proposal is reported lost as soon as its replacement is applied', async () => {
  const c = await MultiCluster.start({ preferred: false });
  await c.until(() => c.leader(0) !== undefined);
  await c.run(100);
  const old = c.leader(0)!;
  for (const other of c.nodes) if (other !== old) c.network.disconnect(old.id, other.id);
  const lost = outcomeOf(old.group(0).propose(bytes('never'), { timeoutMs: 60_000 }));
  await c.until(
    () => c.leader(0) !== undefined && c.nodes.some((node) => node !== old && node.group(0).role === 'leader'),
  );
  expect(lost.settled).toBe(false);
  for (const other of c.nodes) if (other !== old) c.network.reconnect(old.id, other.id);
  // There are no further proposals.
  await c.run(3000);
  expect(lost.code).toBe('RAFT_PROPOSAL_LOST');
  await c.close();
});

test('a locally overwritten proposal is not reported lost until its replacement commits', async () => {
  let led = (_number: number): void => {};
  const onEvent = (event: RaftEvent) => {
    if (event.type === 'raft.role_changed' && event.role === 'leader') led(event.leader);
  };
  const c = await MultiCluster.start({ size: 5, preferred: false, onEvent });
  await c.until(() => c.leader(0) !== undefined);
  await c.run(500);
  const old = c.leader(0)!;
  const [friend, ...others] = c.nodes.filter((node) => node !== old) as [TestNode, ...TestNode[]];
  /** Connects only these nodes. */
  const connect = (nodes: readonly TestNode[]) => {
    for (const a of c.nodes) {
      for (const b of c.nodes) {
        if (a.number >= b.number) continue;
        if (nodes.includes(a) && nodes.includes(b)) c.network.reconnect(a.id, b.id);
        else c.network.disconnect(a.id, b.id);
      }
    }
  };
  /** Elects one of `nodes`, which from then on reaches only the nodes in `reached`. */
  const elect = async (nodes: readonly TestNode[], reached: readonly TestNode[]): Promise<TestNode> => {
    let leader: TestNode | undefined;
    led = (number) => {
      leader = c.node(number);
      connect([leader, ...reached]);
    };
    connect(nodes);
    await c.until(() => leader !== undefined);
    led = () => {};
    return leader!;
  };
  connect([old, friend]);
  const proposals = ['a', 'b', 'c'].map((text) => outcomeOf(old.group(0).propose(bytes(text), { timeoutMs: 60_000 })));
  await c.run(100);
  // The next leader's first entry overwrites the first proposal on the old leader, and reaches no other replica.
  const next = await elect(others, [old]);
  await c.until(() => old.group(0).status().lastIndex === next.group(0).status().lastIndex);
  expect(await elect([old, ...others.filter((node) => node !== next)], [])).toBe(old);
  old
    .group(0)
    .propose(bytes('d'))
    .catch(() => {});
  await c.run(10);
  expect(proposals.map(({ code }) => code)).toEqual([undefined, undefined, undefined]);
  // The replica that still has the proposals is elected by those without newer entries.
  const rest = [friend, ...others.filter((node) => node !== next)];
  expect(await elect(rest, rest)).toBe(friend);
  connect(c.nodes);
  await c.until(() => proposals.every(({ settled }) => settled));
  expect(friend.machine(0).list).toEqual(['a', 'b', 'c']);
  expect(proposals.map(({ value }) => value?.result)).toEqual([1, 2, 3]);
  await c.close();
});

test('an empty proposal is rejected', async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const group = c.node(1).group(0);
  const empty = outcomeOf(group.propose(new Uint8Array(0)));
  const next = outcomeOf(group.propose(bytes('a')));
  await c.run(20);
  expect(empty.code).toBe('RAFT_MISUSE');
  expect(next.value?.result).toBe(1);
  await c.close();
});

test('a proposal that is not a Uint8Array is rejected without harming its group or the node', async () => {
  const c = await MultiCluster.start({ groups: 2 });
  await c.run(500);
  const node = c.node(1);
  const group = node.group(0);
  for (const data of ['text', [1, 2], Uint16Array.of(1), new ArrayBuffer(2), undefined, null]) {
    const refused = outcomeOf(group.propose(data as unknown as Uint8Array));
    const told: unknown[] = [];
    group.proposeDirect(data as unknown as Uint8Array, { applied: () => {}, failed: (error) => told.push(error) });
    await c.run(20);
    expect(refused.code).toBe('RAFT_MISUSE');
    expect(told).toMatchObject([{ code: 'RAFT_MISUSE' }]);
  }
  expect(node.multi.stats().proposalBytes).toBe(0);
  expect((await c.settled(group.propose(bytes('a')))).result).toBe(1);
  expect(node.events.filter(({ type }) => type.endsWith('failed'))).toEqual([]);
  await c.close();
});

test("an aborted proposal's buffer can be reused while the entry is still being written and sent", async () => {
  const c = await MultiCluster.start({ size: 1 });
  await c.run(500);
  const node = c.node(1);
  const { fs } = node;
  let release!: () => void;
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  fs.onOperation = ({ kind }) => (kind === 'write' ? held : undefined);
  // From 64 KiB on, the log writes data without copying it.
  const buffer = new Uint8Array(100_000).fill(97);
  const late = outcomeOf(node.group(0).propose(buffer, { timeoutMs: 100 }));
  await c.run(300);
  expect(late.code).toBe('RAFT_OUTCOME_UNKNOWN');
  buffer.fill(98);
  fs.onOperation = undefined;
  release();
  await c.settled(node.group(0).propose(bytes('next')));
  expect(node.machine(0).list.map((text) => text[0])).toEqual(['a', 'n']);
  await node.kill();
  await c.settled(node.open());
  await c.close();
});
