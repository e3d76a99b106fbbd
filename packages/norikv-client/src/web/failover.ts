import { type Attempt, keepAttempt } from '../common/errors.js';
import { OVERLOAD_MS, overloadBackoffMs, retryDelayMs } from '../common/retry.js';
import type { Endpoint, Endpoints } from './endpoints.js';
import type { Failure } from './response.js';

/** Rounds before a call fails that has met only foreign nodes. A load balancer may have others behind it. */
const MISMATCH_ROUNDS = 3;
/** How often, and for how many rounds, a call that is slow on one node looks for another that is ready. */
const READY_POLL_MS = 250;
const READY_ROUNDS = 12;
/** How many more rounds follow a refusal by a node that was cut off. After an outage, the election takes a moment. */
const RECOVERY_ROUNDS = 6;

/** The cluster's verdict, unless the node is isolated, or is foreign and therefore does not know the token. */
const needsConfirmation = ({ code }: Failure): boolean => code === 'QUORUM_UNAVAILABLE' || code === 'UNAUTHENTICATED';
const isForeign = ({ code }: Failure): boolean => code === 'CLUSTER_MISMATCH';
/** A retry on the same endpoint would fail in the same way. */
const isPermanent = (failure: Failure): boolean =>
  needsConfirmation(failure) || isForeign(failure) || failure.isRefusal === true || failure.isHandshake === true;
const isUnusable = (failure: Failure): boolean =>
  isPermanent(failure) || failure.isUnreachable === true || failure.isUnready === true;
const lacksQuorum = ({ code }: Failure): boolean => code === 'QUORUM_UNAVAILABLE';
/** Another endpoint may respond in time, and finding the leader is the nodes' job. */
const isTransient = ({ code }: Failure): boolean =>
  ['UNAVAILABLE', 'COMMIT_TIMEOUT', 'DEADLINE_EXCEEDED', 'NOT_LEADER'].includes(code);

/**
 * The retry policy of one call. It tries the endpoints in rounds: each once without delay, then all again after a
 * backoff. It gives up early only at the end of a round, if no endpoint can be expected to do better.
 */
export class Failover {
  readonly attempts: Attempt[] = [];
  /** How many attempts have stalled. */
  stalls = 0;
  readonly #endpoints: Endpoints;
  /** The last failure of each endpoint, the most recent last. */
  readonly #failures = new Map<Endpoint, Failure>();
  readonly #tried = new Set<Endpoint>();
  #rounds = 1;
  #roundsMin = 0;
  #overloads = 0;
  /** A health check has failed in this round. */
  #isUnready = false;

  constructor(endpoints: Endpoints) {
    this.#endpoints = endpoints;
  }

  /** The endpoints that are left in this round. */
  get untried(): number {
    return this.#endpoints.all.length - this.#tried.size;
  }

