// A REST client without routing. It sends every request to one node, and moves to the next node when that one fails.
import {
  type DeleteResult,
  type GetOptions,
  type GetResult,
  NoriError,
  type PutOptions,
  type PutResult,
} from 'norikv-client';
import type { ServerCluster } from './server-cluster.js';

type Options = PutOptions & GetOptions;

/** Whether the request certainly did not reach the node. */
const wasRefused = (error: unknown): boolean =>
  (error as { readonly cause?: { readonly code?: string } }).cause?.code === 'ECONNREFUSED';

export class RestClient {
  readonly #cluster: ServerCluster;
  #number: number;

  /** @param number the node to use first */
  constructor(cluster: ServerCluster, number: number) {
    this.#cluster = cluster;
    this.#number = number;
  }

  async get(key: string, options: GetOptions = {}): Promise<GetResult | undefined> {
    const response = await this.#request('GET', key, options);
    if (response.status === 404) return undefined;
    const [term = 0, index = 0] = response.headers.get('norikv-version')!.split('.').map(Number);
    return { value: new Uint8Array(await response.arrayBuffer()), version: { term, index } };
  }

  async put(key: string, value: string, options: PutOptions = {}): Promise<PutResult> {
    return (await (await this.#request('PUT', key, options, value)).json()) as PutResult;
  }

  async delete(key: string, options: PutOptions = {}): Promise<DeleteResult> {
    return (await (await this.#request('DELETE', key, options)).json()) as DeleteResult;
  }

  /** Resolves with a successful or 404 response. @throws NoriError with the code that norikv-client would use */
  async #request(method: string, key: string, options: Options, body?: string): Promise<Response> {
    const { ifVersion, ifAbsent, consistency, timeoutMs = 6000 } = options;
    const parameters = new URLSearchParams();
    if (ifVersion !== undefined) parameters.set('if_version', `${ifVersion.term}.${ifVersion.index}`);
    if (ifAbsent === true) parameters.set('if_absent', 'true');
    if (consistency !== undefined) parameters.set('consistency', consistency);
    const path = `/kv/${encodeURIComponent(key)}?${parameters}`;
    let response: Response;
    let failure: { readonly code: string; readonly message: string };
    try {
      response = await this.#cluster.fetch(this.#number, path, {
        method,
        signal: AbortSignal.timeout(timeoutMs),
        ...(body === undefined ? {} : { body }),
      });
      if (response.ok || response.status === 404) return response;
      failure = (await response.json()) as typeof failure;
    } catch (cause) {
      this.#number = (this.#number % this.#cluster.numbers.length) + 1;
      const isOpen = method !== 'GET' && !wasRefused(cause);
      throw new NoriError(isOpen ? 'OUTCOME_UNKNOWN' : 'UNAVAILABLE', String(cause), {}, { cause });
    }
    // Only a write with an idempotency key could be retried to learn its outcome.
    const code = failure.code === 'COMMIT_TIMEOUT' ? 'OUTCOME_UNKNOWN' : failure.code;
    throw new NoriError(code as NoriError['code'], failure.message, {});
  }
}
