import type { GroupId } from '../../domain/cluster/groups.js';
import type { Command } from '../../domain/kv/command.js';
import { NodeError } from '../../domain/node-error.js';
import type { WriteIdentity } from '../../ports/kv.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { ApplyResult, GroupStateMachine } from '../state-machine/group-state-machine.js';
import type { OutcomeGuard } from './outcome-guard.js';
import {
  type ClientProposal,
  type InternalProposal,
  isInternal,
  isWithdrawn,
  isWrite,
  type Proposal,
} from './proposal.js';
import type { ProposalQueue } from './proposal-queue.js';
import { failRequest, respond } from './respond.js';

const RETRY_AFTER_MS = 50;
/** The age that a marker claims: so high that the deduplication table refuses it even after evicting its client. */
const MARKER_AGE_MS = 2 ** 31 - 1;

export interface OvertakenWritesDependencies {
  readonly log: Pick<ReplicatedLog, 'leaderTerm'>;
  readonly writes: Pick<ProposalQueue, 'write' | 'barrier'>;
  readonly outcomeGuard: OutcomeGuard;
  readonly machineOf: (group: GroupId) => GroupStateMachine | undefined;
}

/** The entry in which the table refused a write. */
interface Refusal {
  readonly group: GroupId;
  readonly timeMs: number;
}

/**
 * Completes the writes that the deduplication table refuses as `unknown` (docs/rules.md, 9).
 *
 * A change of leader reorders a client's writes. A few dozen large results fill the table, which then refuses every
 * sequence up to the greatest evicted one, applied or not. The leader's `EvictedOutcomes` tell the two apart. An
 * applied write gets its outcome. One that was never applied is *reissued*:
 *
 *  1. Claim the sequence, so that this node has one reissue of it at a time.
 *  2. Wait for a barrier. Earlier reissues, and earlier writes that raise the client's floor, are applied by then.
 *  3. Queue the write without its identity, behind a *marker* in the same entry: the identity without operations.
 *  4. When the entry is packed, check that the replica has applied all entries of earlier terms, that the write is
 *     still not applied, and that no later request has raised the floor past it.
 *  5. Every replica notes the outcome under the marker's identity, so no later leader reissues the write again.
 *
 * The table keeps refusing all other attempts. A replica that has missed the marker has no
 * proof that the write was not applied, and responds with `OUTCOME_UNKNOWN`.
 */
export class OvertakenWrites {
  readonly #deps: OvertakenWritesDependencies;
  readonly #claims = new Set<string>();
  /** By the results of an entry. */
  readonly #refusals = new WeakMap<readonly ApplyResult[], Refusal>();

  constructor(deps: OvertakenWritesDependencies) {
    this.#deps = deps;
  }

  /** Sees each write before it is queued. */
  onWrite(group: GroupId, { identity }: ClientProposal): void {
    if (this.#claims.size === 0 || identity === undefined) return;
    this.#deps.machineOf(group)?.dedup.recent?.raiseFloor(identity.clientId, identity.floor);
  }

  onEntryApplied(machine: GroupStateMachine, commands: readonly Command[], results: readonly ApplyResult[]): void {
    if (!results.includes('unknown')) return;
    const { group, timeMs, dedup } = machine;
    this.#refusals.set(results, { group, timeMs });
    for (const [i, { identity, operations, txn }] of commands.entries()) {
      if (identity === undefined || results[i] !== 'unknown') continue;
      dedup.recent?.raiseFloor(identity.clientId, identity.floor);
      const reissued = operations.length === 0 && txn === undefined ? results[i + 1] : undefined;
      if (typeof reissued !== 'object' || reissued instanceof NodeError) continue;
      dedup.recent?.add(identity.clientId, identity.sequence, reissued);
    }
  }

  /** Responds, now or later, to a request whose result among `results` is `unknown`. */
  complete(request: Proposal, results: readonly ApplyResult[]): void {
    const refusal = this.#refusals.get(results);
    if (refusal === undefined || isInternal(request)) respond(request, 'unknown', this.#deps.outcomeGuard);
    else this.#resolve(request, request.identity!, refusal);
  }

  #resolve(request: ClientProposal, identity: WriteIdentity, refusal: Refusal): void {
    const { writes, machineOf } = this.#deps;
    const { group, timeMs } = refusal;
    const finding = machineOf(group)?.dedup.reconsider(identity, timeMs) ?? 'unknown';
    if (finding === 'overtaken') this.#reissue(request, identity, refusal);
    else if (finding === 'new') writes.write(group, copyOf(request, { ...identity, ageMs: 0 }));
    else respond(request, finding, this.#deps.outcomeGuard);
  }

  #reissue(request: ClientProposal, identity: WriteIdentity, refusal: Refusal): void {
    const { log, writes, machineOf } = this.#deps;
    const { group, timeMs } = refusal;
    const claim = `${group} ${identity.clientId} ${identity.sequence}`;
    let hasClaim = !this.#claims.has(claim);
    this.#claims.add(claim);
    const release = (): void => {
      if (hasClaim) this.#claims.delete(claim);
      hasClaim = false;
    };
    const isSafe = (): boolean => {
      const machine = machineOf(group);
      if (machine === undefined || machine.term !== log.leaderTerm(group)) return false;
      return machine.dedup.reconsider(identity, timeMs) === 'overtaken';
    };
    writes.barrier(group, request.deadlineMs, (error) => {
      if (error === undefined && hasClaim && isSafe()) {
        writes.write(group, { ...copyOf(request, undefined, isSafe, release), marker: markerOf(identity) });
        return;
      }
      release();
      if (error === undefined) this.#resolve(request, identity, refusal);
      else failRequest(request, error);
    });
  }
}

const markerOf = (identity: WriteIdentity): InternalProposal => ({
  kind: 'marker',
  operations: [],
  identity: { ...identity, ageMs: MARKER_AGE_MS },
  deadlineMs: Number.POSITIVE_INFINITY,
  settled: () => {},
});

/** The same write with another identity, and with `isSafe` as a further precondition. */
const copyOf = (
  request: ClientProposal,
  identity: WriteIdentity | undefined,
  isSafe: () => boolean = () => true,
  onSettled: () => void = () => {},
): ClientProposal => {
  const precondition = (): boolean => !isWithdrawn(request) && isSafe();
  const settling =
    <Args extends unknown[]>(report: (...args: Args) => void) =>
    (...args: Args): void => {
      onSettled();
      report(...args);
    };
  const explain = (error: NodeError): NodeError =>
    error.code === 'CANCELLED' && !isWithdrawn(request) ? outdated() : error;
  if (!isWrite(request)) {
    const fail = settling((error: NodeError) => request.fail(explain(error)));
    return { ...request, identity, precondition, trace: undefined, onOutcome: settling(request.onOutcome), fail };
  }
  const { operations, deadlineMs } = request;
  const sink = {
    value() {},
    absent() {},
    written: settling(request.sink.written.bind(request.sink)),
    failed: settling((tag: number, error: NodeError) => request.sink.failed(tag, explain(error))),
  };
  return { operations, identity, deadlineMs, sink, cancelled: false, precondition };
};

const outdated = (): NodeError =>
  new NodeError(
    'UNAVAILABLE',
    "The group's leader or the client's floor changed while the write was queued. It was not applied. Retry it.",
    { retryAfterMs: RETRY_AFTER_MS },
  );
