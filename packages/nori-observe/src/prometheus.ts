// The Prometheus text exposition format, version 0.0.4. Metrics are sorted by name and series by labels, so two scrapes
// of the same state are byte-identical.
import { checkOptions } from './check-options.js';
import { escapeText, type RenderOptions, renderLabels, renderNumber, shownMetrics } from './exposition.js';
import type { MetricRegistry, MetricSnapshot } from './metric-registry.js';

export type { RenderOptions } from './exposition.js';
export { OPENMETRICS_CONTENT_TYPE, prefersOpenMetrics, renderOpenMetrics } from './openmetrics.js';

/** The Content-Type to serve {@link renderPrometheus} with. */
export const PROMETHEUS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

/** Renders all metrics as Prometheus text, ending with a newline. Returns an empty string if there are none. */
export function renderPrometheus(registry: Pick<MetricRegistry, 'snapshot'>, options: RenderOptions = {}): string {
  checkOptions('renderPrometheus', options, ['namesOf']);
  const lines: string[] = [];
  for (const metric of shownMetrics(registry, options)) renderMetric(metric, lines);
  return lines.length === 0 ? '' : `${lines.join('\n')}\n`;
}

function renderMetric(metric: MetricSnapshot, lines: string[]): void {
  const { name } = metric;
  if (metric.help !== '') lines.push(`# HELP ${name} ${escapeText(metric.help)}`);
  lines.push(`# TYPE ${name} ${metric.type}`);
  if (metric.type !== 'histogram') {
    for (const { labels, value } of metric.series) lines.push(`${name}${renderLabels(labels)} ${renderNumber(value)}`);
    return;
  }
  for (const { labels, bucketCounts, count, sum } of metric.series) {
    let cumulative = 0;
    for (const [i, bound] of metric.bounds.entries()) {
      cumulative += bucketCounts[i]!;
      lines.push(`${name}_bucket${renderLabels(labels, renderNumber(bound))} ${cumulative}`);
    }
    lines.push(`${name}_bucket${renderLabels(labels, '+Inf')} ${count}`);
    lines.push(`${name}_sum${renderLabels(labels)} ${renderNumber(sum)}`);
    lines.push(`${name}_count${renderLabels(labels)} ${count}`);
  }
}
