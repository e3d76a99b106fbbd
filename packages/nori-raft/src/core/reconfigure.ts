// Applying a new configuration, and leaving a joint one. A leadership transfer postpones the latter.
import { mustAscend, mustHold } from 'nori-observe/invariants';
import type { ConfChange, ConfState, Snapshot } from '../types.js';
import { decodeConfChange } from './conf-change-codec.js';
import { applyChange, configProblem, type Membership, restoreMembership } from './membership.js';
import type { Replica } from './replica.js';
import { broadcastAppend, sendNewEntries } from './replicate.js';

const NO_DATA = new Uint8Array(0);

/** Applies the committed configuration change at `index`. */
export function applyConfChange(r: Replica, index: number, change: ConfChange): ConfState {
  // A snapshot installed meanwhile may already include this change and later ones.
  if (index <= r.configIndex) return r.config;
  globalThis.NORI_CHECKS &&
    mustAscend('a configuration takes effect only once it is committed', index, r.log.committed);
  r.configIndex = index;
  return switchTo(r, applyChange(r, r.log.lastIndex, r.options.inflight, change));
}

/** The configuration after the committed entries up to `index`, without applying them. */
export function configAt(r: Replica, index: number): ConfState {
  const first = Math.max(r.log.applied, r.configIndex) + 1;
  const changes: ConfChange[] = [];
  for (let at = r.log.lastConfChangeIn(first, index); at > 0; at = r.log.lastConfChangeIn(first, at - 1)) {
    changes.unshift(decodeConfChange(r.log.slice(at, at + 1, 0)![0]!.data));
  }
  if (changes.length === 0) return r.config;
  let membership = restoreMembership(r.config, index, r.options.inflight);
  for (const change of changes) membership = applyChange(membership, index, r.options.inflight, change);
  return membership.config;
}

/** Applies the configuration of a snapshot. */
export function restoreConfig(r: Replica, { index, config }: Snapshot): void {
  globalThis.NORI_CHECKS && mustAscend('a snapshot brings back no older configuration', r.configIndex, index);
  r.configIndex = index;
  switchTo(r, restoreMembership(config, r.log.lastIndex, r.options.inflight));
}

/** Applies the configuration of a snapshot whose entries the log has, in any role. */
export function adoptConfig(r: Replica, snapshot: Snapshot): void {
  if (isSameConfig(r.config, snapshot.config)) {
    r.configIndex = snapshot.index;
    return;
  }
  // Restoring discards the followers' progress, and votes were counted among other voters.
  if (r.role !== 'follower') r.becomeFollower(r.term, 0);
  restoreConfig(r, snapshot);
}

function isSameConfig(a: ConfState, b: ConfState): boolean {
  const lists = ['voters', 'votersOutgoing', 'learners', 'learnersNext'] as const;
  return a.autoLeave === b.autoLeave && lists.every((list) => a[list].join() === b[list].join());
}

function switchTo(r: Replica, { config, progress }: Membership): ConfState {
  globalThis.NORI_CHECKS && mustAscend('1 <= voters', 1, config.voters.length);
  globalThis.NORI_CHECKS &&
    mustHold('a configuration is consistent', configProblem(config) === undefined, r.configIndex);
  r.config = config;
  r.progress = progress;
  if (r.role !== 'leader') return config;
  const own = r.progressOf(r.id);
  if (own === undefined || own.learner) {
    if (r.options.stepDownOnRemoval) r.becomeFollower(r.term, 0);
    return config;
  }
  if (config.voters.length === 0) return config;
  // The new quorum may commit more than the old one. New replicas are probed without waiting for a heartbeat.
  if (r.maybeCommit()) broadcastAppend(r);
  else sendNewEntries(r);
  const { transferee } = r;
  if (transferee !== 0 && !config.voters.includes(transferee) && !config.votersOutgoing.includes(transferee)) {
    abortTransfer(r);
  }
  return config;
}

/** Aborts the leadership transfer in progress, if any. */
export function abortTransfer(r: Replica): void {
  if (r.transferee === 0) return;
  r.transferee = 0;
  r.transfersGivenUp++;
  r.roundsWithoutLease = r.rounds.last;
  // Otherwise leaving would wait for the next applied entry, which may never come.
  if (r.behaviour.leavesJointAfterAbort) autoLeave(r);
}

/** Proposes to leave a joint configuration that has `autoLeave` set, unless a transfer is in progress. */
export function autoLeave(r: Replica): void {
  if (r.role !== 'leader' || !r.config.autoLeave || r.log.applied < r.pendingConfIndex) return;
  if (r.transferee !== 0 || r.progressOf(r.id) === undefined) return;
  r.pendingConfIndex = r.log.lastIndex + 1;
  r.appendPayloads([{ type: 'conf-change', data: NO_DATA }]);
  broadcastAppend(r);
}
