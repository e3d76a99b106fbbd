// The OpenMetrics 1.0 text format. Unlike the Prometheus format it has exemplars, names a counter family without
// `_total`, declares units, writes bucket bounds in a canonical form, and ends with `# EOF`.
import { checkOptions } from './check-options.js';
import {
  escapeLabelValue,
  escapeText,
  type RenderOptions,
  renderLabels,
  renderNumber,
  shownMetrics,
} from './exposition.js';
import type { ExemplarSnapshot, HistogramSeries, MetricRegistry, MetricSnapshot } from './metric-registry.js';

/** The Content-Type to serve {@link renderOpenMetrics} with. */
export const OPENMETRICS_CONTENT_TYPE = 'application/openmetrics-text; version=1.0.0; charset=utf-8';

const TOTAL = '_total';
const UNIT = /_(seconds|bytes)$/;

/** Renders all metrics as OpenMetrics text, including histogram exemplars. */
export function renderOpenMetrics(registry: Pick<MetricRegistry, 'snapshot'>, options: RenderOptions = {}): string {
  checkOptions('renderOpenMetrics', options, ['namesOf']);
  const lines: string[] = [];
  for (const metric of shownMetrics(registry, options)) renderMetric(metric, lines);
  lines.push('# EOF');
  return `${lines.join('\n')}\n`;
}

function renderMetric(metric: MetricSnapshot, lines: string[]): void {
  const isCounter = metric.type === 'counter';
  const name = isCounter && metric.name.endsWith(TOTAL) ? metric.name.slice(0, -TOTAL.length) : metric.name;
  lines.push(`# TYPE ${name} ${metric.type}`);
  const unit = UNIT.exec(name)?.[1];
  if (unit !== undefined) lines.push(`# UNIT ${name} ${unit}`);
  if (metric.help !== '') lines.push(`# HELP ${name} ${escapeLabelValue(metric.help)}`);
  if (metric.type === 'histogram') {
    for (const series of metric.series) renderHistogram(name, metric.bounds, series, lines);
    return;
  }
  const sample = isCounter ? name + TOTAL : name;
  for (const { labels, value } of metric.series) lines.push(`${sample}${renderLabels(labels)} ${renderNumber(value)}`);
}

function renderHistogram(name: string, bounds: readonly number[], series: HistogramSeries, lines: string[]): void {
  const { labels, bucketCounts, count, sum, exemplars } = series;
  let cumulative = 0;
  for (let i = 0; i <= bounds.length; i++) {
    cumulative += bucketCounts[i]!;
    const le = i === bounds.length ? '+Inf' : canonical(bounds[i]!);
    lines.push(`${name}_bucket${renderLabels(labels, le)} ${cumulative}${renderExemplar(exemplars?.[i])}`);
  }
  lines.push(`${name}_count${renderLabels(labels)} ${count}`);
  lines.push(`${name}_sum${renderLabels(labels)} ${renderNumber(sum)}`);
}

const renderExemplar = (exemplar: ExemplarSnapshot | undefined): string => {
  if (exemplar === undefined) return '';
  const { traceId, spanId, value, atMs } = exemplar;
  const labels = `trace_id="${escapeText(traceId)}",span_id="${escapeText(spanId)}"`;
  return ` # {${labels}} ${renderNumber(value)} ${(atMs / 1000).toFixed(3)}`;
};

/**
 * Canonical form of a bucket bound: Go's `%g`, with `.0` after an integer. `1` and `1.0` would be different series, and
 * so would `0.00005` and `5e-05`.
 */
const canonical = (bound: number): string => {
  const size = Math.abs(bound);
  if (size !== 0 && (size < 1e-4 || size >= 1e6)) return bound.toExponential().replace(/(?<=e[+-])\d$/, '0$&');
  return Number.isInteger(bound) ? `${bound}.0` : String(bound);
};

/** True if an `Accept` header ranks OpenMetrics at least as high as the Prometheus text format. */
export function prefersOpenMetrics(accept: string | undefined): boolean {
  let openMetrics = 0;
  let text = 0;
  for (const part of (accept ?? '').toLowerCase().split(',')) {
    const [type, ...parameters] = part.split(';').map((piece) => piece.trim());
    const quality = parameters.find((parameter) => parameter.startsWith('q='));
    const weight = quality === undefined ? 1 : Number(quality.slice(2));
    if (!(weight > 0)) continue;
    if (type === 'application/openmetrics-text') openMetrics = Math.max(openMetrics, weight);
    else if (type === 'text/plain') text = Math.max(text, weight);
  }
  return openMetrics > 0 && openMetrics >= text;
}
