import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics';
import client from 'prom-client';
import { expect, test } from 'vitest';
import { InstanceMeter, MetricRegistry } from '../src/index.js';
import { openTelemetryMeter } from '../src/opentelemetry.js';
import { promClientMeter } from '../src/prom-client.js';

test('a gauge that does not change is in every delta export', async () => {
  const exporter = new InMemoryMetricExporter(AggregationTemporality.DELTA);
  const reader = new PeriodicExportingMetricReader({ exporter });
  const provider = new MeterProvider({ readers: [reader] });
  openTelemetryMeter(provider.getMeter('test')).gauge('files').set(3);
  for (const _ of [1, 2]) await reader.forceFlush();
  const values = exporter.getMetrics().map(({ scopeMetrics }) => scopeMetrics[0].metrics[0].dataPoints[0].value);
  await provider.shutdown();
  expect(values).toEqual([3, 3]);
});

test.each([
  ['a registry', new MetricRegistry()],
  ['an instance', new InstanceMeter(new MetricRegistry())],
  ['OpenTelemetry', openTelemetryMeter(new MeterProvider().getMeter('test'))],
  ['prom-client', promClientMeter(client, new client.Registry())],
])('%s refuses a value that is no number', (_, meter) => {
  const refusal = expect.objectContaining({ code: 'OBSERVE_INVALID_VALUE' });
  for (const value of [{ queue: 'a' }, '3', undefined]) {
    expect(() => meter.gauge('files').set(value)).toThrow(refusal);
    expect(() => meter.gauge('files').add(value)).toThrow(refusal);
    expect(() => meter.histogram('sizes').observe(value)).toThrow(refusal);
  }
});
