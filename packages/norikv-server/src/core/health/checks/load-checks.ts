// The checks that compare a sample with an earlier one.
import type { OwnFinding } from '../../../ports/health.js';
import { type HealthInput, isFailure } from '../health-input.js';

// deploy/prometheus/norikv.rules.yaml has the same thresholds.
const SYNC_SLOW_MS = 20;
/** Waiting alone is no problem: every bulk load waits. */
const REFUSALS_PER_SECOND = 1;
/** A shard is hot if it receives this fraction of the writes and the node's write rate reaches the next limit. */
const HOT_SHARE = 0.5;
const HOT_WRITES_PER_SECOND = 1000;
/** Failures are reported when they reach both this rate and the next fraction of all responses. */
const FAILURES_PER_SECOND = 10;
const FAILURES_SHARE = 0.2;
/** An event loop that is busy for this share of the time limits the throughput. */
const SATURATED_SHARE = 0.9;
/** Shorter than the window of the checks, and longer than a burst. */
const SATURATED_MS = 8_000;
const RUNNING_SHARE = 0.8;
const GETS_PER_MS_MIN = 2;

const sum = (numbers: Iterable<number>): number => Iterator.from(numbers).reduce((a, b) => a + b, 0);

export function* rateFindings(input: HealthInput, earlier: HealthInput): Generator<OwnFinding> {
  const now = input.measures;
  const before = earlier.measures;
  const seconds = (input.monotonicMs - earlier.monotonicMs) / 1000;
  const meanMs = (1000 * (now.syncSeconds - before.syncSeconds)) / (now.syncs - before.syncs);
  // A busy event loop sees each sync complete late.
  if (meanMs - now.lateMs - before.lateMs >= SYNC_SLOW_MS) yield { kind: 'diskSlow', meanMs };
  if (now.stalls > before.stalls) yield { kind: 'writesStall', hasOneGroup: input.groupCount === 1 };
  const refusals = ((now.overloadRefusals ?? 0) - (before.overloadRefusals ?? 0)) / seconds;
  if (refusals >= REFUSALS_PER_SECOND) yield { kind: 'overloaded', perSecond: refusals };

  let all = 0;
  let most = 0;
  let shard = 0;
  for (let at = 0; at < now.writes.length; at++) {
    const writes = now.writes[at]! - before.writes[at]!;
    all += writes;
    if (writes <= most) continue;
    most = writes;
    shard = at;
  }
  if (all / seconds >= HOT_WRITES_PER_SECOND && most >= HOT_SHARE * all) {
    yield { kind: 'shardHot', shard, perSecond: most / seconds, share: most / all };
  }

  const responses = sum(now.responses.values()) - sum(before.responses.values());
  for (const [status, total] of now.responses) {
    const count = total - (before.responses.get(status) ?? 0);
    if (isFailure(status) && count / seconds >= FAILURES_PER_SECOND && count >= FAILURES_SHARE * responses) {
      yield { kind: 'requestsFail', status, perSecond: count / seconds, share: count / responses };
    }
  }
}

/** What would help an event loop that limits the throughput. */
export function* saturationFindings(now: HealthInput, before: HealthInput): Generator<OwnFinding> {
  const { cpu, split } = now;
  const ms = now.monotonicMs - before.monotonicMs;
  if (cpu === undefined || before.cpu === undefined || ms < SATURATED_MS) return;
  if (cpu.loopBusyMs - before.cpu.loopBusyMs < SATURATED_SHARE * ms) return;
  const running = now.workers?.length ?? 1;
  const usedCores = (cpu.processMs - before.cpu.processMs) / ms;
  // The machine's idle time says nothing about a container's quota.
  const idle = Math.floor(
    Math.min((cpu.machineIdleMs - before.cpu.machineIdleMs) / ms, cpu.cores - running * usedCores),
  );
  const hasOneGroup = split !== undefined;
  if (idle >= 1)
    yield { kind: 'coresIdle', idle, cores: Math.floor(cpu.cores), running, fitting: cpu.workersFitting, hasOneGroup };

  // Only the leader serves lease reads, so further members do not help until there are further groups.
  if (!split?.leads || before.split === undefined || !['none', 'cancelled'].includes(split.status.phase)) return;
  const gets = split.gets - before.split.gets;
  const responses = sum(now.measures.responses.values()) - sum(before.measures.responses.values());
  // On a starved host the event loop is busy too, but the process gets little CPU time, and serves few gets.
  if (usedCores >= RUNNING_SHARE && gets >= GETS_PER_MS_MIN * ms && 2 * gets > responses) {
    yield { kind: 'saturatedByGets', isAlone: now.nodes.length <= 1, needsForce: split.needsForce };
  }
}
