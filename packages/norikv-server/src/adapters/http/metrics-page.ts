// Renders `/metrics`. Metrics of the standalone packages get the prefix `norikv_`, which also replaces the node's
// legacy prefixes `kv_` and `nori_`.
import type { MetricRegistry } from 'nori-observe';
import {
  OPENMETRICS_CONTENT_TYPE,
  PROMETHEUS_CONTENT_TYPE,
  prefersOpenMetrics,
  renderOpenMetrics,
  renderPrometheus,
} from 'nori-observe/prometheus';
import type { MetricNames } from '../../config/node-config.js';
import type { MetricsPage } from '../../core/access/caller.js';

/** Names that are kept: already prefixed, or conventional ones that third-party dashboards expect. */
const GENERAL = /^(process|nodejs|norikv)_/;

/** Returns a metric's current name, given its legacy name. */
export const productName = (name: string): string =>
  GENERAL.test(name) ? name : `norikv_${name.replace(/^(kv|nori)_/, '')}`;

const bothNames = (name: string): readonly string[] => {
  const shown = productName(name);
  return shown === name ? [name] : [shown, name];
};

export const metricsPage = (registry: MetricRegistry, names: MetricNames = 'all'): MetricsPage => {
  const options = { namesOf: names === 'all' ? bothNames : (name: string) => [productName(name)] };
  return (accept) =>
    prefersOpenMetrics(accept)
      ? { contentType: OPENMETRICS_CONTENT_TYPE, text: renderOpenMetrics(registry, options) }
      : { contentType: PROMETHEUS_CONTENT_TYPE, text: renderPrometheus(registry, options) };
};
