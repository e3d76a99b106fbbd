// A bench report as text.
import { formatTable } from '../output.js';
import type { BenchPlan } from './plan.js';
import { type BenchReport, formatCount } from './run.js';
import type { TargetsReport } from './run-targets.js';

const HEADER = ['OPERATION', 'COUNT', 'PER SECOND', 'P50', 'P95', 'P99', 'P99.9', 'MAX', 'ERRORS'];
const TARGETS_HEADER = ['TARGET', 'OFFERED/S', 'REACHED/S', 'P95', 'LIMIT', 'UNSTARTED', 'ERRORS', 'LAG', 'VERDICT'];
const GENERATOR_BUSY_PERCENT = 90;

/** Formats a table of operations, followed by any warnings. */
export const formatReport = (report: BenchReport): string => {
  const lines: string[] = [];
  if (report.preload !== undefined) {
    const { keys, seconds, throughputPerS } = report.preload;
    lines.push(`wrote ${formatCount(keys)} keys in ${seconds.toFixed(1)} s, ${formatCount(throughputPerS)}/s`);
  }
  const rows = Object.entries(report.operations).map(([operation, result]) => {
    const { p50, p95, p99, 'p99.9': p999, max } = result.latencyMs;
    return [
      operation,
      formatCount(result.count),
      formatCount(result.throughputPerS),
      ...[p50, p95, p99, p999, max].map((ms) => `${ms.toFixed(3)} ms`),
      formatErrors(result.errors, result.misses),
    ];
  });
  if (rows.length > 0) lines.push(formatTable([HEADER, ...rows]).trimEnd());
  if (report.unstarted > 0) {
    lines.push(`${formatCount(report.unstarted)} operations were not started: too many were in flight`);
  }
  if (report.generatorCpuPercent > GENERATOR_BUSY_PERCENT) {
    lines.push(`the benchmark used ${Math.round(report.generatorCpuPercent)} % of a core and may be the bottleneck`);
  }
  return withRemainingKeys(lines, report.plan);
};

export const formatTargets = ({ nodes, scale, threads, targets }: TargetsReport, plan: BenchPlan): string => {
  const rows = targets.map((result) => [
    result.name,
    formatCount(result.offeredPerS),
    formatCount(result.reachedPerS),
    result.p95Ms === null ? '-' : `${result.p95Ms.toFixed(3)} ms`,
    `${result.targetP95Ms} ms`,
    formatCount(result.unstarted),
    formatErrors(result.errors, 0),
    `${result.generatorLagMs.toFixed(1)} ms`,
    result.verdict,
  ]);
  const heading = `offered rate = target per node x nodes (${nodes}) x scale (${scale}); generator threads: ${threads}`;
  return withRemainingKeys([heading, formatTable([TARGETS_HEADER, ...rows]).trimEnd()], plan);
};

const withRemainingKeys = (lines: string[], plan: BenchPlan): string => {
  if (!plan.clean && (plan.preload || plan.mix.put > 0)) {
    const prefix = JSON.stringify(plan.keyPrefix);
    lines.push(
      `up to ${formatCount(plan.keys)} keys with the prefix ${prefix} remain; --clean deletes them after a run`,
    );
  }
  return `${lines.join('\n')}\n`;
};

const formatErrors = (errors: Readonly<Record<string, number>>, misses: number): string => {
  const parts = Object.entries(errors).map(([code, count]) => `${code} ${formatCount(count)}`);
  if (misses > 0) parts.push(`absent ${formatCount(misses)}`);
  return parts.length === 0 ? 'none' : parts.join(', ');
};
