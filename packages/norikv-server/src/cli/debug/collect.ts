// Collects diagnostics from every node in parallel. A failed request is recorded and does not delay the others.
import { toJson } from '@bufbuild/protobuf';
import { type ClusterView, NodeState, StatusResponseSchema } from 'norikv-protocol';
import { WebSocket } from 'ws';
import { callAdmin } from '../admin.js';
import { wholeFrame } from '../cluster-frames.js';
import type { SessionOptions } from '../session.js';

export interface NodeDiagnostics {
  /** The node ID, or the endpoint if the node did not respond. */
  readonly name: string;
  /** File contents by file name. */
  readonly files: ReadonlyMap<string, string>;
  /** The error for each file that could not be fetched. */
  readonly missing: ReadonlyMap<string, string>;
}

interface NodeAddresses {
  readonly name: string;
  readonly rpc: string | undefined;
  readonly http: string | undefined;
}

export interface ClusterDiagnostics {
  readonly nodes: readonly NodeDiagnostics[];
  /** The cluster report of the last hour as JSON; undefined if no node provided it. */
  readonly lastHour: string | undefined;
}

/** Queries the nodes at `endpoints` and all members that they know. */
export const collectDiagnostics = async ({ endpoints, timeoutMs }: SessionOptions): Promise<ClusterDiagnostics> => {
  const nodes = new Map<string, NodeAddresses>();
  const unreachable = new Map<string, NodeDiagnostics>();
  const views = await Promise.allSettled(endpoints.map((endpoint) => viewOf(endpoint, timeoutMs)));
  for (const [at, view] of views.entries()) {
    const name = endpoints[at]!;
    if (view.status === 'fulfilled') for (const node of nodesOf(view.value)) nodes.set(node.name, node);
    else unreachable.set(name, { name, files: new Map(), missing: new Map([['status.json', reasonOf(view.reason)]]) });
  }
  for (const { rpc } of nodes.values()) unreachable.delete(rpc ?? '');
  const [results, lastHour] = await Promise.all([
    Promise.all(Array.from(nodes.values(), (node) => collectNode(node, timeoutMs))),
    // Every node has the same large report, so the first one is enough.
    Promise.any(Array.from(nodes.values(), ({ http }) => lastHourOf(http))).catch(() => undefined),
  ]);
  return { nodes: [...results, ...unreachable.values()], lastHour };
};

const viewOf = (endpoint: string, timeoutMs: number): Promise<ClusterView> =>
  callAdmin(endpoint, async (_, meta) => {
    for await (const { view } of meta.watchCluster({}, { timeoutMs })) if (view !== undefined) return view;
    throw new Error('it sent no cluster view');
  });

const nodesOf = ({ nodes, stores }: ClusterView): NodeAddresses[] =>
  nodes
    .filter(({ state }) => state !== NodeState.LEFT)
    .map(({ nodeId, httpAddress }) => ({
      name: nodeId,
      rpc: stores.find((store) => store.nodeId === nodeId)?.address,
      http: httpAddress || undefined,
    }));

const collectNode = async ({ name, rpc, http }: NodeAddresses, timeoutMs: number): Promise<NodeDiagnostics> => {
  const page = (path: string) => fetchText(`http://${http}${path}`, timeoutMs);
  const requests: Record<string, () => Promise<string>> = {
    'status.json': () => statusOf(rpc, timeoutMs),
    ...(http === undefined
      ? {}
      : {
          'health.json': () => page('/health'),
          'cluster.json': () => page('/meta/cluster'),
          'metrics.txt': () => page('/metrics'),
          'events.json': () => firstFrame(`ws://${http}/ws/events?format=json`, timeoutMs),
        }),
  };
  const names = Object.keys(requests);
  const results = await Promise.allSettled(Object.values(requests).map((request) => request()));
  const files = new Map<string, string>();
  const missing = new Map<string, string>();
  for (const [at, result] of results.entries()) {
    if (result.status === 'fulfilled') files.set(names[at]!, result.value);
    else missing.set(names[at]!, reasonOf(result.reason));
  }
  return { name, files, missing };
};

const statusOf = async (endpoint: string | undefined, timeoutMs: number): Promise<string> => {
  if (endpoint === undefined) throw new Error('its address is unknown');
  const status = await callAdmin(endpoint, (admin) => admin.status({}, { timeoutMs }));
  return JSON.stringify(toJson(StatusResponseSchema, status), undefined, 2);
};

const lastHourOf = async (http: string | undefined): Promise<string> => {
  const frame = http === undefined ? undefined : await wholeFrame(http);
  if (frame?.type !== 'cluster') throw new Error('it did not respond, or runs an older version');
  return JSON.stringify(frame.report);
};

/** Accepts 503, the status of `/health` on a node that is not ready. */
const fetchText = async (url: string, timeoutMs: number): Promise<string> => {
  const response = await fetch(url, { signal: AbortSignal.timeout(timeoutMs), redirect: 'error' });
  const text = await response.text();
  if (response.status !== 200 && response.status !== 503) throw new Error(`HTTP status ${response.status}`);
  return text;
};

const firstFrame = (url: string, timeoutMs: number): Promise<string> =>
  new Promise((resolve, reject) => {
    const socket = new WebSocket(url);
    const end = (settle: () => void): void => {
      clearTimeout(timer);
      settle();
      socket.terminate();
    };
    const timer = setTimeout(() => end(() => reject(new Error('timed out'))), timeoutMs);
    // `on`, not `once`: terminating a socket that is not open yet emits another error.
    socket.on('error', (error) => end(() => reject(error)));
    socket.once('message', (frame) => end(() => resolve(String(frame))));
    socket.once('close', () => end(() => reject(new Error('the connection closed without a response'))));
  });

const reasonOf = (error: unknown): string => {
  const { name, message, code, cause } = error as Error & { readonly code?: unknown };
  if (name === 'TimeoutError') return 'timed out';
  if (cause instanceof Error) return reasonOf(cause);
  return message || String(code ?? name);
};
