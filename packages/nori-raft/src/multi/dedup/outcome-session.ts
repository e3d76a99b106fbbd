import { RaftError } from '../../errors.js';
import { OUTCOME_LIMITS } from './outcome-table.js';
import { CLIENT_ID_BYTES, encodeRequest, type RequestIdentity, type RequestVersion } from './request-codec.js';

/** A request that may be attempted many times and is applied once. */
export interface OutcomeRequest {
  readonly sequence: number;
  /**
   * Encodes the data for one proposal. Propose it once, within a minute. For a retry, make a new attempt, unless the
   * error guarantees that the proposal was not applied.
   * @param nowMs wall clock, in milliseconds since the epoch
   * @param monotonicMs a monotonic clock. The request's age is the larger of the two clocks' advances. Default:
   * `nowMs`, which is correct only if the wall clock is never set back
   * @throws RaftError RAFT_MISUSE if the request is resolved or the payload is empty
   */
  attempt(nowMs: number, monotonicMs?: number): Uint8Array;
  /**
   * Like {@link OutcomeRequest.attempt}, for a remote client. Send the identity with the payload; the leader calls
   * `encodeRequest` with its own clock.
   */
  identity(nowMs: number, monotonicMs?: number): RequestIdentity;
  /** Declares that the request will not be attempted again. An attempt in flight may still be applied or rejected. */
  resolve(): void;
}

/**
 * A client session for a group whose state machine is wrapped by `exactlyOnce`. It numbers requests and encodes their
 * attempts. Use one session per group: sequences count per client and group.
 *
 * ```ts
 * const session = new OutcomeSession(crypto.getRandomValues(new Uint8Array(16)));
 * const request = session.request(payload);
 * try {
 *   for (;;) {
 *     const attempt = request.attempt(clock.now(), clock.monotonic());
 *     try {
 *       return (await group.propose(attempt)).result; // an Outcome
 *     } catch (error) {
 *       if (!isRetryable(error)) throw error; // else a new attempt, perhaps at another leader
 *     }
 *   }
 * } finally {
 *   request.resolve(); // completed or abandoned: never attempted again
 * }
 * ```
 */
export class OutcomeSession {
  readonly clientId: Uint8Array;
  #next = 1;
  #floor = 1;
  /** A ring of flags for the sequences from the floor on; 1 means resolved. */
  readonly #resolved = new Uint8Array(OUTCOME_LIMITS.outcomesPerClientMax);
  readonly #version: RequestVersion | undefined;

  /**
   * @param clientId 16 random bytes, new for each session
   * @param version see {@link encodeRequest}; use 2 once all replicas of the group support it
   * @throws RaftError RAFT_INVALID_OPTION
   */
  constructor(clientId: Uint8Array, version?: RequestVersion) {
    if (clientId.length !== CLIENT_ID_BYTES) {
      throw new RaftError(
        'RAFT_INVALID_OPTION',
        `A client ID must have ${CLIENT_ID_BYTES} bytes, not ${clientId.length}.`,
      );
    }
    this.clientId = new Uint8Array(clientId);
    this.#version = version;
  }

  /** The lowest unresolved sequence. */
  get floor(): number {
    return this.#floor;
  }

  /** @throws RaftError RAFT_BUSY if the oldest unresolved request is 1,024 back, the most that a group stores */
  request(payload: Uint8Array): OutcomeRequest {
    if (this.#next - this.#floor >= this.#resolved.length) {
      throw new RaftError(
        'RAFT_BUSY',
        `Request ${this.#floor} is unresolved and ${this.#resolved.length} requests old. Resolve it first.`,
      );
    }
    const sequence = this.#next++;
    let first: { readonly nowMs: number; readonly monotonicMs: number } | undefined;
    let resolved = false;
    const identity = (nowMs: number, monotonicMs = nowMs): RequestIdentity => {
      if (resolved)
        throw new RaftError('RAFT_MISUSE', `Request ${sequence} is resolved: it cannot be attempted again.`);
      const { clientId, floor } = this;
      if (first === undefined) {
        first = { nowMs, monotonicMs };
        return { clientId, sequence, floor, ageMs: 0 };
      }
      const ageMs = Math.ceil(Math.max(1, nowMs - first.nowMs, monotonicMs - first.monotonicMs));
      return { clientId, sequence, floor, ageMs };
    };
    return {
      sequence,
      identity,
      attempt: (nowMs, monotonicMs) =>
        encodeRequest({ ...identity(nowMs, monotonicMs), timeMs: Math.floor(nowMs) }, payload, this.#version),
      resolve: () => {
        if (!resolved) this.#resolve(sequence);
        resolved = true;
      },
    };
  }

  #resolve(sequence: number): void {
    const { length } = this.#resolved;
    this.#resolved[sequence % length] = 1;
    while (this.#floor < this.#next && this.#resolved[this.#floor % length] === 1) {
      this.#resolved[this.#floor % length] = 0;
      this.#floor++;
    }
  }
}
