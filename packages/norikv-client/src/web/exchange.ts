import { CLUSTER_ID_ANY, CLUSTER_ID_HEADER, frameMessage, QUORUM_HEADER, REVISION_HEADER } from 'norikv-protocol';
import type { CallContext } from './call-context.js';
import type { Endpoint } from './endpoints.js';
import { type Failure, noResponse, readFirstMessage, readResponse } from './response.js';

/** The outcome of one HTTP request. */
export interface Reply {
  /** The response message, or the failure. */
  readonly result: Uint8Array | Failure;
  /** The node's cluster, if the response names it. */
  readonly clusterId?: string | undefined;
  /** The node's protocol revision. 0 or absent if the response names none. */
  readonly revision?: number;
}

/** What an exchange needs from its call. */
export interface Sender {
  readonly token: string | undefined;
  /** The size of the operation's key and value. */
  readonly bytes: number;
  readonly timeLeftMs: () => number;
}

const NO_BYTES = new Uint8Array(0);
/** The encoded `HealthCheckResponse` with the status `NOT_SERVING`. */
const NOT_SERVING = '8,2';
/** How long all calls rely on that response. */
const UNREADY_MS = 200;
/** A health check that takes longer, and more than four round trips, may be on a dead connection. */
const CHECK_MS = 400;
/** The shortest time between two occasions on which the client closes connections on purpose. */
const REDIAL_MS = 250;
/** The most that it closes at once. Browsers keep six. */
const DISCARDS_MAX = 8;
const HELD_MS = 1_000;
/** For this long after a health check, its node is no alternative to a new connection. */
const UNUSABLE_MS = 2_000;

/** Sends the HTTP requests of one attempt, and records their effect on the endpoints. No method rejects. */
export class Exchange {
  readonly context: CallContext;
  readonly endpoint: Endpoint;
  readonly sender: Sender;
  /** When the attempt began, or part of a response other than a health check's last arrived. */
  progressMs = performance.now();
  isAborted = false;
  readonly #aborter = new AbortController();
  /** The requests and streams that have not ended. Without any, no signal is aborted, which costs a tenth of a get. */
  #open = 0;
  #isCounted = true;

  constructor(context: CallContext, endpoint: Endpoint, sender: Sender) {
    this.context = context;
    this.endpoint = endpoint;
    this.sender = sender;
    endpoint.attempts++;
    endpoint.attemptBytes += sender.bytes;
  }

