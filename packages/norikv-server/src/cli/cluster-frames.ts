// Reads cluster reports from a node's `/ws/events?scope=cluster`.
import type { ClusterFrame } from '../ports/monitoring.js';

/** A node sends a frame every second, so a longer silence means that it is unreachable. */
const SILENCE_MS = 4000;

/** Yields a node's frames until the connection closes or times out. */
export async function* framesOf(address: string): AsyncGenerator<ClusterFrame> {
  const { WebSocket } = await import('ws');
  const socket = new WebSocket(`ws://${address}/ws/events?format=json&scope=cluster`, { handshakeTimeout: SILENCE_MS });
  const frames: ClusterFrame[] = [];
  let isOver = false;
  let wake = () => {};
  socket.on('message', (data) => {
    frames.push(JSON.parse(String(data)) as ClusterFrame);
    wake();
  });
  for (const end of ['close', 'error']) {
    socket.on(end, () => {
      isOver = true;
      wake();
    });
  }
  try {
    for (;;) {
      const frame = frames.shift();
      if (frame !== undefined) yield frame;
      else if (isOver) return;
      else {
        await new Promise<void>((resolve) => {
          const silence = setTimeout(() => {
            isOver = true;
            resolve();
          }, SILENCE_MS);
          wake = () => {
            clearTimeout(silence);
            resolve();
          };
        });
      }
    }
  } finally {
    socket.terminate();
  }
}

/** Returns a frame with the whole last hour, or undefined if the node does not respond. */
export const wholeFrame = async (address: string): Promise<ClusterFrame | undefined> => {
  let count = 0;
  // The node polls its peers only while it has a subscriber. Their reports have arrived by the third frame.
  for await (const _ of framesOf(address)) if (++count === 3) break;
  if (count === 0) return undefined;
  for await (const frame of framesOf(address)) return frame;
  return undefined;
};
