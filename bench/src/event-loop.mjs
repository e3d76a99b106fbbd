// Measures event loop lag in this process.
import { monitorEventLoopDelay } from 'node:perf_hooks';

/** Starts monitoring. The returned function stops it and gives the intervals of a 1 ms timer, in ms; idle is 1.1. */
export const watchEventLoop = () => {
  const histogram = monitorEventLoopDelay({ resolution: 1 });
  histogram.enable();
  return () => {
    histogram.disable();
    const ms = (percentile) => histogram.percentile(percentile) / 1e6;
    return { p50: ms(50), p99: ms(99), p999: ms(99.9), max: histogram.max / 1e6 };
  };
};
