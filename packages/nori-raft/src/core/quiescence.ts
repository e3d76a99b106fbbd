// The core's part of quiescence, which the public API calls "rest". With thousands of idle groups, the main cost is
// touching each core several times per second, so a driver may exchange an idle replica's heartbeats for it.
//
// A replica may quiesce while it would only exchange heartbeats that differ in nothing but their round. Before its next
// input it is resumed, which leaves it as if it had exchanged them itself, at the same times.

import type { LeaderRest } from '../types.js';
import { confirmRounds } from './leader.js';
import type { Replica } from './replica.js';

/** Whether a leader is idle: it has applied its whole log, and all followers have that log. */
export function canQuiesceAsLeader(r: Replica): boolean {
  const { log } = r;
  if (r.role !== 'leader' || r.transferee !== 0 || r.rounds.waiting || r.config.votersOutgoing.length > 0) {
    return false;
  }
  if (r.newReads.length > 0 || r.newRemoteReads.length > 0 || !r.hasCommittedInTerm) return false;
  // The driver would take the rounds that it starts for leases.
  if (r.areLeasesSuspended) return false;
  const last = log.lastIndex;
  if (log.applied !== last || log.durable !== last) return false;
  for (const pr of r.progress) {
    if (pr.id !== r.id && (pr.state !== 'replicate' || pr.match !== last || pr.isPaused)) return false;
  }
  return true;
}

/** Whether repeating the leader's last heartbeat would change nothing but the time it was received. */
export function canQuiesceAsFollower(r: Replica): boolean {
  if (r.role !== 'follower' || r.leader === 0 || r.durableTerm !== r.term) return false;
  return r.newReads.length === 0 && r.log.applied === r.log.committed;
}

/** Replays the rounds that the driver started, and their acknowledgements. */
export function resumeLeader(r: Replica, rest: LeaderRest): void {
  const { ticks, ticksSinceCheck, ticksSinceRound, rounds, startsMs, followers } = rest;
  const leaseEndsMs = rest.leaseEndsMs ?? startsMs.map((startMs) => startMs + r.guard.leaseMs);
  r.rounds.skip(rounds - leaseEndsMs.length);
  for (const endMs of leaseEndsMs) r.rounds.begin(endMs);
  r.electionElapsed = ticksSinceCheck ?? r.electionElapsed + ticks;
  r.heartbeatElapsed = rounds > 0 ? ticksSinceRound : r.heartbeatElapsed + ticks;
  const own = r.progressOf(r.id);
  if (own !== undefined) own.ackedRound = r.rounds.last;
  for (const { id, answered, recentActive, wasActive } of followers) {
    const pr = r.progressOf(id);
    if (pr === undefined) continue;
    pr.recentActive = recentActive;
    pr.wasActive = wasActive;
    if (answered > pr.ackedRound) pr.ackedRound = answered;
  }
  confirmRounds(r);
}

/** Replays the last heartbeat that the driver received, at `r.nowMs`. */
export function resumeFollower(r: Replica, promiseMs: number | undefined): void {
  r.electionElapsed = 0;
  r.guard.promise(r.nowMs, promiseMs);
}
