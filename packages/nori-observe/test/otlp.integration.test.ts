// Exports to a mock collector.
import { expect, onTestFinished, test } from 'vitest';
import { MetricRegistry } from '../src/index.js';
import { OtlpLogsExporter, type OtlpLogsOptions, OtlpMetricsExporter, OtlpSpansExporter } from '../src/otlp.js';
import { attributesOf, partialSuccess, type Reply, startCollector } from './mock-collector.js';

const [traceId, spanId] = ['0af7651916cd43dd8448eb211c80319c', 'b7ad6b7169203331'];
const SLOW = { timeout: 20_000 };

const collector = async (...replies: Reply[]) => {
  const started = await startCollector(replies);
  onTestFinished(started.close);
  return started;
};

/** A log exporter that records its failures and drops. */
const logsTo = (url: string, options: Partial<OtlpLogsOptions> = {}) => {
  const failures: string[] = [];
  const drops: string[] = [];
  const exporter = new OtlpLogsExporter({
    url,
    delayMs: 3_600_000,
    onFailure: ({ message }) => failures.push(message),
    onDrop: (count, reason) => drops.push(`${count} ${reason}`),
    ...options,
  });
  const add = (...bodies: string[]): void => {
    for (const body of bodies) exporter.add({ atMs: 0, severity: 'info', body });
  };
  return { exporter, failures, drops, add };
};

const respond =
  (status: number, body: string | Uint8Array = '', headers = {}): Reply =>
  (response) =>
    response.writeHead(status, headers).end(body);

