// Paired A/B comparison. The machine's speed varies, so only the ratio within each pair is meaningful.
import { stopServers } from './cluster/servers.mjs';
import { stopChildren } from './storage/children.mjs';

const FIGURES = {
  perSecond: 'operations/s',
  p50Ms: 'p50, ms',
  p95Ms: 'p95, ms',
  p99Ms: 'p99, ms',
  cpuMicros: 'node CPU per operation, µs',
};

export const mean = (values) => values.reduce((sum, value) => sum + value, 0) / values.length;
export const standardError = (values) => {
  const middle = mean(values);
  return Math.sqrt(mean(values.map((value) => (value - middle) ** 2)) / Math.max(1, values.length - 1));
};

/** The geometric mean of `b[i] / a[i]`, and its standard error. */
export const pairedRatio = (a, b) => {
  const logarithms = b.map((value, i) => Math.log(value / a[i]));
  const ratio = Math.exp(mean(logarithms));
  return { ratio, error: ratio * standardError(logarithms) };
};

/** CPU time per operation, given the processes' total CPU usage in `percent` of a core. */
export const cpuMicrosOf = (percent, perSecond) => (percent * 1e4) / perSecond;

/**
 * Formats B / A for each metric, as the geometric mean over all pairs with its standard error.
 * @param a results with the properties in FIGURES
 * @param b the same number of results
 */
export const compare = (a, b) =>
  Object.entries(FIGURES)
    .filter(([figure]) => a.every((result) => result[figure] !== undefined))
    .map(([figure, what]) => {
      const [ofA, ofB] = [a, b].map((list) => list.map((result) => result[figure]));
      const { ratio, error } = pairedRatio(ofA, ofB);
      return (
        `${what}: A ${mean(ofA).toFixed(2)}, B ${mean(ofB).toFixed(2)}; ` +
        `B / A ${ratio.toFixed(3)} ± ${error.toFixed(3)}\n`
      );
    })
    .join('');

/** Runs a comparison as a command: reports any error and stops all child processes. */
export const runComparison = async (name, main) => {
  // Servers are stopped by an `exit` handler, which does not run when a signal kills the process.
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
  try {
    await main();
  } catch (error) {
    process.stderr.write(`${name}: ${error.message}\n`);
    process.exitCode = 1;
  } finally {
    stopServers();
    stopChildren();
  }
};
