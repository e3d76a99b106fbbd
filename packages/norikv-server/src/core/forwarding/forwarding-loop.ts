// Takes a request that this node has refused because it does not lead the group, and sees it through to a response.
//
//   LeaderLocator.call ── result, or a final error ─────────────────────────────────────▶ response
//     ▲       └── no leader, no connection, no response or a failover ─▶ pause ─▶ try locally ─▶ response
//     └───────────────────────────── another node leads ─────────────────────────────┘
//
// The target never forwards the request again (forwarded-request-handler.ts).

import type { Clock } from 'nori-io';
import type { Counter } from 'nori-observe';
import { asNodeError, type LeaderHint, NodeError } from '../../domain/node-error.js';
import { isCongestion } from '../../domain/peer-calls/congestion.js';
import { decodeResults, type ForwardedResult } from '../../domain/peer-calls/forwarded-operation.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import { type LeaderLocator, LeaderReplaced } from '../leaders/leader-locator.js';
import type { Forwardable, ForwardingBulkhead, Reservation } from './forwarding-bulkhead.js';

/** The longest that a request is retried, whatever its deadline. */
const TIMEOUT_MS = 30_000;
const RETRY_DELAY_MS = 50;
/** The delay doubles up to this while calls fail: on a congested link, each retry costs the leader a read. */
const RETRY_DELAY_MAX_MS = 400;
/** Added to the call's timeout, so that the target reports an expired deadline itself. */
const RESPONSE_SLACK_MS = 1_000;
/** A leader responds with these although its group is stalled. */
const STALLED: ReadonlySet<string> = new Set(['QUORUM_UNAVAILABLE', 'COMMIT_TIMEOUT', 'DEADLINE_EXCEEDED']);

/** A get, write, scan or transaction, as the forwarder sees it. */
export interface ForwardedRequest extends Forwardable {
  isCancelled(): boolean;
  /** Tries it on this node. Resolves once the caller has its response, or with the reason to try elsewhere or later. */
  tryLocally(): Promise<NodeError | undefined>;
  /** The body of the next call. */
  encode(timeoutMs: number): Uint8Array;
  /** The last call may have been executed, or may still be. */
  onUnknownOutcome?(nodeId: string, cause: unknown): void;
  /** The target had no room for the response. True: the caller has taken the request back, and will repeat it. */
  postpone?(): boolean;
  /** Gives the caller the target's results. */
  settle(results: readonly ForwardedResult[]): void;
}

/** An attempt that has given the caller no response. */
interface FailedAttempt {
  /** What the caller gets if there is no time for another attempt. */
  readonly error: NodeError;
  readonly isCallFailure?: boolean;
}

/** Whether a request was refused because another node leads, or none at the moment. */
export const isRetryableRefusal = (error: NodeError): boolean =>
  error.code === 'NOT_LEADER' || (error.code === 'UNAVAILABLE' && error.retryAfterMs !== undefined);

export const missingResult = (): NodeError =>
  new NodeError('INTERNAL', 'The response to a forwarded request lacks a result.');

const cancelled = (): NodeError => new NodeError('CANCELLED', 'The caller cancelled the request. It was not applied.');

const notForwarded = (leader: LeaderHint, why: string): NodeError =>
  new NodeError('NOT_LEADER', `Forwarding the request to node ${leader.id} failed. ${why}`, { leader });

export class ForwardingLoop {
  readonly #peers: GroupPeers;
  readonly #clock: Clock;
  readonly #forwarded: Counter;
  readonly #bulkhead: ForwardingBulkhead;
  readonly #leaders: LeaderLocator;

  constructor(
    leaders: LeaderLocator,
    peers: GroupPeers,
    clock: Clock,
    forwarded: Counter,
    bulkhead: ForwardingBulkhead,
  ) {
    this.#bulkhead = bulkhead;
    this.#peers = peers;
    this.#clock = clock;
    this.#forwarded = forwarded;
    this.#leaders = leaders;
  }

