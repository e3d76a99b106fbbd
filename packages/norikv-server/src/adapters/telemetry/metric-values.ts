// Numbers out of a node's own metrics, for those who watch how it does.
import type { MetricRegistry } from 'nori-observe';

type Labelled = { readonly labels: readonly (readonly [string, string])[] };

/** Returns the empty string if the label is absent. */
export const labelOf = ({ labels }: Labelled, name: string): string =>
  labels.find(([label]) => label === name)?.[1] ?? '';

/** Sums the `wanted` series of a counter or gauge. Returns 0 for an unknown metric. */
export const sumOf = (
  registry: MetricRegistry,
  name: string,
  wanted: (series: Labelled) => boolean = () => true,
): number => {
  const metric = registry.read(name);
  if (metric === undefined || metric.type === 'histogram') return 0;
  return metric.series.reduce((sum, series) => (wanted(series) ? sum + series.value : sum), 0);
};

/** Sums all series of a histogram. */
export const totalOf = (registry: MetricRegistry, name: string): { readonly count: number; readonly sum: number } => {
  const metric = registry.read(name);
  const total = { count: 0, sum: 0 };
  if (metric?.type !== 'histogram') return total;
  for (const { count, sum } of metric.series) {
    total.count += count;
    total.sum += sum;
  }
  return total;
};
