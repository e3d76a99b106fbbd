// The NodeHost of a real process.
import { performance } from 'node:perf_hooks';
import { collectProcessMetrics } from 'nori-observe/process';
import { clearTimeout, monotonic, setTimeout } from 'nori-observe/time';
import { TcpTransport } from 'nori-raft/tcp-transport';
import { SwimMembership } from '../adapters/membership/swim-membership.js';
import { diskSpace } from '../adapters/telemetry/disk-space.js';
import { Listeners } from './listeners.js';
import type { NodeHost } from './node-host.js';

/** Sampling more often would account for a tenth of an idle node's CPU time. */
const SAMPLE_INTERVAL_MS = 2000;

export const systemHost: NodeHost = {
  ports: (deps) => new Listeners(deps),
  membership: (options) => SwimMembership.start(options),
  peers: (options) => new TcpTransport(options),
  eventLoopBusyMs: () => performance.eventLoopUtilization().active,
  watchProcess: (registry, dir, onSample) => {
    const endMetrics = collectProcessMetrics(registry);
    const sampleDisk = diskSpace(registry, dir);
    let dueMs = monotonic();
    let timer: ReturnType<typeof setTimeout>;
    const tick = () => {
      const nowMs = monotonic();
      sampleDisk();
      const { user, system } = process.cpuUsage();
      onSample({
        lateMs: Math.max(0, nowMs - dueMs),
        cpuSeconds: (user + system) / 1e6,
        memoryBytes: process.memoryUsage.rss(),
      });
      dueMs = nowMs + SAMPLE_INTERVAL_MS;
      timer = setTimeout(tick, SAMPLE_INTERVAL_MS).unref();
    };
    tick();
    return () => {
      endMetrics();
      clearTimeout(timer);
    };
  },
};
