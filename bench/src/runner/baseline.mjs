// Measures the machine without NoriKV: fsync latency and background CPU load. Results from different machines, or from
// a busy one, cannot be interpreted without these.
import { closeSync, fdatasyncSync, mkdirSync, openSync, rmSync, writeSync } from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const SYNCS = 300;
const BUSY_SAMPLE_MS = 1000;
const BUSY_SAMPLES_MAX = 5;
/** A run is invalid if CPU usage before it exceeded this percentage. */
export const BUSY_PERCENT_MAX = 15;

const medianOf = (samples) => samples.toSorted((a, b) => a - b)[samples.length >> 1];

/** Median latency of a 1 KiB append plus fdatasync in `dir`, in milliseconds. */
const syncMs = (dir) => {
  mkdirSync(dir, { recursive: true });
  const path = join(dir, `norikv-baseline-${process.pid}`);
  const file = openSync(path, 'w');
  const block = Buffer.alloc(1024, 1);
  const samples = [];
  try {
    for (let at = 0; at < SYNCS; at++) {
      const startMs = performance.now();
      writeSync(file, block);
      fdatasyncSync(file);
      samples.push(performance.now() - startMs);
    }
  } finally {
    closeSync(file);
    rmSync(path, { force: true });
  }
  return medianOf(samples);
};

/** CPU usage of all cores over a second, in percent. The load average would still include the preceding build. */
const busyPercent = async () => {
  const sample = () => {
    let idle = 0;
    let total = 0;
    for (const { times } of os.cpus()) {
      idle += times.idle;
      total += times.user + times.nice + times.sys + times.irq + times.idle;
    }
    return { idle, total };
  };
  const before = sample();
  await sleep(BUSY_SAMPLE_MS);
  const after = sample();
  return 100 * (1 - (after.idle - before.idle) / Math.max(1, after.total - before.total));
};

/** Takes the baseline measurements on the disk of the temporary directory, in a few seconds. */
export const measureBaseline = async (isQuick) => {
  let busy = await busyPercent();
  // The kernel may still be freeing the memory and files of the preceding run.
  for (let at = 1; !isQuick && busy > BUSY_PERCENT_MAX && at < BUSY_SAMPLES_MAX; at++) busy = await busyPercent();
  return { busyPercent: busy, syncMs: syncMs(os.tmpdir()) };
};
