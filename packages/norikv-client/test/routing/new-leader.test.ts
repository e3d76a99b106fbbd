// What the client does when another node reports an election.
import { expect, test } from 'vitest';
import { errorDetail } from '../support/fake-node.js';
import { clock, connect, sleep, startNode } from '../support/harness.js';

/** Two nodes, of which the first leads until `elect` is called. */
const cluster = async () => {
  const nodes = [await startNode(), await startNode({ nodeId: 'n2' })] as const;
  const perShard = <T>(value: T): T[] => new Array(nodes[0].view.shardCount).fill(value);
  const view = {
    ...nodes[0].view,
    nodes: nodes.map(({ nodeId }) => ({ nodeId, state: 1 })),
    stores: nodes.map(({ nodeId, address }) => ({ nodeId, store: 0, address })),
    ...{ shardLeaders: perShard(1), shardTerms: perShard(2n) },
  };
  for (const node of nodes) node.view = view;
  return { nodes, elect: () => nodes[1].publish({ shardLeaders: perShard(2), shardTerms: perShard(3n) }) };
};

/** How long after an election at `electionMs` a put completes, in virtual time. */
const lagOf = async (put: Promise<unknown>, electionMs: number, elect: () => void): Promise<number> => {
  await sleep(electionMs);
  const electedMs = clock.monotonic();
  elect();
  await put;
  return clock.monotonic() - electedMs;
};

test('a new leader ends the backoff, also with an empty retry budget', async () => {
  const { nodes, elect } = await cluster();
  nodes[0].onRow = () => errorDetail('UNAVAILABLE');
  const client = await connect(nodes, { retryBudget: 0 });
  expect(await lagOf(client.put('a', '1'), 250, elect)).toBeLessThan(50);
  expect(nodes.map(({ rows }) => rows.length)).toEqual([1, 1]);
});

test('a new leader does not end the delay that an overloaded node has asked for', async () => {
  const { nodes, elect } = await cluster();
  nodes[0].onRow = () => errorDetail('RESOURCE_EXHAUSTED', { retryAfterMs: 1_000 });
  const client = await connect(nodes);
  expect(await lagOf(client.put('a', '1'), 250, elect)).toBeGreaterThanOrEqual(750);
});

test('a client whose only endpoint is an isolated leader learns of its successor', async () => {
  const { nodes, elect } = await cluster();
  nodes[0].onRow = () => 'silence';
  const client = await connect(nodes[0]);
  expect(await lagOf(client.put('a', '1'), 1_100, elect)).toBeLessThan(150);
});
