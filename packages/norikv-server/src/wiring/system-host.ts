// The NodeHost of a real process.
import { cpus } from 'node:os';
import { performance } from 'node:perf_hooks';
import { collectProcessMetrics, nodeProcessReaders } from 'nori-observe/process';
import { clearTimeout, monotonic, setTimeout } from 'nori-observe/time';
import { TcpTransport } from 'nori-raft/tcp-transport';
import { SwimMembership } from '../adapters/membership/swim-membership.js';
import { heapLimitBytes, heapUsedBytes } from '../adapters/process/heap-usage.js';
import { machineCores, machineIdleMs } from '../adapters/process/machine-cores.js';
import { diskSpace } from '../adapters/telemetry/disk-space.js';
import { Telemetry } from '../adapters/telemetry/telemetry.js';
import { machineMemory } from '../config/machine-memory.js';
import { workersForCores } from '../config/workers.js';
import type { CpuTimes } from '../core/health/health-input.js';
import { Listeners } from './listeners.js';
import { serveSecurity } from './security.js';
import type { InspectingHost } from './start.js';

/** Sampling more often would account for a tenth of an idle node's CPU time. */
const SAMPLE_INTERVAL_MS = 2000;
/**
 * The sampling interval while the node reports a problem, so that the problem's end shows within three seconds, even on
 * another node's dashboard.
 */
const PROBLEM_INTERVAL_MS = 1000;

const cpuTimes = (loopBusyMs: number, processMs: number): CpuTimes => {
  const cores = machineCores();
  const machineIdleMs = cpus().reduce((sum, { times }) => sum + times.idle, 0);
  return { loopBusyMs, processMs, machineIdleMs, cores, workersFitting: workersForCores(cores) };
};

export const systemHost: InspectingHost = {
  security: serveSecurity,
  telemetry: (options, deps) => new Telemetry(options, deps),
  ports: (deps) => new Listeners(deps),
  membership: (options) => SwimMembership.start(options),
  // The node's configuration has already refused plaintext beyond loopback, unless its owner allows that.
  peers: (options) => new TcpTransport({ ...options, insecure: true }),
  eventLoopBusyMs: () => performance.eventLoopUtilization().active,
  machineIdleMs,
  memory: () => ({ usableBytes: machineMemory().usableBytes, heapBytes: heapLimitBytes() }),
  watchProcess: (registry, dir, onSample) => {
    const endMetrics = collectProcessMetrics(registry);
    const sampleDisk = diskSpace(registry, dir);
    let dueMs = monotonic();
    let intervalMs = SAMPLE_INTERVAL_MS;
    let lastBusyMs = 0;
    let timer: ReturnType<typeof setTimeout>;
    const tick = () => {
      const nowMs = monotonic();
      sampleDisk();
      const { user, system } = process.cpuUsage();
      const { active: loopBusyMs } = performance.eventLoopUtilization();
      // Reading the times of all cores is too costly for an idle node.
      const isBusy = loopBusyMs - lastBusyMs > intervalMs / 2;
      lastBusyMs = loopBusyMs;
      const hasProblems = onSample({
        lateMs: Math.max(0, nowMs - dueMs),
        cpuSeconds: (user + system) / 1e6,
        memoryBytes: nodeProcessReaders.memory().rss,
        heapUsedBytes: heapUsedBytes(),
        ...(isBusy && { cpu: cpuTimes(loopBusyMs, (user + system) / 1e3) }),
      });
      intervalMs = hasProblems ? PROBLEM_INTERVAL_MS : SAMPLE_INTERVAL_MS;
      dueMs = nowMs + intervalMs;
      timer = setTimeout(tick, intervalMs).unref();
    };
    tick();
    return () => {
      endMetrics();
      clearTimeout(timer);
    };
  },
};