test('exports counters, gauges and histograms with exemplars under the requested names', async () => {
  const { received, base } = await collector();
  const registry = new MetricRegistry();
  registry.counter('done_total', { status: 'ok' }, { help: 'Done.' }).inc(3);
  registry.gauge('level_bytes').set(-1.5);
  const histogram = registry.histogram('latency_seconds', { operation: 'put' }, { buckets: [0.5, 1] });
  histogram.observe(0.25);
  histogram.observe(0.75, { traceId, spanId });
  await new OtlpMetricsExporter(registry, {
    ...{ url: `${base}/v1/metrics`, headers: { 'api-key': 'k' }, compress: true },
    ...{ resource: { 'service.name': 'shop' }, namesOf: (name) => [`x_${name}`] },
  }).stop();
  const headers = {
    'api-key': 'k',
    'content-type': 'application/x-protobuf',
    'content-encoding': 'gzip',
    'user-agent': expect.stringMatching(/^nori-observe OTel-OTLP-Exporter-JavaScript\//),
  };
  expect(received).toMatchObject([{ url: '/v1/metrics', headers, resource: { 'service.name': 'shop' } }]);
  const [done, latency, level] = received[0]!.items;
  expect(done).toMatchObject({
    name: 'x_done',
    description: 'Done.',
    sum: { aggregationTemporality: 2, isMonotonic: true, dataPoints: [{ asDouble: 3 }] },
  });
  expect(attributesOf(done.sum.dataPoints[0])).toEqual({ status: 'ok' });
  const [point] = latency.histogram.dataPoints;
  expect(latency).toMatchObject({ name: 'x_latency_seconds', unit: 's', histogram: { aggregationTemporality: 2 } });
  expect(point).toMatchObject({ count: 2, sum: 1, bucketCounts: [1, 1, 0], explicitBounds: [0.5, 1] });
  expect(point.timeUnixNano).toBeGreaterThanOrEqual(point.startTimeUnixNano);
  expect(Math.abs(point.timeUnixNano / 1e6 - Date.now())).toBeLessThan(60_000);
  expect(point.exemplars).toMatchObject([{ traceId, spanId, asDouble: 0.75 }]);
  expect(level).toMatchObject({ name: 'x_level_bytes', unit: 'By', gauge: { dataPoints: [{ asDouble: -1.5 }] } });
});

test('reports an unavailable collector once, and retries metrics before the next interval', async () => {
  const { items, base } = await collector(503, 503, 200, 503);
  const registry = new MetricRegistry();
  const counter = registry.counter('done_total');
  const failures: string[] = [];
  const url = `${base}/v1/metrics`;
  const exporter = new OtlpMetricsExporter(registry, { url, onFailure: ({ message }) => failures.push(message) });
  for (let i = 0; i < 4; i++) {
    counter.inc();
    await exporter.flush();
  }
  const failure = `Metrics cannot be sent to ${url}: HTTP 503 Service Unavailable. The export will be retried`;
  expect(failures).toEqual([failure, failure]);
  await expect.poll(() => items('metrics').map(({ sum }) => sum.dataPoints[0].asDouble), SLOW).toEqual([1, 2, 3, 4, 4]);
  await exporter.stop();
});

test('a delta export counts from the last export that was accepted', async () => {
  const { received, base } = await collector(200, 401);
  const registry = new MetricRegistry();
  const exporter = new OtlpMetricsExporter(registry, { url: `${base}/v1/metrics`, temporality: 'delta' });
  const histogram = registry.histogram('b_seconds', {}, { buckets: [1] });
  for (const value of [0.5, 2, 4]) {
    registry.counter('a_total').inc(value);
    histogram.observe(value, value === 0.5 ? { traceId, spanId } : undefined);
    registry.gauge('c').set(value);
    await (value === 4 ? exporter.stop() : exporter.flush());
  }
  const startTimeUnixNano = received[0]!.items[0].sum.dataPoints[0].timeUnixNano;
  const [counter, durations, gauge] = received[2]!.items;
  expect(counter.sum).toMatchObject({ aggregationTemporality: 1, dataPoints: [{ asDouble: 6, startTimeUnixNano }] });
  expect(durations.histogram).toMatchObject({
    aggregationTemporality: 1,
    dataPoints: [{ count: 2, sum: 6, bucketCounts: [0, 2] }],
  });
  expect(durations.histogram.dataPoints[0].exemplars).toBeUndefined();
  expect(gauge.gauge.dataPoints).toMatchObject([{ asDouble: 4 }]);
});

test('exports spans with their parents, trace state, attributes and status', async () => {
  const { items, base } = await collector();
  const exporter = new OtlpSpansExporter({ url: `${base}/v1/traces`, delayMs: 10 });
  const span = { traceId, startMs: 1_700_000_000_000.5, endMs: 1_700_000_000_001 };
  const attributes = { shard: 7, share: 0.5, node: 'n1' };
  exporter.add({ ...span, spanId, name: 'put', kind: 'server', attributes, traceState: 'a=1, no good,b=2' });
  exporter.add({ ...span, spanId: '1'.repeat(16), parentSpanId: spanId, name: 'wait', kind: 'internal', error: 'no' });
  await expect.poll(() => items('traces').length, SLOW).toBe(2);
  const [put, wait] = items('traces');
  expect(put).toMatchObject({ traceId, spanId, name: 'put', kind: 2, traceState: 'a=1,b=2', status: {} });
  expect([put.parentSpanId, put.startTimeUnixNano]).toEqual([undefined, 1_700_000_000_000_500_000]);
  expect(put.attributes).toEqual([
    { key: 'shard', value: { intValue: 7 } },
    { key: 'share', value: { doubleValue: 0.5 } },
    { key: 'node', value: { stringValue: 'n1' } },
  ]);
  expect(wait).toMatchObject({ parentSpanId: spanId, kind: 1, status: { code: 2, message: 'no' } });
});

test('exports log records with severity and trace', async () => {
  const { received, base } = await collector();
  const exporter = new OtlpLogsExporter({ url: `${base}/v1/logs`, resource: { 'service.name': 'shop' } });
  const atMs = 1_700_000_000_000;
  exporter.add({ atMs, severity: 'info', body: 'Opened' });
  const attributes = { shard: -7, file: 'a', isLate: true, isNew: false };
  exporter.add({ atMs, severity: 'warn', body: 'Slow', attributes, traceId, spanId });
  await exporter.flush();
  const time = { timeUnixNano: atMs * 1e6, observedTimeUnixNano: atMs * 1e6 };
  const items = [
    { ...time, severityNumber: 9, severityText: 'info', body: { stringValue: 'Opened' } },
    { ...time, severityNumber: 13, severityText: 'warn', body: { stringValue: 'Slow' }, traceId, spanId },
  ];
  expect(received).toMatchObject([{ resource: { 'service.name': 'shop' }, items }]);
  const [opened, slow] = received[0]!.items;
  expect([opened.traceId, attributesOf(slow)]).toEqual([undefined, attributes]);
});

test('retries retryable failures in order within the queue limit, and drops rejected batches', async () => {
  const { received, base } = await collector(503, (response) => response.destroy(), 429, 200, 400);
  const { exporter, failures, drops, add } = logsTo(`${base}/v1/logs`, { delayMs: 5, batchMax: 2, queueMax: 3 });
  add('1', '2', '3', 'no room');
  await expect.poll(() => exporter.queued, SLOW).toBe(0);
  const bodies = received.map(({ items }) => items.map(({ body }) => body.stringValue).join());
  expect(bodies).toEqual(['1,2', '1,2', '1,2', '1,2', '3']);
  expect([exporter.dropped, drops]).toEqual([1, ['1 queue_full', '1 rejected']]);
  expect(failures).toEqual([expect.stringMatching(/503.* will be retried$/), expect.stringMatching(/400.* dropped$/)]);
});

test('keeps 2,048 log records while the collector is down', async () => {
  const { base, close } = await collector();
  await close();
  const { exporter, failures, add } = logsTo(`${base}/v1/logs`);
  add(...new Array<string>(2050).fill('line'));
  await exporter.flush();
  expect([exporter.queued, exporter.dropped]).toEqual([2048, 2]);
  expect(failures).toEqual([expect.stringMatching(/ECONNREFUSED.* will be retried$/)]);
});

test('waits for a Retry-After that exceeds the timeout, even if batches fill up', async () => {
  const { received, base } = await collector(respond(429, '', { 'retry-after': '1' }));
  const { exporter, add } = logsTo(`${base}/v1/logs`, { delayMs: 1, batchMax: 1, timeoutMs: 900 });
  add('1', '2');
  await exporter.flush();
  add('3');
  await expect.poll(() => exporter.queued, SLOW).toBe(0);
  expect(received[1]!.atMs - received[0]!.atMs).toBeGreaterThan(950);
});

test.each(['0', 'soon', new Date(0).toUTCString()])('a flush makes one attempt with Retry-After: %s', async (after) => {
  const { received, base } = await collector(respond(503, '', { 'retry-after': after }));
  const { exporter, add } = logsTo(`${base}/v1/logs`);
  add('1');
  await exporter.flush();
  expect([received.length, exporter.queued]).toEqual([1, 1]);
});

const LONG = `tenant is missing${'!'.repeat(150)}`;
/** A `google.rpc.Status` with code 3, whose message needs two bytes for its length. */
const STATUS = Buffer.concat([Uint8Array.of(8, 3, 18, LONG.length, 1), Buffer.from(LONG)]);

test.each([
  ['a partial success', respond(200, partialSuccess(1, 'too old')), 'which rejected 1 of them: too old', 1],
  ['a warning', respond(200, partialSuccess(0, 'deprecated')), 'with a warning: deprecated', 0],
  ['a status', respond(400, STATUS), `HTTP 400 Bad Request: ${LONG}. The batch was dropped`, 2],
  ['a truncated status', respond(400, STATUS.subarray(0, 9)), 'HTTP 400 Bad Request. The batch was dropped', 2],
  ['text', respond(403, 'no\n\u001b[2Jentry.\n'), 'HTTP 403 Forbidden: no [2Jentry. The batch was dropped', 2],
  ['a redirect', respond(302, '', { location: '/login' }), 'HTTP 302 Found: redirects are not followed', 2],
])('reports %s and does not send the batch again', async (_, reply, message, lost) => {
  const { received, base } = await collector(reply);
  const { exporter, failures, drops, add } = logsTo(`${base}/v1/logs`);
  add('1', '2');
  await exporter.flush();
  expect(failures).toEqual([expect.stringContaining(message)]);
  expect([received.length, exporter.queued, drops]).toEqual([1, 0, lost === 0 ? [] : [`${lost} rejected`]]);
});

test('sends the password of a URL as basic authentication, and reports no secret that a collector echoes', async () => {
  const { received, base } = await collector((response) => {
    const { url, headers } = response.req;
    response.writeHead(401, 'token-secret').end(`${url} ${headers.authorization} token-secret pass/secret`);
  });
  const url = `${base.replace('//', '//user:pass%2Fsecret@')}/v1/logs?key=query%20secret`;
  const { exporter, failures, add } = logsTo(url, { headers: { 'X-Token': 'Bearer token-secret\n' } });
  add('1');
  await exporter.flush();
  const headers = { authorization: `Basic ${btoa('user:pass/secret')}`, 'x-token': 'Bearer token-secret' };
  expect(received).toMatchObject([{ url: '/v1/logs?key=query%20secret', headers }]);
  expect(failures).toEqual([
    `Logs cannot be sent to ${base}/v1/logs: HTTP 401 Unauthorized: /v1/logs?key=*** *** *** ***. ` +
      'The batch was dropped',
  ]);
});

test('reports no secret that a collector echoes in JSON', async () => {
  const { base } = await collector((response) => response.writeHead(401).end(JSON.stringify(response.req.headers.key)));
  const { exporter, failures, add } = logsTo(`${base}/v1/logs`, { headers: { key: 'a"secret\\b' } });
  add('1');
  await exporter.flush();
  expect(failures).toEqual([expect.stringContaining('Unauthorized: "***"')]);
});

test('continues after a response that switches protocols', async () => {
  const { base } = await collector(respond(101, '', { connection: 'upgrade', upgrade: 'other' }));
  const { exporter, failures, add } = logsTo(`${base}/v1/logs`);
  add('1');
  await exporter.flush();
  expect([failures, exporter.queued]).toEqual([[expect.stringContaining('switched protocols')], 1]);
  await exporter.flush();
  expect(exporter.queued).toBe(0);
});

test('reports invalid options without quoting them, and sends nothing', async () => {
  const { received, base } = await collector();
  for (const options of [{ url: 'user:secret@' }, { headers: { a: 'secret\nb' } }, { headers: { 'a: secret': '' } }]) {
    const { exporter, failures, add } = logsTo(`${base}/v1/logs`, options);
    add('1');
    await exporter.flush();
    expect(failures).toEqual([expect.not.stringContaining('secret')]);
  }
  expect(received).toEqual([]);
});

test('an unresponsive collector does not block shutdown, and the request times out', async () => {
  const { received, base } = await collector(
    () => undefined,
    () => undefined,
  );
  const metrics = new OtlpMetricsExporter(new MetricRegistry(), { url: `${base}/v1/metrics`, timeoutMs: 0 });
  await metrics.stop(20);
  await expect.poll(() => received.length, SLOW).toBe(1);
  const { exporter, failures, add } = logsTo(`${base}/v1/logs`, { timeoutMs: 30 });
  add('1');
  await exporter.flush();
  expect(failures).toEqual([expect.stringContaining('no response within 30 ms. The export will be retried')]);
});
