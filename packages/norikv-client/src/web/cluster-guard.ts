import { isSuccessorClusterId } from 'norikv-protocol';
import type { Endpoint } from './endpoints.js';
import type { Failure } from './response.js';

const replaces = (id: string, formerId: string): boolean => id === formerId || isSuccessorClusterId(id, formerId);

/** Keeps a client with one cluster, and follows that cluster to its successor. IDs are in lower-case hex. */
export class ClusterGuard {
  /** Undefined until the client has reached a cluster, unless it is configured. */
  id: string | undefined;
  readonly #warned = new Set<Endpoint>();

  constructor(id: string | undefined) {
    this.id = id;
  }

  /** Whether an endpoint with this ID may get work. */
  accepts(id: string | undefined): boolean {
    return id !== undefined && id === this.id;
  }

  /** Adopts `id` if it is the first or a successor. Returns the failure if the endpoint must not be used. */
  admit(endpoint: Endpoint, id: string): Failure | undefined {
    if (this.id === undefined || replaces(id, this.id)) this.id = id;
    if (this.accepts(id)) return undefined;
    const message = `${endpoint.url} belongs to cluster ${id}, not ${this.id}; correct endpoints or clusterId`;
    if (!this.#warned.has(endpoint)) console.warn(`NoriKV: ${message}`);
    this.#warned.add(endpoint);
    return { code: 'CLUSTER_MISMATCH', message };
  }

  /** Returns the failure of a foreign endpoint, unless another one last responded as the client's own cluster. */
  mismatch(endpoints: readonly Endpoint[]): Failure | undefined {
    if (this.id === undefined || endpoints.some(({ clusterId }) => this.accepts(clusterId))) return undefined;
    const foreign = endpoints.find(({ clusterId }) => clusterId);
    return foreign && this.admit(foreign, foreign.clusterId!);
  }

  /** Adopts the cluster of the endpoints that have reported one. Returns the failure if they disagree. */
  choose(endpoints: readonly Endpoint[]): Failure | undefined {
    const known = endpoints.filter(({ clusterId }) => clusterId);
    if (this.id !== undefined || known.length === 0) return undefined;
    const ids = known.map(({ clusterId }) => clusterId!);
    this.id = ids.find((id) => ids.every((other) => replaces(id, other)));
    if (this.id !== undefined) return undefined;
    const list = known.map(({ url, clusterId }) => `${url}: ${clusterId}`).join(', ');
    const message = `The endpoints belong to different clusters (${list}); correct endpoints, or set clusterId`;
    return { code: 'CLUSTER_MISMATCH', message, isFinal: true };
  }
}