  /**
   * Whether the next attempt must go to a node that is ready. Without a quorum, every node holds a request for seconds,
   * so asking one after another would last until the deadline and leave the outcome of a write unknown.
   */
  get needsReadyNode(): boolean {
    return [...this.#failures.values()].some(
      (each) => lacksQuorum(each) || each.isIsolated || (each.isHeld && this.#rounds <= READY_ROUNDS),
    );
  }

  /** Whether no endpoint can be expected to do better than it has. */
  get isHopeless(): boolean {
    if (this.untried > 0 || this.#rounds < this.#roundsMin) return false;
    const all = [...this.#failures.values()];
    return all.some(needsConfirmation)
      ? all.every(isUnusable)
      : all.every(isPermanent) && (!all.some(isForeign) || this.#rounds >= MISMATCH_ROUNDS);
  }

  /** Returns the endpoint for the next attempt. */
  next(): Endpoint {
    if (this.untried === 0) {
      this.#tried.clear();
      this.#rounds++;
      this.#isUnready = false;
    }
    const endpoint = this.#endpoints.pick(this.#tried);
    this.#tried.add(endpoint);
    return endpoint;
  }

  /** Records a failure, also the late one of a stalled attempt. Later calls then prefer the other endpoints. */
  record(endpoint: Endpoint, failure: Failure, elapsedMs: number): void {
    const last = this.#failures.get(endpoint);
    if (failure.isUnready) this.#isUnready = true;
    // The node's own verdict, or the attempt that is waiting for it, says more than a health check.
    if (failure.isUnready && last !== undefined && (lacksQuorum(last) || last.isHeld)) return;
    if (last?.isIsolated && lacksQuorum(failure)) this.#roundsMin = this.#rounds + RECOVERY_ROUNDS;
    // The only endpoint may be a load balancer, so it gets one further round on a new connection.
    const mayBeBalancer = this.#endpoints.all.length === 1 && !this.#isUnready;
    if (mayBeBalancer && lacksQuorum(failure)) this.#roundsMin ||= this.#rounds + 1;
    const { code, message } = failure;
    const durationMs = Math.round(elapsedMs);
    const about = { node: '', address: endpoint.url, shard: -1, epoch: 0 };
    keepAttempt(this.attempts, { ...about, startedMs: Date.now() - durationMs, durationMs, code, message });
    this.#failures.delete(endpoint);
    this.#failures.set(endpoint, failure);
    if (failure.isStall) this.stalls++;
    // The order stays if no node is ready, so that the slow one is tried last.
    if (failure.isUnready || !this.#isRetryable(failure)) return;
    if (isUnusable(failure) && code !== 'UNAUTHENTICATED') endpoint.isAvoided = true;
    this.#endpoints.demote(endpoint);
  }

  /**
   * Returns the delay before the next attempt, or undefined if there is none.
   * @param queuedMs not 0 if the call may wait in a contention queue
   */
  delayMs(endpoint: Endpoint, failure: Failure, leftMs: number, queuedMs = 0): number | undefined {
    const { retryAfterMs = 0 } = failure;
    const backoffMs = (code: 'UNAVAILABLE' | 'RESOURCE_EXHAUSTED'): number | undefined =>
      retryDelayMs({ code, retryAfterMs, leaderAddress: '' }, this.#rounds, Math.random);
    if (failure.code === 'RESOURCE_EXHAUSTED') {
      // Another node would forward to the same leader.
      this.#tried.delete(endpoint);
      // A contention queue names the time of the call's turn, which may be later than that too.
      const isOverload = queuedMs > 0 ? retryAfterMs === OVERLOAD_MS : retryAfterMs >= OVERLOAD_MS;
      const delayMs = backoffMs(failure.code);
      return isOverload ? Math.max(delayMs!, overloadBackoffMs(++this.#overloads, leftMs, Math.random)) : delayMs;
    }
    if (!this.#isRetryable(failure)) return undefined;
    if (this.untried > 0) return 0;
    if (this.isHopeless) return undefined;
    return failure.isUnready ? READY_POLL_MS : backoffMs('UNAVAILABLE');
  }

  /** The last error of each endpoint. Empty if there has been none. */
  get text(): string {
    const urlsByMessage = new Map<string, string[]>();
    for (const [{ url }, { message }] of this.#failures) {
      urlsByMessage.set(message, [...(urlsByMessage.get(message) ?? []), url]);
    }
    const texts = [...urlsByMessage].map(([message, urls]) =>
      this.#failures.size === 1 || message.includes(urls[0]!) ? message : `${urls.join(', ')}: ${message}`,
    );
    return texts.join('; ');
  }

  /** The error of a call that no endpoint can serve. Undefined if one has not been tried, or may only be slow. */
  get outageCode(): Failure['code'] | undefined {
    const all = [...this.#failures.values()];
    if (all.length < this.#endpoints.all.length || !all.every(isUnusable)) return undefined;
    return (all.find(needsConfirmation) ?? all.find(isForeign) ?? all.find(({ isStall }) => isStall) ?? all[0]!).code;
  }

  /** The error of a call that gives up after `failure`. */
  conclude(failure: Failure): Failure {
    if (!this.#isRetryable(failure)) return failure;
    // While a node of the client's own cluster responds, its error is the one that matters.
    const own = [...this.#failures.values()].filter((each) => !isUnusable(each)).at(-1) ?? failure;
    return { ...own, code: this.outageCode ?? own.code, message: this.text };
  }

  #isRetryable(failure: Failure): boolean {
    return failure.isFinal !== true && (isUnusable(failure) || isTransient(failure));
  }
}
