// A node of an earlier protocol revision gets no operation, and does not keep a client from starting.
import { PROTOCOL_REVISION } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { connect, startNode, until } from './support/harness.js';

test('connect waits for a current endpoint that responds after an older one', async () => {
  const [older, current] = [await startNode(), await startNode()];
  older.view = { ...older.view, protocolRevision: PROTOCOL_REVISION - 1 };
  // A view of epoch 0 is not sent.
  current.view = { ...current.view, epoch: 0n };
  const connecting = connect([older, current]);
  await Promise.race([connecting, until(() => older.connections > 1)]);
  current.publish({});
  await (await connecting).put('a', '1');
  expect([older.rows, current.keys]).toEqual([[], ['a']]);
});
