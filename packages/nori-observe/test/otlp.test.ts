// Exports to a mock collector, and decodes the requests with OpenTelemetry's published message types.
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterEach, expect, test } from 'vitest';
import { formatTraceparent, MetricRegistry, parseTraceparent } from '../src/index.js';
import { OtlpLogsExporter, OtlpMetricsExporter, OtlpSpansExporter, otlpFromEnvironment } from '../src/otlp.js';

const require = createRequire(import.meta.url);
const published = require(join(dirname(require.resolve('@opentelemetry/otlp-transformer')), 'generated/root.js'))
  .opentelemetry.proto.collector;
const read = (message: typeof published, bytes: Uint8Array) =>
  message.toObject(message.decode(bytes), { longs: Number, bytes: String, defaults: false });
const decoded = (bytes: Uint8Array) => read(published.metrics.v1.ExportMetricsServiceRequest, bytes);

const linesOf = ({ body }: Received) => read(published.logs.v1.ExportLogsServiceRequest, body).resourceLogs;

interface Received {
  readonly path: string | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end();
});

/** A collector that first responds with the statuses in `answers`. */
const collector = async (...answers: number[]) => {
  const received: Received[] = [];
  const server = createServer(async (request, response) => {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    received.push({ path: request.url, headers: request.headers, body: Buffer.concat(chunks) });
    response.writeHead(answers.shift() ?? 200).end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  ends.push(() => {
    server.closeAllConnections();
    return new Promise((resolve) => server.close(resolve));
  });
  return { received, base: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
};

test('exports counters, gauges and histograms with exemplars under the requested names', async () => {
  const { received, base } = await collector();
  const registry = new MetricRegistry();
  registry.counter('done_total', { status: 'ok' }, { help: 'Done.' }).inc(3);
  registry.gauge('level_bytes').set(-1.5);
  const histogram = registry.histogram('latency_seconds', { operation: 'put' }, { buckets: [0.5, 1] });
  histogram.observe(0.25);
  histogram.observe(0.75, { traceId: '0af7651916cd43dd8448eb211c80319c', spanId: 'b7ad6b7169203331' });
  const exporter = new OtlpMetricsExporter(registry, {
    ...{ url: `${base}/v1/metrics`, headers: { 'api-key': 'k' }, compress: true },
    ...{ resource: { 'service.name': 'shop' }, namesOf: (name) => [`x_${name}`] },
  });
  await exporter.stop();
  expect(received).toHaveLength(1);
  const [{ path, headers, body }] = received as [Received];
  expect([path, headers['api-key'], headers['content-type']]).toEqual(['/v1/metrics', 'k', 'application/x-protobuf']);
  const [{ resource, scopeMetrics }] = decoded(gunzipSync(body)).resourceMetrics;
  const attribute = (key: string, stringValue: string) => ({ key, value: { stringValue } });
  expect(resource).toEqual({ attributes: [attribute('service.name', 'shop')] });
  const [done, latency, level] = scopeMetrics[0].metrics;
  expect(done).toMatchObject({
    name: 'x_done',
    description: 'Done.',
    sum: { aggregationTemporality: 2, isMonotonic: true },
  });
  expect(done.sum.dataPoints).toMatchObject([{ asDouble: 3, attributes: [attribute('status', 'ok')] }]);
  const [point] = latency.histogram.dataPoints;
  expect(latency).toMatchObject({ name: 'x_latency_seconds', unit: 's', histogram: { aggregationTemporality: 2 } });
  expect(point).toMatchObject({ count: 2, sum: 1, bucketCounts: [1, 1, 0], explicitBounds: [0.5, 1] });
  expect(point.timeUnixNano).toBeGreaterThanOrEqual(point.startTimeUnixNano);
  expect(Math.abs(point.timeUnixNano / 1e6 - Date.now())).toBeLessThan(60_000);
  const [{ traceId, spanId, asDouble }] = point.exemplars;
  expect([
    Buffer.from(traceId, 'base64').toString('hex'),
    Buffer.from(spanId, 'base64').toString('hex'),
    asDouble,
  ]).toEqual([...['0af7651916cd43dd8448eb211c80319c', 'b7ad6b7169203331'], 0.75]);
  expect(level).toMatchObject({ name: 'x_level_bytes', unit: 'By', gauge: { dataPoints: [{ asDouble: -1.5 }] } });
});

test('reports an unavailable collector once, and exports everything when it returns', async () => {
  const { received, base } = await collector(503, 503, 200, 503);
  const registry = new MetricRegistry();
  const counter = registry.counter('done_total');
  const failures: string[] = [];
  const url = `${base}/v1/metrics`;
  const exporter = new OtlpMetricsExporter(registry, { url, onFailure: ({ message }) => failures.push(message) });
  for (let i = 0; i < 4; i++) {
    counter.inc();
    await exporter.flush();
  }
  expect(failures).toHaveLength(2);
  expect(failures[0]).toBe(`Metrics cannot be sent to ${url}: HTTP 503 Service Unavailable`);
  const [point] = decoded(received[2]!.body).resourceMetrics[0].scopeMetrics[0].metrics[0].sum.dataPoints;
  expect(point.asDouble).toBe(3);
  await exporter.stop();
});

test('exports spans in batches, with their parents', async () => {
  const { received, base } = await collector();
  const exporter = new OtlpSpansExporter({ url: `${base}/v1/traces`, batchMax: 2, queueMax: 3, delayMs: 10 });
  const traceId = '0af7651916cd43dd8448eb211c80319c';
  const span = { traceId, kind: 'internal', startMs: 1_700_000_000_000.5, endMs: 1_700_000_000_001 } as const;
  exporter.add({
    ...span,
    spanId: 'b7ad6b7169203331',
    name: 'put',
    kind: 'server',
    attributes: { shard: 7, node: 'n1' },
  });
  await expect.poll(() => received.length).toBe(1);
  const [{ scopeSpans }] = read(published.trace.v1.ExportTraceServiceRequest, received[0]!.body).resourceSpans;
  const hex = (text: string) => Buffer.from(text, 'base64').toString('hex');
  const [put] = scopeSpans[0].spans;
  expect([hex(put.traceId), hex(put.spanId), put.parentSpanId]).toEqual([traceId, 'b7ad6b7169203331', undefined]);
  expect(put).toMatchObject({ name: 'put', kind: 2, startTimeUnixNano: 1_700_000_000_000_500_000 });
  expect(put.attributes).toEqual([
    { key: 'shard', value: { doubleValue: 7 } },
    { key: 'node', value: { stringValue: 'n1' } },
  ]);
  const parentSpanId = 'b7ad6b7169203331';
  for (let i = 0; i < 6; i++) {
    exporter.add({ ...span, parentSpanId, spanId: `000000000000000${i + 1}`, name: 'wait', error: 'no' });
  }
  await exporter.flush();
  const spans = received
    .slice(1)
    .flatMap(
      ({ body }) => read(published.trace.v1.ExportTraceServiceRequest, body).resourceSpans[0].scopeSpans[0].spans,
    );
  expect(spans.length + exporter.dropped).toBe(6);
  expect(exporter.dropped).toBeGreaterThan(0);
  expect(hex(spans[0].parentSpanId)).toBe(parentSpanId);
  expect(spans[0]).toMatchObject({ status: { code: 2, message: 'no' } });
});

test('exports log records with severity and trace', async () => {
  const { received, base } = await collector();
  const exporter = new OtlpLogsExporter({ url: `${base}/v1/logs`, resource: { 'service.name': 'shop' } });
  const [traceId, spanId] = ['0af7651916cd43dd8448eb211c80319c', 'b7ad6b7169203331'];
  const atMs = 1_700_000_000_000;
  exporter.add({ atMs, severity: 'info', body: 'Opened' });
  const attributes = { shard: 7, file: 'a', isLate: true, isNew: false };
  exporter.add({ atMs, severity: 'warn', body: 'Slow', attributes, traceId, spanId });
  await exporter.flush();
  expect(received.map(({ path }) => path)).toEqual(['/v1/logs']);
  const [{ resource, scopeLogs }] = linesOf(received[0]!);
  expect(resource.attributes).toEqual([{ key: 'service.name', value: { stringValue: 'shop' } }]);
  const time = { timeUnixNano: atMs * 1e6, observedTimeUnixNano: atMs * 1e6 };
  const base64 = (text: string) => Buffer.from(text, 'hex').toString('base64');
  expect(scopeLogs[0].logRecords).toEqual([
    { ...time, severityNumber: 9, severityText: 'info', body: { stringValue: 'Opened' } },
    {
      ...{ ...time, severityNumber: 13, severityText: 'warn', body: { stringValue: 'Slow' } },
      ...{ traceId: base64(traceId), spanId: base64(spanId) },
      attributes: [
        { key: 'shard', value: { doubleValue: 7 } },
        { key: 'file', value: { stringValue: 'a' } },
        { key: 'isLate', value: { boolValue: true } },
        { key: 'isNew', value: { boolValue: false } },
      ],
    },
  ]);
});

test('retries retryable failures in order within the queue limit, and drops rejected batches', async () => {
  const { received, base } = await collector(503, 429, 200, 400);
  const failures: string[] = [];
  const exporter = new OtlpLogsExporter({
    ...{ url: `${base}/v1/logs`, delayMs: 5, batchMax: 2, queueMax: 3 },
    onFailure: ({ message }) => failures.push(message),
  });
  const add = (body: string) => exporter.add({ atMs: 0, severity: 'info', body });
  for (const body of ['1', '2', '3', 'no room']) add(body);
  await expect.poll(() => received.length).toBe(4);
  const bodies = received.map((request) =>
    linesOf(request)[0].scopeLogs[0].logRecords.map((line: { body: { stringValue: string } }) => line.body.stringValue),
  );
  expect(bodies).toEqual([['1', '2'], ['1', '2'], ['1', '2'], ['3']]);
  await exporter.flush();
  add('5');
  await exporter.flush();
  expect([received.length, exporter.dropped]).toEqual([5, 1]);
  expect(failures).toEqual([expect.stringContaining('503'), expect.stringContaining('400')]);
});

test('an unresponsive collector does not block shutdown', async () => {
  const arrived: string[] = [];
  const server = createServer((request) => void arrived.push(request.url!));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const metrics = new OtlpMetricsExporter(new MetricRegistry(), { url: `${url}/metrics`, intervalMs: 1 });
  const logs = new OtlpLogsExporter({ url: `${url}/logs`, delayMs: 1 });
  logs.add({ atMs: 0, severity: 'info', body: 'a' });
  await expect.poll(() => arrived.toSorted()).toEqual(['/logs', '/metrics']);
  const startMs = performance.now();
  await Promise.all([metrics.stop(20), logs.flush(20)]);
  expect(performance.now() - startMs).toBeLessThan(5000);
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

test('parses the traceparent header', () => {
  const text = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
  const context = parseTraceparent(` ${text} `)!;
  expect(context).toMatchObject({ spanId: 'b7ad6b7169203331', isSampled: true });
  expect(formatTraceparent(context)).toBe(text);
  expect(parseTraceparent(`${text.slice(0, -2)}00`)?.isSampled).toBe(false);
  expect(parseTraceparent(`${text.replace(/^00/, '07')}-more`)?.isSampled).toBe(true);
  const zero = (length: number) => '0'.repeat(length);
  for (const none of [
    ...[undefined, '', 'x', `${text}-more`, text.replace(/^00/, 'ff'), text.toUpperCase()],
    ...[`00-${zero(32)}-b7ad6b7169203331-01`, `00-0af7651916cd43dd8448eb211c80319c-${zero(16)}-01`],
  ]) {
    expect(parseTraceparent(none), none).toBeUndefined();
  }
});

test('parses the OTEL_* variables leniently', () => {
  const read = (environment: Record<string, string>) => otlpFromEnvironment(environment);
  expect(read({})).toEqual({
    metrics: undefined,
    traces: undefined,
    logs: undefined,
    sampling: undefined,
    problems: [],
  });
  expect(read({ OTEL_SERVICE_NAME: 'a' }).metrics).toBeUndefined();
  const full = read({
    OTEL_EXPORTER_OTLP_ENDPOINT: ' "http://collector:4318/"\r',
    OTEL_EXPORTER_OTLP_HEADERS: 'api-key=a%20b, x=1=2',
    OTEL_EXPORTER_OTLP_TRACES_HEADERS: 'x=2',
    OTEL_RESOURCE_ATTRIBUTES: 'deployment.environment=prod,service.name=ignored',
    OTEL_SERVICE_NAME: 'shop',
    OTEL_METRIC_EXPORT_INTERVAL: '5000',
    OTEL_EXPORTER_OTLP_COMPRESSION: 'GZIP',
    OTEL_EXPORTER_OTLP_LOGS_TIMEOUT: '3000',
    OTEL_BLRP_MAX_EXPORT_BATCH_SIZE: '10',
    OTEL_TRACES_SAMPLER: 'ParentBased_TraceIdRatio',
    OTEL_TRACES_SAMPLER_ARG: '0.25',
  });
  expect(full.problems).toEqual([]);
  const common = {
    compress: true,
    timeoutMs: 10_000,
    resource: { 'deployment.environment': 'prod', 'service.name': 'shop' },
  };
  const headers = { 'api-key': 'a b', x: '1=2' };
  expect(full.metrics).toEqual({ ...common, headers, url: 'http://collector:4318/v1/metrics', intervalMs: 5000 });
  expect(full.traces).toMatchObject({ ...common, headers: { x: '2' }, url: 'http://collector:4318/v1/traces' });
  const own = { url: 'http://collector:4318/v1/logs', delayMs: 1000, batchMax: 10, queueMax: 2048 };
  expect(full.logs).toEqual({ ...common, headers, ...own, timeoutMs: 3000 });
  expect(full.sampling).toEqual({ ratio: 0.25, followsParent: true });
  const endpoint = { OTEL_EXPORTER_OTLP_METRICS_ENDPOINT: 'https://c/own/path' };
  expect(read(endpoint)).toMatchObject({ metrics: { url: 'https://c/own/path' }, traces: undefined });
  expect(read({ OTEL_METRICS_EXPORTER: 'otlp' }).metrics?.url).toBe('http://localhost:4318/v1/metrics');
  for (const off of [
    { OTEL_SDK_DISABLED: 'TRUE' },
    { OTEL_METRICS_EXPORTER: 'none' },
    { OTEL_METRICS_EXPORTER: 'prometheus' },
  ]) {
    expect(read({ ...endpoint, ...off }).metrics).toBeUndefined();
  }
  expect(read({ OTEL_EXPORTER_OTLP_LOGS_ENDPOINT: 'http://c/x' })).toMatchObject({
    metrics: undefined,
    logs: { url: 'http://c/x' },
  });
  expect(read({ OTEL_EXPORTER_OTLP_ENDPOINT: 'http://c', OTEL_LOGS_EXPORTER: 'none' }).logs).toBeUndefined();
  const wrong = read({ OTEL_EXPORTER_OTLP_ENDPOINT: 'collector:4317', OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' });
  expect([wrong.metrics, wrong.problems]).toEqual([
    undefined,
    [expect.stringContaining('OTEL_EXPORTER_OTLP_ENDPOINT')],
  ]);
  const late = read({ ...endpoint, OTEL_METRIC_EXPORT_INTERVAL: '1m', OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' });
  expect([late.metrics?.intervalMs, late.problems.length]).toEqual([60_000, 2]);
  const odd = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://c', OTEL_TRACES_SAMPLER: 'traceidratio' };
  expect(read({ ...odd, OTEL_TRACES_SAMPLER_ARG: '5%' })).toMatchObject({
    sampling: undefined,
    problems: [expect.any(String)],
  });
});
