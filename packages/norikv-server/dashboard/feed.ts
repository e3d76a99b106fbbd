// Subscribes to cluster reports from the node that served the page, and fails over to another node when it is down.
import type { ClusterFrame } from '../src/ports/monitoring.js';

/** A node sends a frame every second. A paused or partitioned node does not close the connection. */
const SILENCE_MS = 4000;
const RETRY_MS = 1000;
const PROBE_MS = 2000;

export interface Listener {
  frame(frame: ClusterFrame): void;
  /** The connection was closed or timed out. */
  lost(): void;
  /** The page is about to be reloaded from another node. */
  moving(address: string): void;
}

/** The page's base URL, with a trailing slash. A reverse proxy may serve the page under a path prefix. */
export const home = `${location.origin}${location.pathname}`.replace(/\/?$/, '/');

/** Whether a node responds. The response itself is opaque to a page of another origin. */
const responds = async (url: string): Promise<boolean> => {
  try {
    await fetch(`${url}livez`, { mode: 'no-cors', cache: 'no-store', signal: AbortSignal.timeout(PROBE_MS) });
    return true;
  } catch {
    return false;
  }
};

/** @param others HTTP addresses of the other nodes */
export const follow = (listener: Listener, others: () => readonly string[]): void => {
  let failures = 0;
  const failOver = async (): Promise<void> => {
    if (await responds(home)) return;
    const urls = others().map((address) => `${location.protocol}//${address}/`);
    const found = await Promise.any(
      urls.map(async (url) => ((await responds(url)) ? url : Promise.reject(new Error('unreachable')))),
    ).catch(() => undefined);
    if (found === undefined) return;
    listener.moving(new URL(found).host);
    location.replace(`${found}${location.hash}`);
  };
  const connect = (): void => {
    const socket = new WebSocket(`${home.replace(/^http/, 'ws')}ws/events?format=json&scope=cluster`);
    let silence: ReturnType<typeof setTimeout>;
    let isOver = false;
    const end = (): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(silence);
      socket.close();
      listener.lost();
      failures++;
      if (failures > 1) void failOver();
      setTimeout(connect, Math.min(10, failures) * RETRY_MS);
    };
    const listen = (): void => {
      clearTimeout(silence);
      silence = setTimeout(end, SILENCE_MS);
    };
    listen();
    socket.onmessage = ({ data }) => {
      if (isOver) return;
      listen();
      failures = 0;
      listener.frame(JSON.parse(data as string) as ClusterFrame);
    };
    socket.onclose = end;
  };
  connect();
};
