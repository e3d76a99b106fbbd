// Tests the adapters against the published prom-client and OpenTelemetry SDK packages.
import { metrics } from '@opentelemetry/api';
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics';
import client from 'prom-client';
import { describe, expect, test } from 'vitest';
import { InstanceMeter, type Meter, withLabels } from '../src/index.js';
import { openTelemetryMeter } from '../src/opentelemetry.js';
import { promClientMeter } from '../src/prom-client.js';

/** Two components that have the same metrics, as two databases of a process. */
const measure = (meter: Meter): void => {
  for (const amount of [1, 2]) {
    const labels = { result: 'ok' };
    const jobs = meter.counter('jobs_total', labels, { help: 'Jobs done.' });
    jobs.inc();
    jobs.inc(amount);
    meter.counter('jobs_total', { result: 'failed' });
    const waiting = meter.gauge('jobs_waiting');
    waiting.add(amount);
    waiting.add(-1);
    meter.gauge('queue_size_bytes', { queue: 'a' }).set(amount * 10);
    const sizes = meter.histogram('job_size_bytes', labels, { buckets: [1, 2] });
    for (const size of [1, 1.5, 3, Number.NaN, Number.POSITIVE_INFINITY]) sizes.observe(size);
    meter.histogram('job_duration_seconds').observe(0.0002, { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16) });
  }
  expect(meter.wantsEvents).toBe(false);
  meter.event({ type: 'wal.segment_rotated', atMs: 0, segment: 1 });
};

describe('prom-client', () => {
  test('records into the given registry, with labels and buckets', async () => {
    const register = new client.Registry();
    measure(promClientMeter(client, register));
    const text = await register.metrics();
    for (const line of [
      '# HELP jobs_total Jobs done.',
      'jobs_total{result="ok"} 5',
      'jobs_total{result="failed"} 0',
      'jobs_waiting 1',
      'queue_size_bytes{queue="a"} 20',
      'job_size_bytes_bucket{le="1",result="ok"} 2',
      'job_size_bytes_bucket{le="2",result="ok"} 4',
      'job_size_bytes_bucket{le="+Inf",result="ok"} 6',
      'job_size_bytes_sum{result="ok"} 11',
      'job_duration_seconds_bucket{le="0.0001"} 0',
      'job_duration_seconds_bucket{le="0.00025"} 2',
    ]) {
      expect(`\n${text}`).toContain(`\n${line}\n`);
    }
  });

  test('uses the global registry by default, also from two meters', async () => {
    promClientMeter(client).counter('once_total').inc();
    promClientMeter(client).counter('once_total').inc();
    expect(await client.register.getSingleMetricAsString('once_total')).toContain('\nonce_total 2');
    expect(() => promClientMeter(client).gauge('once_total')).toThrow(/already been registered/);
  });
});

test('the OpenTelemetry SDK receives the metrics with attributes, units and buckets', async () => {
  const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE);
  const provider = new MeterProvider({ readers: [new PeriodicExportingMetricReader({ exporter })] });
  metrics.setGlobalMeterProvider(provider);
  measure(openTelemetryMeter(metrics.getMeter('jobs')));
  await provider.forceFlush();
  const exported = exporter.getMetrics()[0]!.scopeMetrics[0]!.metrics.map(({ descriptor, dataPoints }) => ({
    name: descriptor.name,
    unit: descriptor.unit,
    points: dataPoints.map(({ attributes, value }) => [attributes, value]),
  }));
  await provider.shutdown();
  metrics.disable();
  expect(exported).toMatchObject([
    {
      name: 'jobs',
      points: [
        [{ result: 'ok' }, 5],
        [{ result: 'failed' }, 0],
      ],
    },
    { name: 'jobs_waiting', points: [[{}, 1]] },
    { name: 'queue_size_bytes', unit: 'By', points: [[{ queue: 'a' }, 20]] },
    {
      name: 'job_size_bytes',
      points: [[{ result: 'ok' }, { buckets: { boundaries: [1, 2], counts: [2, 2, 2] }, count: 6, sum: 11 }]],
    },
    { name: 'job_duration_seconds', unit: 's', points: [[{}, { count: 2 }]] },
  ]);
});

test('the gauges of instances add up, also through separate adapters, unless labels separate them', async () => {
  const register = new client.Registry();
  const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE);
  const provider = new MeterProvider({ readers: [new PeriodicExportingMetricReader({ exporter })] });
  for (const adapter of [() => promClientMeter(client, register), () => openTelemetryMeter(provider.getMeter('m'))]) {
    for (const [log, files] of [
      ['a', 17],
      ['a', 1],
      ['b', 5],
    ])
      new InstanceMeter(withLabels(adapter(), { log })).gauge('files').set(files);
  }
  expect(await register.metrics()).toContain('files{log="a"} 18\nfiles{log="b"} 5');
  await provider.forceFlush();
  expect(exporter.getMetrics()[0].scopeMetrics[0].metrics[0].dataPoints.map(({ value }) => value)).toEqual([18, 5]);
  await provider.shutdown();
});
