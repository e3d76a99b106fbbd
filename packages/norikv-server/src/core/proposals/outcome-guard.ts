import type { Outcome } from '../../domain/dedup/outcome.js';
import type { Command } from '../../domain/kv/command.js';
import { NodeError } from '../../domain/node-error.js';
import { nameOf } from '../../domain/txn/step.js';
import { type HashSecret, hashOfKeys, type KeyedRequest } from './keys-hash.js';
import type { Proposal } from './proposal.js';
import { sequenceReused } from './txn-result.js';

const unverifiable = (): NodeError =>
  new NodeError(
    'OUTCOME_UNKNOWN',
    'An earlier request with this sequence has a result, but the users have changed since, and the node cannot verify ' +
      'that it had the same keys. This attempt was not applied. Read the keys to find out whether an earlier one was.',
  );

/** Successful writes that found their keys share one outcome, which holds nothing but their own version. */
const isShared = ({ status, existed }: Outcome): boolean => status === 'done' && !existed.includes(false);

/**
 * Keeps a stored outcome from a request with other keys (docs/rules.md, 9).
 *
 * Grants are checked against the keys of a request, but the deduplication table finds an outcome by the sequence alone.
 * For example, a transaction reads `pay:1`, and its user then loses that grant. The same sequence with a read of
 * `shop:1` passes the check, and must not return the value of `pay:1`.
 *
 *  1. Each replica notes a hash of the keys on the outcomes that it decides.
 *  2. The leader returns an outcome only to a request with that hash.
 *  3. The hash is missing if the outcome came from the disk, a snapshot or a split. A decision's entry has only the
 *     home's keys, so only its coordinator has the hash. Without it, the leader returns an outcome only if the users
 *     have not changed since, so that its user still has the grants which it had then.
 *
 * The hash is not part of the applied state, and decides only the response. So it needs no format or feature level, and
 * replicas of all releases still apply alike.
 */
export class OutcomeGuard {
  /** The cluster time at which this node learned of the latest change of the users. 0: there was none. */
  usersChangedMs = 0;
  readonly #secret: HashSecret;

  constructor(secret: HashSecret) {
    this.#secret = secret;
  }

  /** Sees each new outcome that is not shared. */
  readonly onDecided = (command: Command, outcome: Outcome): void => {
    const { step } = command;
    outcome.origin = step?.kind === 'decide' ? step.attempt : hashOfKeys(command, this.#secret);
  };

  /** Why a proposal must not receive the outcome that its entry has yielded. */
  refusalOfProposal(proposal: Proposal, outcome: Outcome): NodeError | undefined {
    if (proposal.identity === undefined) return undefined;
    if (proposal.kind !== 'decide') return this.refusalOf(proposal, outcome);
    const request = { txn: proposal.whole };
    const { origin } = outcome;
    if (typeof origin !== 'object' || nameOf(origin) !== nameOf(proposal.step.attempt))
      return this.refusalOf(request, outcome);
    outcome.origin = hashOfKeys(request, this.#secret);
    return undefined;
  }

  /** Why a request must not receive the outcome of its sequence. */
  refusalOf(request: KeyedRequest, outcome: Outcome): NodeError | undefined {
    const { origin } = outcome;
    if (typeof origin === 'number') return origin === hashOfKeys(request, this.#secret) ? undefined : sequenceReused();
    return outcome.timeMs > this.usersChangedMs || isShared(outcome) ? undefined : unverifiable();
  }
}
