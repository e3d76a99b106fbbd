// Spends a cgroup's CPU quota evenly. On a machine with more cores, flushes and V8's compiler run beside the event loop,
// whatever their priority. Together they can use up the quota early, and the kernel then stops all threads for the rest
// of its period of 100 ms. Many short pauses of the event loop delay no request as much, and let its batches grow.
import { performance } from 'node:perf_hooks';

const TICK_MS = 4;
/** The CPU time by which the process may be ahead of its quota, or fall behind it. */
const BURST_MS = 4;
const DEBT_MS_MAX = 20;
const PAUSE_MS_MAX = 8;

export interface PacedProcess {
  /** Of all threads. */
  cpuMs(): number;
  monotonic(): number;
  /** Blocks the event loop. */
  pause(ms: number): void;
}

const thisProcess: PacedProcess = {
  cpuMs: () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  monotonic: () => performance.now(),
  pause: (ms) => void Atomics.wait(NEVER_SET, 0, 0, ms),
};

const NEVER_SET = new Int32Array(new SharedArrayBuffer(4));

/** Pauses the event loop whenever the process has used more than so many cores. Clear the timer to end that. */
export const paceToQuota = (cores: number, { cpuMs, monotonic, pause }: PacedProcess = thisProcess): NodeJS.Timeout => {
  let lastCpuMs = cpuMs();
  let lastMs = monotonic();
  let debtMs = 0;
  const tick = (): void => {
    const usedMs = cpuMs();
    const nowMs = monotonic();
    debtMs = Math.min(DEBT_MS_MAX, Math.max(-BURST_MS, debtMs + usedMs - lastCpuMs - cores * (nowMs - lastMs)));
    lastCpuMs = usedMs;
    lastMs = nowMs;
    if (debtMs > 0) pause(Math.min(PAUSE_MS_MAX, debtMs / cores));
  };
  return setInterval(tick, TICK_MS).unref();
};
