// An abandoned operation settles once and leaves nothing behind.
import { freePort } from 'nori-testkit';
import { expect, test, vi } from 'vitest';
import { clock, connect, failure, sleep, startNode, text, until } from './support/harness.js';

/** The address of a listener that has been closed. */
const DEAD = `127.0.0.1:${await freePort()}`;

/** This many abandoned in-flight operations end a connection. */
const ABANDONED_MAX = 65_536;

test('close settles each operation once, even if that ends a connection midway', async () => {
  const node = await startNode({ onRows: () => {} });
  const client = await connect(node, { timeoutMs: 60_000 });
  for (let left = ABANDONED_MAX - 10; left > 0; left -= 8192) {
    const gone = new AbortController();
    const reads = Array.from({ length: Math.min(left, 8192) }, () => failure(client.get('k', { signal: gone.signal })));
    await until(() => client.stats().channels[0]!.inFlight >= reads.length);
    gone.abort();
    await Promise.all(reads);
  }
  const reads = Array.from({ length: 100 }, () => failure(client.get('k')));
  await until(() => client.stats().channels[0]!.inFlight >= 100);
  const before = client.stats().failed;
  await client.close();
  await Promise.all(reads);
  expect(client.stats()).toMatchObject({ pending: 0, failed: before + 100 });
});

test('an aborted signal ends a scan, also between two entries of a page', async () => {
  const node = await startNode();
  for (let i = 100; i < 200; i++) node.preset(`k${i}`, 'v');
  const client = await connect(node);
  const gone = new AbortController();
  let seen = 0;
  const scan = async () => {
    for await (const _ of client.scan({ signal: gone.signal })) if (++seen === 10) gone.abort();
  };
  expect(await failure(scan())).toMatchObject({ code: 'CANCELLED' });
  expect(seen).toBe(10);
});

test('one signal serves any number of scans and watches', async () => {
  const warned = vi.spyOn(process, 'emitWarning');
  const client = await connect(await startNode());
  const { signal } = new AbortController();
  const open = [];
  for (let i = 0; i < 12; i++) {
    open.push(client.watchCluster({ signal }), client.scan({ signal }));
    await Promise.all(open.slice(-2).map((each) => each.next()));
  }
  for (const each of open) await each.return?.();
  expect(warned).not.toHaveBeenCalled();
});

test('scans do not wait for a draining node', async () => {
  const nodes = [await startNode(), await startNode()];
  const stores = nodes.map(({ address }, i) => ({ nodeId: `n${i + 1}`, store: 0, address }));
  for (const node of nodes) {
    node.view = { ...node.view, stores, shardLeaders: new Array(16).fill(1) };
    node.preset('a', '1');
  }
  const client = await connect(nodes);
  await until(() => client.stats().channels.filter(({ state }) => state === 'ready').length === 2);
  const [leaving] = nodes as [(typeof nodes)[0]];
  // A slow operation keeps the draining connection open.
  leaving.onRows = (_, { stream }) => {
    const end = stream.end.bind(stream);
    stream.end = (() => void clock.setTimer(2500, end)) as never;
  };
  const slow = client.get('slow', { timeoutMs: 5000 }).catch(() => {});
  await until(() => leaving.rows.length > 0);
  leaving.goAway();
  await sleep(50);
  const scan = async () => {
    let count = 0;
    for await (const _ of client.scan({ timeoutMs: 2000 })) count++;
    return count;
  };
  expect(await Promise.all(Array.from({ length: 10 }, scan))).toEqual(new Array(10).fill(1));
  await slow;
});

test('a connection closed by its first view leaves no timer behind', async () => {
  const [named, other] = [await startNode(), await startNode()];
  const stores = [named, other].map(({ address }, i) => ({ nodeId: `n${i + 1}`, store: 0, address }));
  for (const node of [named, other]) node.view = { ...node.view, stores };
  const timersBefore = clock.pending;
  const client = await connect([named, other]);
  await until(() => client.stats().channels.filter(({ state }) => state === 'ready').length === 2);
  // The node restarts, and its own view is the first to show that it has left the cluster.
  await other.stop();
  const gone = { nodeId: 'n3', store: 0, address: DEAD };
  other.view = { ...other.view, epoch: 5n, stores: [stores[0]!, gone] };
  await other.listen();
  await until(() => client.stats().channels.every(({ address }) => address !== other.address));
  expect(clock.pending).toBeGreaterThan(timersBefore);
  await client.close();
  expect(clock.pending).toBe(timersBefore);
});

test('transferring one value to a worker leaves the others intact', async () => {
  const client = await connect(await startNode());
  await client.put('a', 'first');
  await client.put('b', 'second');
  const [a, b] = [(await client.get('a'))!.value, (await client.get('b'))!.value];
  try {
    // Equivalent to `postMessage(a, [a.buffer])`. Node.js throws for a pooled buffer.
    structuredClone(a, { transfer: [a.buffer as ArrayBuffer] });
  } catch {}
  expect(text(b)).toBe('second');
});
