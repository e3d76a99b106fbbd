// Subscribes to cluster reports from the node that served the page, and fails over to another node when it is down.

import { CLUSTER_FEED_PATH, decodeClusterFrame } from '../src/adapters/http/cluster-feed.js';
import type { ClusterFrame } from '../src/ports/monitoring.js';
import { movedFragment } from './place.js';
import { type AccessResult, checkAccess, endSession, home, subprotocols } from './session.js';

/** A node sends a frame every second. A paused or partitioned node does not close the connection. */
const SILENCE_MS = 4000;
const RETRY_MS = 1000;
const PROBE_MS = 2000;

export interface Listener {
  frame(frame: ClusterFrame): void;
  /** The connection was closed or timed out. */
  closed(): void;
  /** Follows `closed`. `access` tells whether the node still responds. */
  lost(access: Exclude<AccessResult, 'refused'>): void;
  /** The node requires a token, or another one. The subscription has ended. */
  refused(): void;
  /** The page is about to be reloaded from another node. */
  moving(address: string): void;
}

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
    endSession(movedFragment(), found);
  };
  const connect = (): void => {
    const socket = new WebSocket(home.replace(/^http/, 'ws') + CLUSTER_FEED_PATH, subprotocols());
    let silence: ReturnType<typeof setTimeout>;
    let isOver = false;
    const end = async (isSilent: boolean): Promise<void> => {
      if (isOver) return;
      isOver = true;
      clearTimeout(silence);
      socket.close();
      listener.closed();
      // A browser hides why a WebSocket was refused, so ask again with a plain request.
      const access = isSilent ? 'unreachable' : await checkAccess();
      if (access === 'refused') return listener.refused();
      listener.lost(access);
      failures++;
      if (failures > 1) void failOver();
      setTimeout(connect, Math.min(10, failures) * RETRY_MS);
    };
    const listen = (): void => {
      clearTimeout(silence);
      silence = setTimeout(() => end(true), SILENCE_MS);
    };
    listen();
    socket.onmessage = ({ data }) => {
      if (isOver) return;
      listen();
      failures = 0;
      listener.frame(decodeClusterFrame(data));
    };
    socket.onclose = () => end(false);
  };
  connect();
};
