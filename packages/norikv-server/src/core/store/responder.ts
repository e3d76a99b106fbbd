import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { keysOf, readOnlyKeysOf } from '../../domain/kv/txn.js';
import type { NodeError } from '../../domain/node-error.js';
import type { Refusals } from '../admission/refusals.js';
import type { LockedKeyQueue } from '../contention/locked-key-queue.js';
import type { OutcomeGuard } from '../proposals/outcome-guard.js';
import type { OvertakenWrites } from '../proposals/overtaken-writes.js';
import { type ClientProposal, holderOf, isWithdrawn, type Proposal, proposalBytes } from '../proposals/proposal.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import { failRequest, respond, tooManyPrepared } from '../proposals/respond.js';
import type { ApplyResult } from '../state-machine/group-state-machine.js';
import type { StoreListener } from './store-listener.js';

export interface ResponderDependencies {
  readonly writes: Pick<ProposalQueue, 'write' | 'onApplied'>;
  readonly waits: Pick<LockedKeyQueue, 'add'>;
  readonly outcomeGuard: OutcomeGuard;
  readonly overtaken: Pick<OvertakenWrites, 'complete'>;
  readonly refusals: Refusals;
  readonly listeners: readonly StoreListener[];
}

/**
 * Completes the proposals of the entries that this node has proposed. Most get their response at once. One that has met
 * a lock is proposed again once its keys are free, and one that the deduplication table could not judge goes to
 * {@link OvertakenWrites}.
 */
export class Responder {
  readonly #deps: ResponderDependencies;
  /** The groups of the entries in which a request has met a lock, by the results of the entry. */
  readonly #lockedIn = new WeakMap<readonly ApplyResult[], GroupId>();

  constructor(deps: ResponderDependencies) {
    this.#deps = deps;
  }

  /** Some of an entry's results are `locked`. */
  onLocksMet(group: GroupId, results: readonly ApplyResult[]): void {
    this.#lockedIn.set(results, group);
  }

  onApplied(requests: readonly Proposal[], results: readonly ApplyResult[]): void {
    for (let i = 0; i < requests.length; i++) {
      const each = results[i]!;
      if (each === 'unknown') this.#deps.overtaken.complete(requests[i]!, results);
      else if (each === 'locked') this.writeWhenUnlocked(this.#lockedIn.get(results)!, requests[i] as ClientProposal);
      else if (each === 'full') failRequest(requests[i]!, tooManyPrepared(this.#deps.refusals, 'in one of its groups'));
      else respond(requests[i]!, each, this.#deps.outcomeGuard);
    }
    this.#deps.writes.onApplied();
    for (const listener of this.#deps.listeners) listener.onProposalApplied?.(requests, results);
  }

  /** Queues a write for the log once its keys are unlocked. */
  writeWhenUnlocked(group: GroupId, request: ClientProposal): void {
    if (request.kind === 'prepare') {
      request.onLocked();
      return;
    }
    const { txn } = request;
    const onWaiting = request.kind === 'decide' ? request.onWaiting : undefined;
    let isWaiting = true;
    const endWait = (): void => {
      isWaiting = false;
      onWaiting?.(false);
    };
    this.#deps.waits.add({
      group,
      mode: 'write',
      keys: txn === undefined ? [...new Set(request.operations.map(({ key }) => keyText(key)))] : keysOf(txn),
      shared: txn && readOnlyKeysOf(txn),
      holder: holderOf(request),
      bytes: proposalBytes(request),
      deadlineMs: request.deadlineMs,
      isCancelled: () => isWithdrawn(request),
      run: () => {
        endWait();
        this.#deps.writes.write(group, request);
      },
      fail: (error) => {
        endWait();
        failRequest(request, error);
      },
    });
    if (isWaiting) onWaiting?.(true);
  }

  /** The log has refused an entry, or cannot confirm its commit. */
  onRefused(requests: readonly Proposal[], error: NodeError): void {
    for (const request of requests) failRequest(request, error);
  }
}
