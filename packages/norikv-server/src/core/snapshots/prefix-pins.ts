import type { Clock } from 'nori-io';
import { mustHold } from 'nori-observe/invariants';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { NodeError } from '../../domain/node-error.js';
import type { PinRequest, SnapshotView } from '../../ports/snapshot-calls.js';
import { leaderChanged } from '../contention/locked-key-queue.js';
import type { CutParticipant } from '../cut/cut-participant.js';
import type { Router } from '../requests/router.js';
import type { Store } from '../store/store.js';
import { commitDueExpiries } from './commit-freezes.js';
import type { HeldCuts } from './held-cuts.js';
import { PinnedState } from './pinned-state.js';
import type { SnapshotCuts } from './snapshot-cuts.js';

export interface PrefixPinDependencies {
  readonly nodeId: string;
  readonly store: Store;
  readonly router: Router;
  readonly held: HeldCuts;
  readonly cuts: Pick<SnapshotCuts, 'makeRoom'>;
  readonly participant: CutParticipant;
  readonly clock: Clock;
  readonly newId: () => string;
}

/**
 * Opens the snapshot of a prefix with a whole hash tag, on the leader of its group (docs/rules.md, 20). It is a
 * linearizable read of that range, so it freezes no commit and asks no other group:
 *
 *  1. Confirm the leadership, by a read barrier, or by the lease if the caller has asked for that.
 *  2. Commit the group's time if a key may have expired.
 *  3. Pin the state at a moment when no key of the prefix has an exclusive lock. Later prepares queue behind this wait.
 *
 * The pin may have undecided transactions on other keys, so it serves only the prefix.
 * @throws NodeError, `NOT_LEADER` if this member does not lead the group
 */
export const pinPrefix = async (deps: PrefixPinDependencies, request: PinRequest): Promise<SnapshotView> => {
  const { nodeId, store, router, held, cuts, participant, clock, newId } = deps;
  const { handle, timeoutMs } = request;
  // The request's bytes are part of a larger buffer, which the pin must not retain.
  const prefix = new Uint8Array(request.prefix);
  const group = router.groupOfPrefix(prefix);
  if (group === undefined) throw new NodeError('INVALID_ARGUMENT', 'The prefix has no whole hash tag.');
  const deadlineMs = clock.monotonic() + timeoutMs;
  if (!store.reads.withoutBarrier(handle.trustsLease ? 'lease' : 'linearizable')(group))
    await store.reads.barrier(group);
  const uncommittedMs = new Map<GroupId, number>();
  await commitDueExpiries(deps, group, uncommittedMs);
  const text = keyText(prefix);
  const covers = (key: string): boolean => key.startsWith(text);
  const state = await store.waits.read({ group, keys: [], covers, deadlineMs }, () => {
    const machine = store.settledMachine(group);
    const refusal = store.damage.leaderRefusal(group);
    if (machine === undefined || participant.isClosed || refusal !== undefined) throw refusal ?? leaderChanged(group);
    globalThis.NORI_CHECKS &&
      mustHold('no key of the prefix has an exclusive lock at its pin', !machine.txns.locks.keys().some(covers));
    const timeMs = Math.max(machine.timeMs, uncommittedMs.get(group) ?? 0);
    return new PinnedState(store, [{ group, term: machine.term, index: machine.index, timeMs }], prefix);
  });
  const refusal = cuts.makeRoom(handle.user, 0);
  if (refusal !== undefined) {
    state.close();
    throw refusal;
  }
  // A late duplicate of the request pins another instant. A new ID keeps it from serving this snapshot's reads.
  const cut = newId();
  held.add(cut, state, [handle]);
  return { cut, handle, pinners: [nodeId], pinnerOfGroup: new Array<number>(router.groupCount).fill(0) };
};
