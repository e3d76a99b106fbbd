// `nori-observe/process`: memory, CPU, event loop and garbage collection metrics. Requires Node.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { monitorEventLoopDelay, PerformanceObserver } from 'node:perf_hooks';
import type { MetricRegistry } from './metric-registry.js';
import { now } from './time.js';

/** Event loop lag since the previous read, in seconds. */
export interface EventLoopDelay {
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** Data sources of {@link collectProcessMetrics}. Tests and simulations replace them. */
export interface ProcessReaders {
  /** Bytes. */
  memory(): { rss: number; heapUsed: number; heapTotal: number; external: number };
  /** CPU time since the start of the process, in seconds. */
  cpuSeconds(): number;
  /** When the process started, in seconds since the epoch. */
  startTimeSeconds(): number;
  /** The number of open file descriptors. Undefined if it cannot be read, as on systems other than Linux. */
  openFiles?(): number | undefined;
  /** The current limit on file descriptors. Undefined if it cannot be read. */
  openFilesMax?(): number | undefined;
  /** Starts measuring the event loop. */
  eventLoop(): { read(): EventLoopDelay; stop(): void };
  /** Calls `onPause` with the duration of each garbage collection in seconds. */
  garbageCollection(onPause: (seconds: number) => void): { stop(): void };
}

/** Event loop sampling interval. Each sample wakes the process: 10 ms costs 1% of a core, and 50 ms 0.3%. */
const LOOP_PROBE_MS = 50;

/** A read of /proc fails on other systems, and while the process is at its limit of open files. */
const unlessFailing = <T>(read: () => T): T | undefined => {
  try {
    return read();
  } catch {
    return undefined;
  }
};

let lastMemory: ReturnType<ProcessReaders['memory']> = { rss: 0, heapUsed: 0, heapTotal: 0, external: 0 };

/** Readers of this process. At its limit of open files, `memory` repeats its last result. */
export const nodeProcessReaders: Required<ProcessReaders> = {
  memory: () => (lastMemory = unlessFailing(() => process.memoryUsage()) ?? lastMemory),
  // From Linux 6.2 on, the size is the count. A listing includes its own descriptor.
  openFiles: () => unlessFailing(() => statSync('/proc/self/fd').size || readdirSync('/proc/self/fd').length - 1),
  openFilesMax: () =>
    unlessFailing(() => Number(/^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1])) ||
    undefined,
  cpuSeconds: () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  },
  startTimeSeconds: () => Math.round(now() / 1000 - process.uptime()),
  eventLoop: () => {
    const delay = monitorEventLoopDelay({ resolution: LOOP_PROBE_MS });
    delay.enable();
    // The histogram records whole intervals between samples, so subtract the expected interval.
    const late = (nanoseconds: number): number => Math.max(0, nanoseconds / 1e9 - LOOP_PROBE_MS / 1000);
    return {
      read: () => {
        const seen = { p50: late(delay.percentile(50)), p99: late(delay.percentile(99)), max: late(delay.max) };
        delay.reset();
        return seen;
      },
      stop: () => delay.disable(),
    };
  },
  garbageCollection: (onPause) => {
    const observer = new PerformanceObserver((list) => {
      for (const entry of list.getEntries()) onPause(entry.duration / 1000);
    });
    observer.observe({ entryTypes: ['gc'] });
    return { stop: () => observer.disconnect() };
  },
};

/**
 * Adds `process_*` and `nodejs_*` metrics to a registry. They are sampled at each snapshot, and event loop lag covers
 * the time since the previous snapshot.
 * @returns a function that stops the collection
 */
export function collectProcessMetrics(registry: MetricRegistry, readers: Partial<ProcessReaders> = {}): () => void {
  const read: ProcessReaders = { ...nodeProcessReaders, ...readers };
  const gauge = (name: string, help: string) => registry.gauge(name, undefined, { help });

  const resident = gauge('process_resident_memory_bytes', 'Resident memory size of the process.');
  const heapUsed = gauge('nodejs_heap_size_used_bytes', 'V8 heap in use.');
  const heapTotal = gauge('nodejs_heap_size_total_bytes', 'V8 heap reserved.');
  const external = gauge(
    'nodejs_external_memory_bytes',
    'Memory used by buffers and other objects outside the V8 heap.',
  );
  const openFiles = gauge('process_open_fds', 'Open files and sockets of the process. 0 except on Linux.');
  const openFilesMax = gauge('process_max_fds', 'Limit of open files and sockets. 0 except on Linux.');
  const delayP50 = gauge('nodejs_eventloop_lag_p50_seconds', 'Median event loop lag since the last scrape.');
  const delayP99 = gauge(
    'nodejs_eventloop_lag_p99_seconds',
    '99th percentile of event loop lag since the last scrape.',
  );
  const delayMax = gauge('nodejs_eventloop_lag_max_seconds', 'Maximum event loop lag since the last scrape.');
  gauge('process_start_time_seconds', 'Process start time since the Unix epoch.').set(read.startTimeSeconds());
  const cpu = registry.counter('process_cpu_seconds_total', undefined, { help: 'CPU time, user and system.' });
  const pauses = registry.histogram('nodejs_gc_duration_seconds', undefined, {
    help: 'Garbage collection duration.',
    buckets: [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.5, 1],
  });

  let cpuSeen = 0;
  const eventLoop = read.eventLoop();
  const collections = read.garbageCollection((seconds) => pauses.observe(seconds));
  const endCollect = registry.onCollect(() => {
    const memory = read.memory();
    resident.set(memory.rss);
    heapUsed.set(memory.heapUsed);
    heapTotal.set(memory.heapTotal);
    external.set(memory.external);
    const open = read.openFiles?.();
    const openMax = read.openFilesMax?.();
    if (open !== undefined) openFiles.set(open);
    if (openMax !== undefined) openFilesMax.set(openMax);
    const cpuNow = read.cpuSeconds();
    cpu.inc(Math.max(0, cpuNow - cpuSeen));
    cpuSeen = Math.max(cpuSeen, cpuNow);
    const delay = eventLoop.read();
    delayP50.set(delay.p50);
    delayP99.set(delay.p99);
    delayMax.set(delay.max);
  });
  return () => {
    endCollect();
    eventLoop.stop();
    collections.stop();
  };
}