  /** Ends with exactly one response to the request's caller. @param refusal of the first local attempt */
  forward(request: ForwardedRequest, refusal: NodeError): void {
    this.#bulkhead.enter(request, refusal.leader?.id, (reservation, hasQueued) => {
      // While it has queued, the leader may have changed, also to this node.
      this.#run(request, hasQueued ? undefined : refusal, reservation).then(reservation.release, (error: unknown) => {
        reservation.release();
        request.fail(asNodeError(error));
      });
    });
  }

  async #run(request: ForwardedRequest, first: NodeError | undefined, reservation: Reservation): Promise<void> {
    const clock = this.#clock;
    const untilMs = Math.min(request.deadlineMs, clock.monotonic() + TIMEOUT_MS);
    let callFailures = 0;
    for (
      let refusal = first ?? (await request.tryLocally());
      refusal !== undefined;
      refusal = await request.tryLocally()
    ) {
      if (request.isCancelled()) throw cancelled();
      const { revision } = this.#leaders;
      const failure: FailedAttempt | undefined = refusal.leader
        ? await this.#call(request, refusal, reservation, untilMs)
        : { error: refusal };
      if (failure === undefined) return;
      reservation.moveTo(undefined);
      const backoffMs = Math.min(RETRY_DELAY_MS * 2 ** callFailures, RETRY_DELAY_MAX_MS);
      const delayMs = failure.isCallFailure
        ? backoffMs
        : Math.min(RETRY_DELAY_MS, failure.error.retryAfterMs || RETRY_DELAY_MS);
      if (failure.isCallFailure) callFailures++;
      if (clock.monotonic() + delayMs >= untilMs) throw failure.error;
      await this.#leaders.awaitChange(request.group, revision, delayMs);
      if (isCongestion(failure.error) && request.postpone?.()) return;
    }
  }

  /** Returns undefined once the caller has its response. @throws NodeError a final error for the caller */
  async #call(
    request: ForwardedRequest,
    refusal: NodeError,
    reservation: Reservation,
    untilMs: number,
  ): Promise<FailedAttempt | undefined> {
    let target = refusal.leader!.id;
    /** The latest refusal. Any other error is that of a call. */
    let refused = refusal;
    const accept = (response: Uint8Array): readonly ForwardedResult[] => {
      const results = decodeResults(response);
      const error = results[0]?.kind === 'failed' ? results[0].error : undefined;
      // UNAVAILABLE includes a leader that is shutting down: another replica is about to take over.
      if (error?.code !== 'NOT_LEADER' && error?.code !== 'UNAVAILABLE') return results;
      refused = error;
      throw error;
    };
    const send = (nodeId: string): Promise<readonly ForwardedResult[]> => {
      if (request.isCancelled()) return Promise.reject(cancelled());
      if (!this.#peers.reachable().includes(nodeId)) return Promise.reject(refused);
      target = nodeId;
      reservation.moveTo(nodeId);
      this.#forwarded.inc();
      const leftMs = Math.max(1, Math.ceil(untilMs - this.#clock.monotonic()));
      return this.#peers.forward(nodeId, request.encode(leftMs), leftMs + RESPONSE_SLACK_MS).then(accept);
    };
    let results: readonly ForwardedResult[];
    try {
      results = await this.#leaders.call(request.group, send);
    } catch (cause) {
      if (cause === refused) return { error: refused };
      const error = asNodeError(cause);
      const leader = [refused.leader, refusal.leader].find((it) => it?.id === target) ?? { id: target, address: '' };
      if (error.isLost || error.code === 'INTERNAL') request.onUnknownOutcome?.(target, cause);
      if (error.code !== 'UNAVAILABLE') throw error;
      return { error: notForwarded(leader, error.message), isCallFailure: !(error instanceof LeaderReplaced) };
    }
    if (results[0]?.kind !== 'failed' || !STALLED.has(results[0].error.code)) reservation.onServed();
    request.settle(results);
    return undefined;
  }
}
