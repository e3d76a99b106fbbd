import type { Socket } from 'node:net';
import type { Clock } from 'nori-io';

/**
 * Reads a new connection until `classify` returns a result for all bytes so far. Then calls `decided`, with the socket
 * paused and its bytes pushed back. Destroys a socket that ends before that.
 */
export const peek = <T>(
  socket: Socket,
  classify: (received: Uint8Array) => T | undefined,
  decided: (result: T) => void,
): void => {
  let received: Buffer = Buffer.alloc(0);
  const cut = () => socket.destroy();
  const read = (chunk: Buffer) => {
    received = received.length === 0 ? chunk : Buffer.concat([received, chunk]);
    const result = classify(received);
    if (result === undefined) return;
    socket.off('data', read);
    socket.off('end', cut);
    socket.pause();
    socket.unshift(received);
    decided(result);
  };
  socket.on('data', read);
  socket.on('end', cut);
  socket.resume();
};

/** Like `peek`, but also destroys a socket that is still unclassified after `timeoutMs`. */
export const peekWithin = <T>(
  socket: Socket,
  clock: Clock,
  timeoutMs: number,
  classify: (received: Uint8Array) => T | undefined,
  decided: (result: T) => void,
): void => {
  const timer = clock.setTimer(timeoutMs, () => socket.destroy(), { unref: true });
  const stop = () => timer.cancel();
  socket.once('close', stop);
  peek(socket, classify, (result) => {
    stop();
    socket.off('close', stop);
    decided(result);
  });
};
