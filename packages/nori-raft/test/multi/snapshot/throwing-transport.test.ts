// A transport that throws while a snapshot arrives.
import { expect, test } from 'vitest';
import { decodeFrame } from '../../../src/multi/wire/frame-decoder.js';
import { bytes, MultiCluster } from '../cluster.js';

test('a throwing transport loses snapshot acknowledgements without crashing the process', async () => {
  const c = await MultiCluster.start({ snapshotChunkBytes: 1000 });
  await c.run(500);
  for (const peer of ['n1', 'n2']) c.network.disconnect('n3', peer);
  for (let i = 0; i < 50; i++)
    await c.settled(
      c
        .node(1)
        .group(0)
        .propose(bytes(`${i} ${'x'.repeat(990)}`)),
    );
  await c.run(2500);
  for (const number of [1, 2]) c.node(number).machine(0).flush();
  await c.run(1000);
  const unhandled: unknown[] = [];
  const note = (error: unknown) => void unhandled.push(error);
  const before = process.listeners('unhandledRejection');
  process.removeAllListeners('unhandledRejection');
  process.on('unhandledRejection', note);
  try {
    const { transport } = c.node(3).multi.options;
    const send = transport.send.bind(transport);
    transport.send = (to, lane, frame) => {
      // Only chunk acknowledgements fail, because a replica must respond to heartbeats to get a snapshot.
      decodeFrame(frame, {
        message: () => {},
        snapshotChunk: () => {},
        snapshotAck: () => {
          throw new Error('not now');
        },
      });
      return send(to, lane, frame);
    };
    for (const peer of ['n1', 'n2']) c.network.reconnect('n3', peer);
    await c.run(3000);
    transport.send = send;
    await c.run(30_000);
    await new Promise((resolve) => setImmediate(resolve));
  } finally {
    process.removeListener('unhandledRejection', note);
    for (const listener of before) process.on('unhandledRejection', listener);
  }
  expect(unhandled).toEqual([]);
  expect(c.node(3).machine(0).list).toHaveLength(50);
  await c.close();
});
