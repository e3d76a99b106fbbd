// Helpers shared by the Prometheus and OpenMetrics text formats.
import type { MetricRegistry, MetricSnapshot } from './metric-registry.js';

/** Options of `renderPrometheus` and `renderOpenMetrics`. */
export interface RenderOptions {
  /** Maps a metric's name to the names it is exported under. An empty array omits it. Default: its own name. */
  readonly namesOf?: (name: string) => readonly string[];
}

/** Snapshots the registry, applies `namesOf`, and sorts by exported name. */
export const shownMetrics = (
  registry: Pick<MetricRegistry, 'snapshot'>,
  { namesOf }: RenderOptions,
): MetricSnapshot[] => {
  const metrics = registry.snapshot();
  if (namesOf === undefined) return metrics;
  const shown = metrics.flatMap((metric) => namesOf(metric.name).map((name) => ({ ...metric, name })));
  return shown.sort((a, b) => (a.name < b.name ? -1 : 1));
};

export const renderLabels = (labels: readonly (readonly [string, string])[], le?: string): string => {
  if (labels.length === 0 && le === undefined) return '';
  const parts = labels.map(([name, value]) => `${name}="${escapeLabelValue(value)}"`);
  if (le !== undefined) parts.push(`le="${le}"`);
  return `{${parts.join(',')}}`;
};

export const renderNumber = (value: number): string => {
  if (value === Infinity) return '+Inf';
  if (value === -Infinity) return '-Inf';
  return String(value);
};

export const escapeText = (text: string): string => text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n');

export const escapeLabelValue = (text: string): string => escapeText(text).replaceAll('"', '\\"');
