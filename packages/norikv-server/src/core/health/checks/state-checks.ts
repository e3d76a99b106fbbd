// The checks of one sample of a member's own state.
import { distinctHosts, isMainWorker } from '../../../domain/cluster/hosts.js';
import type { LimitUse } from '../../../domain/holders.js';
import { LIMITS } from '../../../domain/memory-limits.js';
import { SLOW_FAILOVER_MS } from '../../../domain/timing.js';
import type { OwnFinding } from '../../../ports/health.js';
import type { DamagedReplica } from '../../../ports/integrity.js';
import type { HealthInput } from '../health-input.js';

type Findings = Generator<OwnFinding>;

// deploy/prometheus/norikv.rules.yaml has the same thresholds.
const FREE_SHARE_MIN = 0.1;
const LATE_MS = 100;
const RESIDENT_SHARE = 0.9;
/** Above this share of live objects, V8 aborts once its collections free too little. */
const HEAP_SHARE = 0.8;
const LIMIT_SHARE = 0.8;
/** Groups are routinely ahead by the difference between two leaders' clocks. */
const AHEAD_SECONDS = 5;
const SNAPSHOT_OLD_MS = 3_600_000;
const PINNED_SHARE = 0.5;
/** A repair takes seconds, so it would otherwise pass unnoticed, and with it a failing disk. */
const REPAIR_NOTICE_MS = 3_600_000;
const DAY_MS = 86_400_000;

/** How long before its expiry a certificate is reported. Automatic issuers renew earlier, with a third left. */
export const expiryNoticeMs = (lifetimeMs: number): number => Math.min(30 * DAY_MS, lifetimeMs / 4);

/** Every bulk load fills the budgets, and the deduplication tables have a check of their own. */
export const isMonitored = ({ limit }: LimitUse): boolean =>
  LIMITS[limit].sharing === 'reserve' && limit !== 'dedupBytes';

function* readiness({ refusal, replacedBy = [], diskStalledMs = 0 }: HealthInput): Findings {
  for (const successorId of replacedBy) yield { kind: 'replaced', successorId };
  if (diskStalledMs > 0) yield { kind: 'diskStalled', forMs: diskStalledMs };
  if (refusal === undefined || replacedBy.length > 0) return;
  const { cause, reason } = refusal;
  if (cause === 'store' || cause === 'fence') yield { kind: 'refusal', detail: reason, isFenced: cause === 'fence' };
  else yield { kind: ({ majority: 'noMajority', logCheck: 'logCheck', baseLevel: 'belowBaseLevel' } as const)[cause] };
}

function* peers({
  nodes,
  lags,
  fitness,
  troubledCopies = [],
  cutOffFrom = [],
  udpBlocked = [],
}: HealthInput): Findings {
  const isAlive = (id: string): boolean => nodes.some(({ nodeId, state }) => nodeId === id && state === 'alive');
  const hasWorkers = !nodes.every(({ nodeId }) => isMainWorker(nodeId));
  if (cutOffFrom.length > 0) yield { kind: 'cutOff', from: cutOffFrom, hasWorkers };
  if (udpBlocked.length > 0) yield { kind: 'udpBlocked', with: udpBlocked, hasWorkers };
  for (const { nodeId: peer, isDisconnected } of lags)
    if (isDisconnected && isAlive(peer)) yield { kind: 'peerDisconnected', peer };
  for (const peer of fitness?.unreachable ?? []) yield { kind: 'linkBroken', peer };
  for (const impairment of fitness?.impairments ?? []) yield { kind: 'impaired', ...impairment };
  for (const { nodeId: peer, group, overruns } of troubledCopies) {
    if (isAlive(peer))
      yield overruns > 0 ? { kind: 'snapshotLoop', peer, group, overruns } : { kind: 'snapshotPaced', peer };
  }
}

/** Every user can read the health, so these name no key and no user. */
function* clients({ lockInDoubt, contention = [], limits = [], snapshots, connections }: HealthInput): Findings {
  // That is longer than an election of the home, and the inquiry that follows it.
  if (lockInDoubt !== undefined && lockInDoubt.inDoubtMs >= SLOW_FAILOVER_MS) {
    yield { kind: 'keysLocked', group: lockInDoubt.group, home: lockInDoubt.home, ageMs: lockInDoubt.ageMs };
  }
  for (const { group, waiters, waitMs } of contention) yield { kind: 'keyContended', group, waiters, waitMs };
  for (const { limit, used, max } of limits.filter(isMonitored)) {
    if (used > LIMIT_SHARE * max) yield { kind: 'limitNear', limit, used, max };
  }
  if (connections?.isOutOfFiles) yield { kind: 'outOfFiles' };
  else
    for (const port of connections?.refusing ?? []) {
      yield {
        kind: 'portFull',
        port,
        openFilesMax: connections!.isFileLimitLow ? connections!.openFilesMax : undefined,
      };
    }
  if (snapshots === undefined) return;
  const { oldestMs, pinnedBytes, pinnedBytesMax, endedBecause, hasRefused } = snapshots;
  if (oldestMs > SNAPSHOT_OLD_MS || pinnedBytes > PINNED_SHARE * pinnedBytesMax) {
    yield { kind: 'snapshotOld', oldestMs, pinnedBytes, pinnedBytesMax };
  }
  if (endedBecause !== undefined) yield { kind: 'snapshotEnded', detail: endedBecause };
  if (hasRefused) yield { kind: 'snapshotRefused' };
}

