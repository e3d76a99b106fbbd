// Cancels the work of a request whose client has disconnected.
import { setMaxListeners } from 'node:events';
import type { ServerResponse } from 'node:http';

/** Returns a signal that aborts if the client disconnects before the response is complete. */
export const goneSignal = (response: ServerResponse): AbortSignal => {
  const controller = new AbortController();
  // Each operation of a batch adds a listener.
  setMaxListeners(0, controller.signal);
  response.once('close', () => {
    if (!response.writableFinished) controller.abort();
  });
  return controller.signal;
};
