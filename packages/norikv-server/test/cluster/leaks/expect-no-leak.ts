import { eventually } from 'nori-testkit';
import { expect } from 'vitest';
import { NO_BALLAST } from '../server-cluster.js';
import { type Census, gains } from './memory-probe.js';
import type { Visits } from './visitor.js';

/** Nodes create some objects for each group on its first use. With few groups, the warm-up uses all. */
export const FEW_GROUPS: readonly string[] = [...NO_BALLAST, '--replication-groups', '3'];

/**
 * The objects that a node may keep after writes: log entries, outcomes, and the baselines of transactions. It also
 * remembers the response to each recent opening of a snapshot. All of these have limits that a test does not reach.
 */
export const keptForWrites = (snapshots: number): Census => ({
  ...Object.fromEntries(
    ['Object', 'Array', 'Uint8Array', 'Float64Array', 'Buffer', 'ArrayBuffer', 'Map entry', 'OutcomeList'].map(
      (name) => [name, Number.POSITIVE_INFINITY],
    ),
  ),
  Promise: snapshots,
  // Each repetition also has one new client, whose ID the audit log remembers.
  'Set entry': snapshots,
});

/**
 * Fails if a process keeps an object for each of `times` repetitions of some visit.
 *
 * @param processes the census of each process, by name
 * @param allowed the objects that each may gain
 */
export const expectNoLeak = async (
  processes: Record<string, () => Promise<Census>>,
  visits: Visits,
  times: number,
  allowed: Census = {},
): Promise<void> => {
  const repeat = async (count: number) => {
    for (const [name, visit] of Object.entries(visits)) {
      for (let i = 0; i < count; i++) await visit().catch((cause) => Promise.reject(new Error(name, { cause })));
    }
  };
  // The first visits load modules and fill pools.
  await repeat(times / 4);
  const before: Record<string, Census> = {};
  for (const [name, census] of Object.entries(processes)) before[name] = await census();
  await repeat(times);
  for (const [name, census] of Object.entries(processes)) {
    const check = async () => expect(gains(before[name], await census(), 0.75 * times, allowed), name).toEqual([]);
    // Some objects wait for a timer.
    await eventually(check, { timeoutMs: 20_000, intervalMs: 1_000 });
  }
};
