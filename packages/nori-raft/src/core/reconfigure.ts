// How a new configuration takes effect, and how a joint one is left. Handing leadership over stands in the way of that.
import { mustAscend } from 'nori-observe/invariants';
import type { ConfChange, ConfState, Snapshot } from '../types.js';
import { applyChange, type Membership, restoreMembership } from './membership.js';
import type { Replica } from './replica.js';
import { broadcastAppend, sendNewEntries } from './replicate.js';

const NO_DATA = new Uint8Array(0);

/** The committed configuration change at `index` takes effect. */
export function applyConfChange(r: Replica, index: number, change: ConfChange): ConfState {
  // A snapshot may have come in between, with a configuration that contains this change and maybe later ones.
  if (index <= r.configIndex) return r.config;
  r.configIndex = index;
  return switchTo(r, applyChange(r, r.log.lastIndex, r.options.inflight, change));
}

/** The configuration of a snapshot takes effect. */
export function restoreConfig(r: Replica, { index, config }: Snapshot): void {
  r.configIndex = index;
  switchTo(r, restoreMembership(config, r.log.lastIndex, r.options.inflight));
}

function switchTo(r: Replica, { config, progress }: Membership): ConfState {
  globalThis.NORI_CHECKS && mustAscend('1 <= voters', 1, config.voters.length);
  r.config = config;
  r.progress = progress;
  if (r.role !== 'leader') return config;
  const own = r.progressOf(r.id);
  if (own === undefined || own.learner) {
    if (r.options.stepDownOnRemoval) r.becomeFollower(r.term, 0);
    return config;
  }
  if (config.voters.length === 0) return config;
  // The new quorum may hold more than the old one; new replicas need not wait for a heartbeat.
  if (r.maybeCommit()) broadcastAppend(r);
  else sendNewEntries(r);
  const { transferee } = r;
  if (transferee !== 0 && !config.voters.includes(transferee) && !config.votersOutgoing.includes(transferee)) {
    abortTransfer(r);
  }
  return config;
}

/** Leadership stays here. */
export function abortTransfer(r: Replica): void {
  if (r.transferee === 0) return;
  r.transferee = 0;
  r.transfersGivenUp++;
  r.roundsWithoutLease = r.rounds.last;
  // etcd waits for the next entry to be applied, which may never come.
  if (r.behaviour.leavesJointAfterAbort) autoLeave(r);
}

/** Leaves a joint configuration that is to be left. While leadership is being handed over this waits. */
export function autoLeave(r: Replica): void {
  if (r.role !== 'leader' || !r.config.autoLeave || r.log.applied < r.pendingConfIndex) return;
  if (r.transferee !== 0 || r.progressOf(r.id) === undefined) return;
  r.pendingConfIndex = r.log.lastIndex + 1;
  r.appendPayloads([{ type: 'conf-change', data: NO_DATA }]);
  broadcastAppend(r);
}
