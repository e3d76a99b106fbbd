// Offers one thread's share of a target's rate, and measures whether the thread itself keeps up.
import { build, encodeIntoCompressedBase64 } from 'hdr-histogram-js';
import type { Clock } from 'nori-io';
import type { NoriClient } from 'norikv-client';
import { runOpenLoop } from './loops.js';
import type { BenchPlan } from './plan.js';
import { Recorder } from './recorder.js';
import { type Measurement, SCAN_KEYS, type Target } from './targets.js';
import { Workload } from './workload.js';

export interface Assignment {
  readonly name: Target['name'];
  readonly ratePerS: number;
  readonly plan: BenchPlan;
}

/** The load continues after the measurement, so that operations that are due at its very end still start. */
const COOL_DOWN_MS = 250;
/** This much load may be in flight: five times the longest target latency. */
const IN_FLIGHT_S = 0.1;
const IN_FLIGHT_MIN = 256;
/** With the allowance for each key, this keeps a thread below the SDK's limits on unsettled operations. */
const IN_FLIGHT_BYTES_MAX = 48 * 1024 * 1024;
const KEY_ALLOWANCE_BYTES = 1024;
const PROBE_INTERVAL_MS = 1;
const ABSENT = Object.assign(new Error('A preloaded key is absent'), { code: 'NOT_FOUND' });

export const generate = async (client: NoriClient, assignment: Assignment, clock: Clock): Promise<Measurement> => {
  const { name, ratePerS, plan } = assignment;
  const operation = name === 'put' ? 'put' : 'get';
  const mix = { put: 0, get: 0, [operation]: 1 };
  const workload = new Workload({ ...plan, mix, keys: name === 'scan' ? plan.keys - SCAN_KEYS + 1 : plan.keys });
  const read = name === 'scan' ? scanner(client, workload.keyAt(plan.keys - 1)) : getter(client, name);
  const inFlightMax = Math.min(
    Math.max(IN_FLIGHT_MIN, ratePerS * IN_FLIGHT_S),
    IN_FLIGHT_BYTES_MAX / (plan.valueBytes + KEY_ALLOWANCE_BYTES),
  );
  const fromMs = clock.monotonic() + plan.warmupS * 1000;
  const toMs = fromMs + plan.durationS * 1000;
  const recorder = new Recorder(fromMs, toMs);
  const [lagMs, unstarted] = await Promise.all([
    measureLag(clock, fromMs, toMs),
    runOpenLoop({ client, workload, recorder, clock, read, endMs: toMs + COOL_DOWN_MS }, ratePerS, inFlightMax),
  ]);
  const { throughputPerS, errors } = recorder.results(mix)[operation]!;
  const beforeCoolDown = Math.max(0, unstarted - Math.floor((ratePerS * COOL_DOWN_MS) / 1000));
  return {
    reachedPerS: throughputPerS,
    latencyUs: encodeIntoCompressedBase64(recorder.latencyUs(operation)),
    errors,
    unstarted: Math.min(beforeCoolDown, Math.ceil(ratePerS * plan.durationS)),
    lagMs,
  };
};

const getter = (client: NoriClient, name: Target['name']) => {
  const options = { consistency: name === 'stale-get' ? 'stale' : 'linearizable' } as const;
  return async (key: Uint8Array): Promise<void> => {
    if ((await client.get(key, options)) === undefined) throw ABSENT;
  };
};

const scanner =
  (client: NoriClient, lte: Uint8Array) =>
  async (gte: Uint8Array): Promise<void> => {
    let count = 0;
    for await (const _ of client.scan({ gte, lte, limit: SCAN_KEYS })) count++;
    if (count < SCAN_KEYS) throw ABSENT;
  };

/** CPU usage would not show a saturated thread, because the open loop spins between operations. */
const measureLag = (clock: Clock, fromMs: number, toMs: number): Promise<Measurement['lagMs']> =>
  new Promise((resolve) => {
    const lagUs = build();
    const at = (percentile: number): number => lagUs.getValueAtPercentile(percentile) / 1000;
    let dueMs = fromMs;
    const probe = (): void => {
      const nowMs = clock.monotonic();
      lagUs.recordValueWithExpectedInterval(Math.max(0, Math.round((nowMs - dueMs) * 1000)), PROBE_INTERVAL_MS * 1000);
      dueMs = nowMs + PROBE_INTERVAL_MS;
      if (nowMs < toMs) clock.setTimer(PROBE_INTERVAL_MS, probe);
      else resolve({ p50: at(50), p95: at(95) });
    };
    clock.setTimer(Math.max(0, fromMs - clock.monotonic()), probe);
  });
