import { describe, expect, test } from 'vitest';
import { startVirtualNode } from './virtual-node.js';

const MINUTE = 60_000;
const servers = (connections) => connections.map(({ servedBy }) => servedBy);
const stillHeld = (connections) => connections.filter(({ isClosed }) => !isClosed).length;

describe.each([0, 1])('worker %i', (number) => {
  test('is restarted after a minute of silence, and the other one is left alone', async () => {
    const node = await startVirtualNode();
    node.worker(number).isFrozen = true;
    await node.pass(59_000);
    expect(node.worker(number).isKilled).toBe(false);
    await node.pass(3000);
    expect([node.starts()[number], node.starts()[1 - number]]).toEqual([2, 1]);
    const connections = node.connect(2);
    await node.pass(2 * MINUTE);
    expect(servers(connections)).toEqual([0, 1]);
    expect(node.log).toEqual([
      `Worker ${number} has not responded for 60 s. Killing it`,
      `Worker ${number} has exited. It restarts in 250 ms`,
    ]);
  });

  test.each([
    [4, 1],
    [7, 2],
  ])('completes a silent recovery of %i minutes in start %i', async (minutes, starts) => {
    const node = await startVirtualNode({ recoveryMs: (each) => (each === number ? minutes * MINUTE : 10) });
    await node.pass((5 * (starts - 1) + minutes) * MINUTE + 5000);
    const connections = node.connect(2);
    await node.pass(100);
    expect([node.starts()[number], servers(connections)]).toEqual([starts, [0, 1]]);
    expect(await Promise.race([node.supervisor.failed, node.supervisor.started])).toBeUndefined();
  });

  test('gets no connection from the moment at which it hangs', async () => {
    const node = await startVirtualNode();
    node.worker(number).isFrozen = true;
    const connections = [...node.connect(4), ...node.connect(4, 'rpc')];
    await node.pass(150);
    expect([servers(connections), stillHeld(connections)]).toEqual([new Array(8).fill(1 - number), 0]);
  });
});

test('the main worker returns to the free gossip port that it took first', async () => {
  const node = await startVirtualNode();
  for (const number of [0, 1]) node.worker(number).kill();
  await node.pass(1000);
  expect([0, 1].map((number) => node.worker(number).config.gossipAddr.port)).toEqual([40_000, 0]);
});

test('shorter silences do not add up', async () => {
  const node = await startVirtualNode();
  for (const isFrozen of [true, false, true, false]) {
    node.worker(1).isFrozen = isFrozen;
    await node.pass(isFrozen ? 50_000 : 2000);
  }
  expect(node.starts()).toEqual([1, 1]);
});

test('a pause of the whole machine costs no worker and no connection', async () => {
  const node = await startVirtualNode();
  const before = node.connect(2);
  node.pauseMachine(60 * MINUTE);
  const after = node.connect(2);
  await node.pass(100);
  // Without connections, the supervisor's next check comes before it hears from a worker.
  node.pauseMachine(60 * MINUTE);
  await node.pass(5000);
  expect([node.starts(), node.log, servers([...before, ...after])]).toEqual([[1, 1], [], [0, 1, 0, 1]]);
});

test('a hung worker that outlasts SIGKILL is reported once, and not started twice', async () => {
  const node = await startVirtualNode();
  Object.assign(node.worker(1), { isFrozen: true, kill: () => {} });
  await node.pass(2 * MINUTE);
  expect([node.starts(), node.log.length]).toEqual([[1, 1], 1]);
});

describe('connections', () => {
  test('go to the workers in turn, also in a storm', async () => {
    const node = await startVirtualNode({ count: 3 });
    const connections = node.connect(300);
    await node.pass(100);
    expect([servers(connections), stillHeld(connections)]).toEqual([connections.map((_, at) => at % 3), 0]);
  });

  test.each([120, 180, 900, 3000])('are served while every worker takes %i ms to respond', async (latencyMs) => {
    const node = await startVirtualNode({ count: 3 });
    for (const number of [0, 1, 2]) node.worker(number).latencyMs = latencyMs;
    const connections = node.connect(1);
    await node.pass(2 * latencyMs + 10);
    expect(servers(connections)).toEqual([0]);
  });

  test('go to a worker that is not ready only if the ready ones hang', async () => {
    const node = await startVirtualNode();
    node.worker(1).isReady = false;
    node.worker(0).latencyMs = 300;
    await node.pass(1000);
    const whileSlow = node.connect(2);
    await node.pass(1000);
    node.worker(0).isFrozen = true;
    const whileHung = node.connect(2);
    await node.pass(900);
    expect(servers([...whileSlow, ...whileHung])).toEqual([0, 0, 1, 1]);
  });

  test('are refused only once all workers are full', async () => {
    const node = await startVirtualNode();
    node.worker(0).room.http = 1;
    node.worker(1).room.http = 5;
    const connections = node.connect(8);
    await node.pass(100);
    expect(servers(connections).sort()).toEqual([0, 1, 1, 1, 1, 1, undefined, undefined]);
    expect([connections.filter((each) => 'refusedBy' in each).length, stillHeld(connections)]).toEqual([2, 0]);
  });

  test('that a worker could not receive are closed, and later ones are served', async () => {
    const node = await startVirtualNode();
    node.worker(1).dropsSockets = true;
    const early = node.connect(50);
    await node.pass(100);
    node.worker(1).dropsSockets = false;
    const late = node.connect(2);
    await node.pass(100);
    expect([servers(late), stillHeld([...early, ...late])]).toEqual([[0, 1], 0]);
  });

  test('are closed if their worker hangs during the handover', async () => {
    const node = await startVirtualNode();
    const connections = node.connect(1);
    await node.pass(1);
    node.worker(0).isFrozen = true;
    await node.pass(5100);
    expect([servers(connections), stillHeld(connections)]).toEqual([[undefined], 0]);
  });

  test('move on when their worker exits', async () => {
    const node = await startVirtualNode();
    const connections = node.connect(2);
    node.worker(0).kill();
    await node.pass(20);
    expect(servers(connections)).toEqual([1, 1]);
  });

  test("stay within the supervisor's open files while all workers hang, and are closed after 5 s", async () => {
    const node = await startVirtualNode({ openFilesMax: 300 });
    for (const number of [0, 1]) node.worker(number).isFrozen = true;
    const connections = [...node.connect(400, 'rpc'), ...node.connect(1)];
    expect([stillHeld(connections), node.log]).toEqual([
      101,
      [expect.stringContaining('Refused a connection on rpc-addr')],
    ]);
    await node.pass(5100);
    expect(stillHeld([...connections, ...node.connect(1)])).toBe(0);
  });
});
