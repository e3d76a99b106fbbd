// REST requests to one particular node, and a way to find a key whose group that node leads.
import type { ServerCluster } from './server-cluster.js';

const TIMEOUT_MS = 150_000;
const KEYS_MAX = 500;

export interface HttpResult {
  /** 0 if no response arrived. */
  readonly status: number;
  /** The value, or the error. */
  readonly text: string;
}

const NO_RESPONSE: HttpResult = { status: 0, text: '' };

const request = async (url: string, init: RequestInit): Promise<HttpResult> => {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS), ...init });
    return { status: response.status, text: await response.text() };
  } catch {
    return NO_RESPONSE;
  }
};

const urlOf = (cluster: ServerCluster, number: number, key: string) =>
  `${cluster.http(number)}/kv/${encodeURIComponent(key)}`;

/** Reads a key through one node. @param maxStalenessMs 0: no bound */
export const readAt = (
  cluster: ServerCluster,
  number: number,
  key: string,
  consistency: string,
  maxStalenessMs = 0,
): Promise<HttpResult> => {
  const bound = maxStalenessMs === 0 ? '' : `&max_staleness_ms=${maxStalenessMs}`;
  return request(`${urlOf(cluster, number, key)}?consistency=${consistency}${bound}`, {});
};

/** The value that a read through one node returns, or undefined if it returns none. */
export const valueAt = async (
  cluster: ServerCluster,
  number: number,
  key: string,
  consistency: string,
): Promise<string | undefined> => {
  const { status, text } = await readAt(cluster, number, key, consistency);
  return status === 200 ? text : undefined;
};

/** Writes a key through one node. */
export const writeAt = (cluster: ServerCluster, number: number, key: string, value: string): Promise<HttpResult> =>
  request(urlOf(cluster, number, key), { method: 'PUT', body: value });

/** The number of reads that a node has served as leader, by how it confirmed its leadership. */
export const readsOf = (cluster: ServerCluster, number: number, by: 'lease' | 'quorum'): Promise<number> =>
  cluster.metric(number, `norikv_raft_reads_total{by="${by}"}`);

/** Finds a key whose group the node leads, and leaves the value `first` in it. */
export const keyLedBy = async (cluster: ServerCluster, number: number, prefix = 'key'): Promise<string> => {
  const client = await cluster.client();
  for (let i = 0; i < KEYS_MAX; i++) {
    const key = `${prefix}-${i}`;
    await client.put(key, 'first', { timeoutMs: TIMEOUT_MS });
    const before = await readsOf(cluster, number, 'lease');
    await client.get(key, { consistency: 'lease', timeoutMs: TIMEOUT_MS });
    if ((await readsOf(cluster, number, 'lease')) > before) return key;
  }
  throw new Error(`n${number} leads nothing`);
};
