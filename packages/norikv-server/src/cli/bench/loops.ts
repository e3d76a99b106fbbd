// The two load models. In a closed loop, each caller starts an operation when its previous one completes, so a slow
// node receives less load. In an open loop, operations start on a fixed schedule and latency is measured from the
// scheduled start, which avoids coordinated omission.
import type { Clock } from 'nori-io';
import type { NoriClient } from 'norikv-client';
import { sleep } from '../../core/time/waiting.js';
import type { OperationName } from './plan.js';
import type { Recorder } from './recorder.js';
import type { Workload } from './workload.js';

export interface LoopContext {
  readonly client: NoriClient;
  readonly workload: Workload;
  readonly recorder: Recorder;
  readonly clock: Clock;
  /** Replaces the plain get. */
  readonly read?: (key: Uint8Array) => Promise<void>;
  /** No operation starts after this. */
  readonly endMs: number;
}

/** A caller backs off after an error, so that it does not spin on a node that rejects requests. */
const PAUSE_AFTER_ERROR_MS = 10;
/** Shorter waits spin on the event loop, because timers fire up to a millisecond late. */
const TIMER_WORTH_MS = 2;

/** Performs one operation and records it. */
const perform = async (context: LoopContext, operation: OperationName, plannedMs: number): Promise<boolean> => {
  const { client, workload, recorder, clock } = context;
  try {
    let found = true;
    if (operation === 'put') await client.put(workload.nextKey(), workload.nextValue());
    else if (context.read !== undefined) await context.read(workload.nextKey());
    else found = (await client.get(workload.nextKey())) !== undefined;
    recorder.done(operation, plannedMs, clock.monotonic(), found);
    return true;
  } catch (error) {
    recorder.failed(operation, plannedMs, error);
    return false;
  }
};

/** Runs `callers` callers until `endMs`, and resolves when the last operation completes. */
export const runClosedLoop = async (context: LoopContext, callers: number): Promise<void> => {
  const call = async (): Promise<void> => {
    for (;;) {
      const startMs = context.clock.monotonic();
      if (startMs >= context.endMs) return;
      const done = await perform(context, context.workload.nextOperation(), startMs);
      if (!done) await sleep(context.clock, PAUSE_AFTER_ERROR_MS);
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
};

/**
 * Starts `ratePerS` operations per second until `endMs`, with at most `inFlightMax` in flight. Resolves, once all have
 * completed, with the number of scheduled operations that were never started.
 */
export const runOpenLoop = (context: LoopContext, ratePerS: number, inFlightMax: number): Promise<number> =>
  new Promise((resolve) => {
    const { clock, endMs, workload } = context;
    const startMs = clock.monotonic();
    const intervalMs = 1000 / ratePerS;
    let started = 0;
    let inFlight = 0;
    let full = false;
    let ended = false;

    const pump = (): void => {
      let nowMs = clock.monotonic();
      let plannedMs = startMs + started * intervalMs;
      while (plannedMs <= nowMs && nowMs < endMs) {
        if (inFlight >= inFlightMax) {
          full = true;
          return;
        }
        started++;
        inFlight++;
        void perform(context, workload.nextOperation(), plannedMs).then(onResponse);
        plannedMs = startMs + started * intervalMs;
        nowMs = clock.monotonic();
      }
      if (nowMs >= endMs || plannedMs >= endMs) end();
      else if (plannedMs - nowMs > TIMER_WORTH_MS) clock.setTimer(plannedMs - nowMs - 1, pump);
      else clock.nextTurn(pump);
    };
    const onResponse = (): void => {
      inFlight--;
      if (ended) end();
      else if (full) {
        full = false;
        pump();
      }
    };
    const end = (): void => {
      ended = true;
      if (inFlight === 0) resolve(Math.max(0, Math.floor((endMs - startMs) / intervalMs) - started));
    };
    pump();
  });
