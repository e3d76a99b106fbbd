// Sending entries and snapshots from the leader to its followers.
import { mustAscend, mustHold } from 'nori-observe/invariants';
import { payloadBytes } from '../entry-size.js';
import { RaftError } from '../errors.js';
import type { Entry } from '../types.js';
import { blankMessage, NO_ENTRIES } from './message.js';
import type { FlowControl } from './options.js';
import type { Progress } from './progress.js';
import type { Replica } from './replica.js';

/** Entries read for one follower, reused for others with the same next index. */
interface SharedEntries {
  from: number;
  entries: readonly Entry[];
}

/** Catch-up appends in flight to one follower, unless the driver has flow control. Their entries come from disk. */
const CATCH_UP_APPENDS_MAX = 2;
/** Size of a catch-up append. Reading it blocks the event loop. */
const CATCH_UP_APPEND_BYTES = 256 * 1024;
/**
 * A probe is repeated on each heartbeat response, and on a slow link large duplicates would crowd out everything else.
 * So a probe with more data than this is sent without it. Under flow control many groups share the link, and probes
 * carry no data at all.
 */
const PROBE_BYTES_MAX = 16 * 1024;

/** Sends new entries, or at least the commit index, to all followers. */
export function broadcastAppend(r: Replica): void {
  const shared: SharedEntries = { from: 0, entries: NO_ENTRIES };
  const { progress } = r;
  for (let i = 0; i < progress.length; i++)
    if (progress[i]!.id !== r.id) sendAppend(r, progress[i]!, 'even-if-empty', shared);
}

/** Sends entries to the followers that lack any. */
export function sendNewEntries(r: Replica): void {
  for (const pr of r.progress) if (pr.id !== r.id) sendAppend(r, pr, 'if-entries');
}

/**
 * Sends one append, or a snapshot if the entries are compacted. Sends nothing while the follower is paused.
 * @param when `even-if-empty` sends the commit index although there are no entries
 * @returns whether a message was sent
 */
export function sendAppend(
  r: Replica,
  pr: Progress,
  when: 'even-if-empty' | 'if-entries',
  shared?: SharedEntries,
): boolean {
  if (pr.isPaused) return false;
  globalThis.NORI_CHECKS && mustHold('only a leader sends entries', r.role === 'leader', r.term, pr.id);
  const { log } = r;
  const from = pr.next;
  const previousTerm = log.term(from - 1);
  if (previousTerm === undefined) return sendSnapshot(r, pr);
  const isEmptyProbe = pr.state === 'probe' && r.flow !== undefined;
  const isCatchUp = needsCatchUp(r, pr);
  const admission = isEmptyProbe ? 'wait' : admit(r, pr, isCatchUp);
  if (admission === 'snapshot' && sendSnapshot(r, pr)) return true;
  let entries: readonly Entry[] | undefined = NO_ENTRIES;
  if (isEmptyProbe) entries = probeEntries(r, from);
  else if (admission === 'send') {
    try {
      entries = readEntries(r, from, isCatchUp, shared);
    } catch (error) {
      // No file can be opened to read them. The follower's next heartbeat response triggers a retry.
      if (error instanceof RaftError && error.code === 'RAFT_NO_SPACE') return false;
      throw error;
    }
  } else if (shared !== undefined && r.flow !== undefined && !pr.canBumpCommit(log.committed)) {
    // A broadcast has no news for it. After a heartbeat it does get an empty append, because everything in flight may
    // have been lost and only a response makes room.
    return false;
  }
  if (entries === undefined) return sendSnapshot(r, pr);
  const isProbe = pr.state === 'probe' && r.behaviour.limitsProbes && from <= log.lastIndex;
  if (isProbe && payloadBytes(entries) > PROBE_BYTES_MAX) entries = NO_ENTRIES;
  if (entries.length === 0 && when === 'if-entries' && !isProbe) return false;
  const m = blankMessage('append', r.id, pr.id, r.term);
  globalThis.NORI_CHECKS &&
    mustHold('an append begins at the next index', (entries[0]?.index ?? from) === from, from, pr.id);
  m.index = from - 1;
  m.logTerm = previousTerm;
  m.commit = log.committed;
  m.entries = entries;
  m.transfer = r.transfersGivenUp;
  r.send(m);
  const bytes = payloadBytes(entries);
  pr.sentEntries(entries.length, bytes);
  if (bytes > 0) r.flow?.sent(pr, bytes, isCatchUp);
  if (isProbe || isEmptyProbe) pr.paused = true;
  pr.sentCommit = log.committed;
  return true;
}

function admit(r: Replica, pr: Progress, isCatchUp: boolean): ReturnType<FlowControl['admit']> {
  if (pr.state !== 'replicate') return 'send';
  if (pr.inflightFull) return 'wait';
  if (r.flow === undefined) return isCatchUp && pr.inflightCount >= CATCH_UP_APPENDS_MAX ? 'wait' : 'send';
  return pr.next > r.log.lastIndex ? 'send' : r.flow.admit(pr, isCatchUp);
}

/** The entries of one append; undefined: they are compacted. */
function readEntries(
  r: Replica,
  from: number,
  isCatchUp: boolean,
  shared?: SharedEntries,
): readonly Entry[] | undefined {
  if (shared?.from === from) return shared.entries;
  const { appendBytesMax } = r.options;
  const entries = r.log.entriesFrom(from, isCatchUp ? Math.min(appendBytesMax, CATCH_UP_APPEND_BYTES) : appendBytesMax);
  if (shared !== undefined && entries !== undefined) {
    shared.from = from;
    shared.entries = entries;
  }
  return entries;
}

/** The entries of a probe without data: at most a new leader's empty entry, which saves a round trip. */
function probeEntries({ log }: Replica, from: number): readonly Entry[] {
  if (from <= log.applied) return NO_ENTRIES;
  const first = log.entriesFrom(from, 0) ?? NO_ENTRIES;
  return payloadBytes(first) === 0 ? first : NO_ENTRIES;
}

/** Whether the leader has already applied the next entry that the follower lacks. */
function needsCatchUp(r: Replica, pr: Progress): boolean {
  return r.behaviour.limitsCatchUp && pr.next <= r.log.applied;
}

function sendSnapshot(r: Replica, pr: Progress): boolean {
  if (!pr.recentActive) return false;
  // A newly added replica counts as active but may not exist yet, so wait for a heartbeat response.
  if (r.behaviour.snapshotWaitsForHeartbeat && pr.ackedRound === 0) return false;
  const snapshot = r.log.pendingSnapshot ?? r.log.storage.snapshot(pr.id);
  if (snapshot === undefined) return false;
  globalThis.NORI_CHECKS && mustAscend('a snapshot has only committed entries', snapshot.index, r.log.committed);
  pr.becomeSnapshot(snapshot.index);
  const m = blankMessage('snapshot', r.id, pr.id, r.term);
  m.snapshot = snapshot;
  m.transfer = r.transfersGivenUp;
  r.send(m);
  return true;
}