function* resources({ measures, isDiskFull, groupCount, factor, memory, dedup }: HealthInput): Findings {
  const { diskBytes, diskFreeBytes: freeBytes, lateMs } = measures;
  const hasOneGroup = groupCount === 1;
  if (!isDiskFull && freeBytes < FREE_SHARE_MIN * diskBytes) {
    yield { kind: 'diskFills', usedShare: 1 - freeBytes / diskBytes, freeBytes, hasOneGroup, factor };
  }
  if (lateMs >= LATE_MS) yield { kind: 'loopBlocked', lateMs, hasOneGroup };
  if (memory !== undefined) {
    const { residentBytes, usableBytes, heapUsedBytes, heapBytes } = memory;
    if (residentBytes > RESIDENT_SHARE * usableBytes)
      yield { kind: 'memoryLow', usedBytes: residentBytes, bytes: usableBytes };
    if (heapUsedBytes > HEAP_SHARE * heapBytes) yield { kind: 'heapLow', usedBytes: heapUsedBytes, bytes: heapBytes };
  }
  if (dedup?.room !== undefined && dedup.bytes > LIMIT_SHARE * dedup.room.bytes) {
    const { bytes: usedBytes, clients, room, isRefusing } = dedup;
    yield { kind: 'dedupLow', usedBytes, bytes: room.bytes, clients, smallest: room.memberId, isRefusing };
  }
}

function* replicas({ integrity, atMs }: HealthInput): Findings {
  if (integrity === undefined) return;
  const { repair, check, refusedSnapshots = [] } = integrity;
  const kindOf = ({ state, isEmptied }: DamagedReplica): 'noIntactReplica' | 'emptied' | 'damaged' =>
    state === 'no_copy' ? 'noIntactReplica' : isEmptied ? 'emptied' : 'damaged';
  for (const [kind, all] of Map.groupBy(repair.damaged, kindOf)) {
    const files = [...new Set(all.flatMap(({ file }) => file ?? []))];
    const waitsFor = all.find(({ state }) => state === 'waiting')?.reason;
    yield { kind, groups: all.map(({ group }) => group), files, waitsFor };
  }
  if (check.diverged.length > 0) yield { kind: 'diverged', groups: check.diverged };
  for (const { neededBytes, reason } of refusedSnapshots.slice(0, 1)) {
    yield { kind: 'snapshotNoRoom', groups: refusedSnapshots.map(({ group }) => group), neededBytes, detail: reason };
  }
  if (repair.damaged.length === 0 && atMs - (repair.lastRepairedAtMs ?? -Infinity) <= REPAIR_NOTICE_MS) {
    yield { kind: 'repaired', count: repair.repaired };
  }
}

function* clocks({ clock, measures: { aheadSeconds } }: HealthInput): Findings {
  if (clock.state === 'jumped') yield { kind: 'clockJumped', aheadMs: clock.aheadMs, adoptsInMs: clock.adoptsInMs };
  if (clock.state === 'skewed') yield { kind: 'clockSkewed', aheadMs: clock.aheadMs };
  if (clock.state === 'disputed') yield { kind: 'clockDisputed', aheadMs: clock.aheadMs, other: clock.nodeId };
  if (aheadSeconds >= AHEAD_SECONDS) yield { kind: 'groupClockAhead', aheadMs: aheadSeconds * 1000 };
}

function* credentials({ security }: HealthInput): Findings {
  if (security === undefined) return;
  const { certificateLeftMs, certificateLifetimeMs, caLeftMs = Infinity, caLifetimeMs = Infinity } = security;
  for (const [isOfCa, leftMs, lifetimeMs] of [
    [false, certificateLeftMs, certificateLifetimeMs],
    [true, caLeftMs, caLifetimeMs],
  ] as const) {
    if (leftMs <= expiryNoticeMs(lifetimeMs))
      yield { kind: 'certificateExpires', isOfCa, leftDays: Math.floor(leftMs / DAY_MS) };
  }
  for (const detail of security.reloadFailures) yield { kind: 'reloadFailed', detail };
  for (const host of security.uncoveredHosts) yield { kind: 'certificateLacksHost', host };
}

function* processes({ workers = [], restart = [], predecessors = [] }: HealthInput): Findings {
  for (const { cause, message } of restart) yield { kind: 'restartBlocked', cause, detail: message };
  for (const { number, state, detail, isNeeded } of workers) {
    if (state !== 'failed' && state !== 'restarting') continue;
    yield { kind: 'workerExited', number, staysDown: state === 'failed', isNeeded, detail };
  }
  const waiting = workers.filter(({ state }) => state === 'waiting');
  for (const { detail } of waiting.slice(0, 1)) {
    yield { kind: 'workersWaiting', running: workers.length - waiting.length, wanted: workers.length, detail };
  }
  for (const [clusterId, running] of Map.groupBy(predecessors, (node) => node.clusterId)) {
    const serving = running.filter(({ isStopped }) => !isStopped);
    const hosts = distinctHosts((serving.length > 0 ? serving : running).map(({ nodeId }) => nodeId).sort());
    yield { kind: 'predecessorRuns', clusterId, hosts, isServing: serving.length > 0 };
  }
}

export const stateFindings = (input: HealthInput): OwnFinding[] =>
  [readiness, peers, clients, resources, replicas, clocks, credentials, processes].flatMap((check) => [
    ...check(input),
  ]);
