// Reads cluster reports from a node's `/ws/events?scope=cluster`.
import { CLUSTER_FEED_PATH, decodeClusterFrame } from '../adapters/http/cluster-feed.js';
import type { ClusterFrame, NodeReport } from '../ports/monitoring.js';
import { isCredentialFailure, openSocket } from './connection.js';
import type { SessionOptions } from './session.js';

/** A node sends a frame every second, so a longer silence means that it is unreachable. */
const SILENCE_MS = 4000;

/**
 * Yields a node's frames until the connection closes or times out.
 * @throws CommandFailure if the token or the node's certificate is refused
 */
export async function* framesOf(session: SessionOptions, address: string): AsyncGenerator<ClusterFrame> {
  const frames: ClusterFrame[] = [];
  let isOver = false;
  let failure: Error | undefined;
  let wake = () => {};
  const end = (error?: Error): void => {
    isOver = true;
    failure ??= error;
    wake();
  };
  const socket = await openSocket(session, address, `/${CLUSTER_FEED_PATH}`, {
    onMessage: (message) => {
      try {
        frames.push(decodeClusterFrame(String(message)));
        wake();
      } catch (error) {
        end(error as Error);
      }
    },
    onError: end,
    onClose: () => end(),
  });
  try {
    for (;;) {
      const frame = frames.shift();
      if (frame !== undefined) yield frame;
      else if (isCredentialFailure(failure)) throw failure;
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

/** A later report, with the history and the events of an earlier one. History that is sent again replaces the old. */
const extended = (before: NodeReport | undefined, report: NodeReport): NodeReport => {
  const fromMs = report.history[0]?.[0] ?? Number.POSITIVE_INFINITY;
  const incidents = new Map([...(before?.incidents ?? []), ...report.incidents].map((each) => [each.id, each]));
  const history = [...(before?.history ?? []).filter(([atMs]) => atMs! < fromMs), ...report.history];
  return { ...report, history, incidents: [...incidents.values()] };
};

/**
 * Returns a frame with the whole last hour, or undefined if the node does not respond. It uses one connection, because
 * a second one might reach another worker, which has no reports of its peers yet.
 */
export const wholeFrame = async (session: SessionOptions, address: string): Promise<ClusterFrame | undefined> => {
  let whole: ClusterFrame | undefined;
  let count = 0;
  for await (const frame of framesOf(session, address)) {
    const known = new Map(frame.isWhole ? [] : whole?.report.nodes.map(({ nodeId, report }) => [nodeId, report]));
    const nodes = frame.report.nodes.map((node) => ({
      ...node,
      report: node.report && extended(known.get(node.nodeId), node.report),
    }));
    whole = { ...frame, isWhole: true, report: { ...frame.report, nodes } };
    // The node polls its peers only while it has a subscriber. Their reports have arrived by the third frame.
    if (++count === 3) break;
  }
  return whole;
};
