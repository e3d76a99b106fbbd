// The client side of `/ws/events?scope=cluster`, for the CLI and the dashboard. It must also run in a browser.
import type { ClusterFrame } from '../../ports/monitoring.js';

/** Relative to the root of the HTTP port. Node IDs are keys in a frame, and the MessagePack library refuses some. */
export const CLUSTER_FEED_PATH = 'ws/events?scope=cluster&format=json';

/** @throws SyntaxError if the message is not JSON */
export const decodeClusterFrame = (message: string): ClusterFrame => JSON.parse(message);
