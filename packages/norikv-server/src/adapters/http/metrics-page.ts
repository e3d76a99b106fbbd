// Renders `/metrics`. Metrics of the standalone packages get the prefix `norikv_`, which also replaces the node's
// internal prefixes `kv_` and `nori_`.
import type { MetricRegistry, MetricSnapshot } from 'nori-observe';
import {
  OPENMETRICS_CONTENT_TYPE,
  PROMETHEUS_CONTENT_TYPE,
  prefersOpenMetrics,
  renderOpenMetrics,
  renderPrometheus,
} from 'nori-observe/prometheus';
import type { MetricsPage } from '../../core/access/caller.js';
import type { WorkerLink } from '../process/worker-link.js';

/** Names that are kept: already prefixed, or conventional ones that third-party dashboards expect. */
const GENERAL = /^(process|nodejs|norikv)_/;

/** Returns the name under which a registered metric is served. */
export const productName = (name: string): string =>
  GENERAL.test(name) ? name : `norikv_${name.replace(/^(kv|nori)_/, '')}`;

type Series = MetricSnapshot['series'][number];

/** The series of all workers, with the label `worker`. */
const combine = (byWorker: ReadonlyMap<number, readonly MetricSnapshot[]>): Pick<MetricRegistry, 'snapshot'> => {
  const combined = new Map<string, MetricSnapshot>();
  for (const [worker, metrics] of byWorker) {
    for (const metric of metrics) {
      const own = metric.series.map((each): Series => ({ ...each, labels: [...each.labels, ['worker', `${worker}`]] }));
      const series = [...(combined.get(metric.name)?.series ?? []), ...own];
      combined.set(metric.name, { ...metric, series } as MetricSnapshot);
    }
  }
  return { snapshot: () => [...combined.values()] };
};

/** @param link if the node has a supervisor */
export const metricsPage = (own: MetricRegistry, link?: Pick<WorkerLink, 'metrics'>): MetricsPage => {
  const options = { namesOf: (name: string) => [productName(name)] };
  return async (accept) => {
    const registry = link === undefined ? own : combine(await link.metrics());
    return prefersOpenMetrics(accept)
      ? { contentType: OPENMETRICS_CONTENT_TYPE, text: renderOpenMetrics(registry, options) }
      : { contentType: PROMETHEUS_CONTENT_TYPE, text: renderPrometheus(registry, options) };
  };
};
