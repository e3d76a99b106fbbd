import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { expect, test } from 'vitest';
import { resolveOptions } from '../../src/options.js';
import { Connection } from '../../src/transport/connection.js';
import { startNode } from '../support/harness.js';

/** Calls back when the next TCP connection of this process is established, before any other listener. */
const onNextConnect = (callback: () => void): void => {
  const onSocket = (message: unknown) => {
    unsubscribe('net.client.socket', onSocket);
    (message as { socket: Socket }).socket.once('connect', callback);
  };
  subscribe('net.client.socket', onSocket);
};

// HTTP/2 emits `connect` a tick later, even if the session has been destroyed since.
test('closing a connection in the tick in which it is established throws no uncaught exception', async () => {
  const node = await startNode();
  const uncaught: unknown[] = [];
  const listeners = process.listeners('uncaughtException');
  process.removeAllListeners('uncaughtException');
  process.on('uncaughtException', (error) => uncaught.push(error));
  try {
    const unexpected = () => expect.unreachable('should have been closed');
    const events = { onView: unexpected, onReady: unexpected, onDraining: unexpected, onEnd: unexpected };
    await new Promise<void>((resolve) => {
      onNextConnect(() =>
        process.nextTick(() => {
          connection.close();
          setTimeout(resolve, 20);
        }),
      );
      const connection = new Connection(node.address, resolveOptions({ endpoints: [node.address] }), events);
    });
  } finally {
    process.removeAllListeners('uncaughtException');
    for (const listener of listeners) process.on('uncaughtException', listener);
  }
  expect(uncaught).toEqual([]);
});