  /** Stops counting the attempt as in flight. Unlike {@link abort}, any request of an edge function may call this. */
  release(): void {
    if (!this.#isCounted) return;
    this.#isCounted = false;
    this.endpoint.attempts--;
    this.endpoint.attemptBytes -= this.sender.bytes;
  }

  abort(): void {
    this.release();
    this.isAborted = true;
    if (this.#open > 0) this.#aborter.abort();
  }

  /** Calls a method of `Kv`. A node of another cluster refuses it. */
  kv(endpoint: Endpoint, method: string, body: Uint8Array<ArrayBuffer>, traceparent = ''): Promise<Reply> {
    endpoint.attemptsMax = Math.max(endpoint.attemptsMax, endpoint.attempts);
    const headers = {
      [CLUSTER_ID_HEADER]: this.context.cluster.id ?? CLUSTER_ID_ANY,
      'connect-timeout-ms': String(Math.max(1, Math.ceil(this.sender.timeLeftMs()))),
      ...(traceparent && { traceparent }),
    };
    return this.#post(endpoint, `norikv.v1.Kv/${method}`, headers, body, readResponse);
  }

  /** Starts `Kv.Watch`, which has no deadline. */
  watch(body: Uint8Array<ArrayBuffer>, read: typeof readResponse): Promise<Reply> {
    const clusterId = this.context.cluster.id ?? CLUSTER_ID_ANY;
    const headers = { 'content-type': 'application/connect+proto', [CLUSTER_ID_HEADER]: clusterId };
    return this.#post(this.endpoint, 'norikv.v1.Kv/Watch', headers, body, read);
  }

  /** Reads the first view of `WatchCluster`. The node ends the stream after `timeoutMs`. */
  #firstView(endpoint: Endpoint, timeoutMs: number): Promise<Reply> {
    const headers = { 'content-type': 'application/connect+proto', 'connect-timeout-ms': String(timeoutMs) };
    const body = frameMessage(NO_BYTES) as Uint8Array<ArrayBuffer>;
    return this.#post(endpoint, 'norikv.v1.Meta/WatchCluster', headers, body, readFirstMessage);
  }

  /** Sends a health check. Any response counts, and shows in the endpoint's `heardMs`. */
  checkHealth(): Promise<Reply> {
    this.endpoint.probedMs = performance.now();
    return this.#post(this.endpoint, 'grpc.health.v1.Health/Check', {}, NO_BYTES, undefined);
  }

  /** Returns a failure if the node says that it is not ready. A check that a proxy blocks says nothing. */
  async checkReady(): Promise<Failure | undefined> {
    const { endpoint } = this;
    if (performance.now() - endpoint.unreadyMs >= UNREADY_MS) {
      const sentMs = performance.now();
      const { result } = await this.#checkOnLiveConnection(Math.max(CHECK_MS, 4 * endpoint.roundTripMs));
      const isUnready = result instanceof Uint8Array && result.join() === NOT_SERVING;
      if (!isUnready && endpoint.noQuorumMs < sentMs) return undefined;
      endpoint.unreadyMs = performance.now();
      this.discardConnections();
    }
    return { code: 'UNAVAILABLE', message: `${endpoint.url} is not ready`, isUnready: true };
  }

  /**
   * Closes the connection that has just responded and the other idle ones, unless another endpoint may be ready. Behind
   * a load balancer, the next one may reach another node. `fetch` has no method for that, but closes an HTTP/1.1
   * connection whose response is not read to its end.
   *
   * @param heldMs how long the node held its request. After a long time no backoff is needed
   */
  discardConnections(heldMs = 0): void {
    const nowMs = performance.now();
    const { endpoint } = this;
    const isLast = this.context.endpoints.all.every(
      (each) => each === endpoint || nowMs - each.unreadyMs < UNUSABLE_MS,
    );
    if (!isLast || !(endpoint.redials.take(nowMs, REDIAL_MS) || heldMs > HELD_MS)) return;
    const count = Math.min(Math.max(endpoint.attemptsMax, 1), DISCARDS_MAX);
    endpoint.attemptsMax = 0;
    for (let i = 0; i < count; i++) {
      const other = this.#sibling();
      const timer = setTimeout(() => other.abort(), CHECK_MS);
      // Node.js returns a connection to its pool only in the next iteration of the event loop.
      setTimeout(() => other.#firstView(endpoint, UNUSABLE_MS).then(() => clearTimeout(timer)));
    }
  }

  /** An exchange that is aborted separately, and is no attempt. */
  #sibling(): Exchange {
    const other = new Exchange(this.context, this.endpoint, this.sender);
    other.release();
    return other;
  }

  /** The pool of `fetch` may have more dead connections. Aborting a check closes the one that it has taken. */
  async #checkOnLiveConnection(timeoutMs: number): Promise<Reply> {
    for (;;) {
      const check = this.#sibling();
      const abort = (): void => check.abort();
      const { signal } = this.#aborter;
      const abortIfDue = (): void => {
        if (this.endpoint.redials.take(performance.now(), REDIAL_MS)) abort();
        else timer = setTimeout(abortIfDue, timeoutMs);
      };
      let timer = setTimeout(abortIfDue, timeoutMs);
      signal.addEventListener('abort', abort);
      this.#open++;
      const reply = await check.checkHealth();
      this.#open--;
      signal.removeEventListener('abort', abort);
      clearTimeout(timer);
      if (!check.isAborted || this.isAborted) return reply;
    }
  }

  /** @param read undefined for a health check */
  async #post(
    endpoint: Endpoint,
    path: string,
    headers: Readonly<Record<string, string>>,
    body: Uint8Array<ArrayBuffer>,
    read: typeof readResponse | undefined,
  ): Promise<Reply> {
    const { url } = endpoint;
    const { token } = this.sender;
    const { signal } = this.#aborter;
    if (this.isAborted) return { result: { code: 'CANCELLED', message: 'Not sent', isUnsent: true } };
    const startedMs = performance.now();
    const onProgress = (): void => {
      endpoint.heardMs = performance.now();
      if (read !== undefined) this.progressMs = endpoint.heardMs;
    };
    this.#open++;
    try {
      const response = await this.context.options.fetch(`${url}/${path}`, {
        ...this.context.options.cacheOption,
        ...(startedMs < this.context.lowPriorityUntilMs && { priority: 'low' }),
        method: 'POST',
        headers: {
          'content-type': 'application/proto',
          ...headers,
          ...(token && { authorization: `Bearer ${token}` }),
        },
        body,
        signal,
      });
      onProgress();
      endpoint.responded(endpoint.heardMs - startedMs);
      if (response.headers.has(QUORUM_HEADER)) endpoint.noQuorumMs = endpoint.heardMs;
      this.context.endpoints.hasResponded = true;
      const result = await (read ?? readResponse)(url, response, onProgress);
      // Any other reader leaves its stream open.
      if (read === undefined || read === readResponse) this.#open--;
      if (!(result instanceof Uint8Array) && result.isUnreachable) endpoint.forget();
      const clusterId = response.headers.get(CLUSTER_ID_HEADER) ?? undefined;
      return { result, clusterId, revision: Number(response.headers.get(REVISION_HEADER)) };
    } catch (error) {
      const result = noResponse(url, error, endpoint.isReached);
      // Neither an abort nor a health check that a proxy blocks means that the endpoint is unreachable.
      if (!signal.aborted && read !== undefined) {
        endpoint.isReached = false;
        endpoint.forget();
      }
      return { result };
    }
  }
}
