// Collects diagnostics from every node in parallel. A failed request is recorded and does not delay the others.
import { toJson } from '@bufbuild/protobuf';
import { type ClusterView, NodeState, StatusResponseSchema } from 'norikv-protocol';
import type { WebSocket } from 'ws';
import { hostOf, isMainWorker } from '../../domain/cluster/hosts.js';
import { callAdmin, viewOf } from '../admin.js';
import { wholeFrame } from '../cluster-frames.js';
import { fetchText, isCredentialFailure, openSocket } from '../connection.js';
import type { CommandFailure } from '../failure.js';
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
  /** The first token or certificate error among the endpoints. */
  readonly refusal: CommandFailure | undefined;
}

/** Queries the nodes at `endpoints` and all members that they know. */
export const collectDiagnostics = async (session: SessionOptions): Promise<ClusterDiagnostics> => {
  const { endpoints } = session;
  // An unusable token file is not the fault of a node.
  await session.credentials();
  const nodes = new Map<string, NodeAddresses>();
  const unreachable = new Map<string, NodeDiagnostics>();
  const views = await Promise.allSettled(endpoints.map((endpoint) => viewOf(session, endpoint)));
  for (const [at, view] of views.entries()) {
    const name = endpoints[at]!;
    if (view.status === 'fulfilled') for (const node of nodesOf(view.value)) nodes.set(node.name, node);
    else unreachable.set(name, { name, files: new Map(), missing: new Map([['status.json', reasonOf(view.reason)]]) });
  }
  for (const { rpc } of nodes.values()) unreachable.delete(rpc ?? '');
  const [results, lastHour] = await Promise.all([
    Promise.all(Array.from(nodes.values(), (node) => collectNode(session, node))),
    // Every node has the same large report, so the first one is enough.
    Promise.any(Array.from(nodes.values(), ({ http }) => lastHourOf(session, http))).catch(() => undefined),
  ]);
  const refusal = views.map((view) => (view.status === 'rejected' ? view.reason : undefined)).find(isCredentialFailure);
  return { nodes: [...results, ...unreachable.values()], lastHour, refusal };
};

const nodesOf = ({ nodes, stores }: ClusterView): NodeAddresses[] =>
  nodes
    // Any worker responds for its node.
    .filter(({ nodeId, state }) => (isMainWorker(nodeId) ? state !== NodeState.LEFT : state === NodeState.ALIVE))
    .map(({ nodeId, httpAddress }) => ({
      name: hostOf(nodeId),
      rpc: stores.find((store) => store.nodeId === nodeId)?.address,
      http: httpAddress || undefined,
    }));

const collectNode = async (session: SessionOptions, { name, rpc, http }: NodeAddresses): Promise<NodeDiagnostics> => {
  const page = (path: string) => fetchText(session, http!, path);
  const requests: Record<string, () => Promise<string>> = {
    'status.json': () => statusOf(session, rpc),
    ...(http === undefined
      ? {}
      : {
          'health.json': () => page('/health'),
          'cluster.json': () => page('/meta/cluster'),
          'metrics.txt': () => page('/metrics'),
          'events.json': () => firstFrame(session, http),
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

const statusOf = async (session: SessionOptions, endpoint: string | undefined): Promise<string> => {
  if (endpoint === undefined) throw new Error('its address is unknown');
  const status = await callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs: session.timeoutMs }));
  return JSON.stringify(toJson(StatusResponseSchema, status), undefined, 2);
};

const lastHourOf = async (session: SessionOptions, http: string | undefined): Promise<string> => {
  const frame = http === undefined ? undefined : await wholeFrame(session, http);
  if (frame?.type !== 'cluster') throw new Error('it did not respond');
  return JSON.stringify(frame.report);
};

const firstFrame = async (session: SessionOptions, http: string): Promise<string> => {
  let socket: Promise<WebSocket> | undefined;
  let timer: NodeJS.Timeout | undefined;
  try {
    return await new Promise<string>((resolve, reject) => {
      timer = setTimeout(() => reject(new Error('timed out')), session.timeoutMs);
      const onClose = () => reject(new Error('the connection closed without a response'));
      const onMessage = (message: Buffer) => resolve(String(message));
      socket = openSocket(session, http, '/ws/events?format=json', { onMessage, onError: reject, onClose });
      socket.catch(reject);
    });
  } finally {
    clearTimeout(timer);
    (await socket)?.terminate();
  }
};

const reasonOf = (error: unknown): string => {
  const { name, message, code, cause } = error as Error & { readonly code?: unknown };
  if (name === 'TimeoutError') return 'timed out';
  if (cause instanceof Error) return reasonOf(cause);
  return message || String(code ?? name);
};
