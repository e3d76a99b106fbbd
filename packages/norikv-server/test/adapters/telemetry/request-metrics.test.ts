import { MetricRegistry } from 'nori-observe';
import { ERROR_TABLE, OPERATION_KIND, OPERATIONS } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { RequestMetrics, statusOfError } from '../../../src/adapters/telemetry/request-metrics.js';

const seriesOf = (registry: MetricRegistry, name: string) =>
  registry.snapshot().find((metric) => metric.name === name)?.series ?? [];

test('every counter starts at 0, so that the first error is an increase', () => {
  const registry = new MetricRegistry();
  const metrics = new RequestMetrics(registry);
  const outcomes = Object.keys(ERROR_TABLE).length + 2;
  const counters = seriesOf(registry, 'kv_requests_total');
  const operations = new Set(Object.values(OPERATIONS).map(({ label }) => label));
  expect([...operations]).toEqual(expect.arrayContaining(['get', 'put', 'delete', 'scan', 'txn']));
  expect(counters).toHaveLength(operations.size * outcomes);
  expect(counters.every((series) => 'value' in series && series.value === 0)).toBe(true);
  expect(seriesOf(registry, 'kv_request_duration_seconds')).toEqual([]);
  metrics.record(OPERATION_KIND.scan, statusOfError('CORRUPTION'), 0.5);
  const grown = seriesOf(registry, 'kv_requests_total').filter((series) => 'value' in series && series.value > 0);
  expect(grown.map(({ labels }) => Object.fromEntries(labels))).toEqual([{ operation: 'scan', status: 'CORRUPTION' }]);
  expect(seriesOf(registry, 'kv_request_duration_seconds')).toHaveLength(1);
});

test.each(Object.entries(OPERATIONS))('%s is counted under its label', (name, { label }) => {
  const registry = new MetricRegistry();
  new RequestMetrics(registry).record(OPERATION_KIND[name], 0, 0.5);
  const grown = seriesOf(registry, 'kv_requests_total').filter(({ value }) => value > 0);
  expect(grown.map(({ labels }) => Object.fromEntries(labels))).toEqual([{ operation: label, status: 'OK' }]);
});
