// Writes the keys of a run before it is measured, and deletes them afterwards.
import type { Clock } from 'nori-io';
import type { NoriClient } from 'norikv-client';
import { forEachConcurrently, withRetries } from '../bulk.js';
import type { Workload } from './workload.js';

const CALLERS = 512;

/** Progress of a preload. */
export interface PreloadProgress {
  written: number;
}

/** @throws the error of a key that could not be written, after retrying transient errors */
export const preload = (
  client: NoriClient,
  workload: Workload,
  keys: number,
  clock: Clock,
  progress: PreloadProgress,
): Promise<void> =>
  forEachConcurrently(keysOf(workload, keys), CALLERS, async (key) => {
    const value = workload.nextValue();
    await withRetries(() => client.put(key, value), clock);
    progress.written++;
  });

/** Deletes every key of the plan, whether or not this run wrote it. */
export const deleteKeys = (client: NoriClient, workload: Workload, keys: number, clock: Clock): Promise<void> =>
  forEachConcurrently(keysOf(workload, keys), CALLERS, async (key) => {
    await withRetries(() => client.delete(key), clock);
  });

function* keysOf(workload: Workload, keys: number): Generator<Uint8Array> {
  for (let at = 0; at < keys; at++) yield workload.keyAt(at);
}
