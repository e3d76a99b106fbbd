// The OTEL_* variables. These tests only parse; nothing is sent.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { otlpFromEnvironment as read } from '../src/otlp.js';

const withEndpoint = (more: Record<string, string>) => read({ OTEL_EXPORTER_OTLP_ENDPOINT: 'https://c', ...more });

test('parses the OTEL_* variables leniently', () => {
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
});

test.each([
  ['OTEL_TRACES_EXPORTER', 'otpl', { traces: undefined, logs: {} }],
  ['OTEL_TRACES_EXPORTER', 'console, otlp', { traces: {} }],
  ['OTEL_SDK_DISABLED', '1', { traces: {} }],
  ['OTEL_EXPORTER_OTLP_ENDPOINT', 'collector:4317', { metrics: undefined }],
  ['OTEL_EXPORTER_OTLP_PROTOCOL', 'GRPC', { metrics: undefined, traces: undefined, logs: undefined }],
  ['OTEL_EXPORTER_OTLP_LOGS_PROTOCOL', 'grpc', { traces: {}, logs: undefined }],
  ['OTEL_EXPORTER_OTLP_PROTOCOL', 'http/json', { traces: {} }],
  ['OTEL_EXPORTER_OTLP_COMPRESSION', 'zstd', { traces: { compress: false } }],
  ['OTEL_EXPORTER_OTLP_TIMEOUT', '-1', { traces: { timeoutMs: 10_000 } }],
  ['OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE', 'deltas', { metrics: {} }],
  ['OTEL_EXPORTER_OTLP_CERTIFICATE', import.meta.dirname, { traces: {} }],
  ['OTEL_METRIC_EXPORT_INTERVAL', '1m', { metrics: { intervalMs: 60_000 } }],
  ['OTEL_RESOURCE_ATTRIBUTES', 'zone:a,rack=1', { logs: { resource: { rack: '1' } } }],
  ['OTEL_TRACES_SAMPLER', 'xray', { sampling: undefined }],
])('%s=%s gives one warning', (name, value, expected) => {
  expect(withEndpoint({ [name]: value })).toMatchObject({ ...expected, problems: [expect.stringContaining(name)] });
});

test('an invalid sampler argument counts as unset', () => {
  expect(withEndpoint({ OTEL_TRACES_SAMPLER: 'traceidratio', OTEL_TRACES_SAMPLER_ARG: '5%' })).toMatchObject({
    sampling: { ratio: 1, followsParent: false },
    problems: [expect.stringContaining('OTEL_TRACES_SAMPLER_ARG')],
  });
});

test('accepts a timeout of 0, a small queue, delta temporality, a query and wrapped base64', () => {
  const parsed = read({
    OTEL_EXPORTER_OTLP_ENDPOINT: 'https://c/otlp/?key=1',
    OTEL_EXPORTER_OTLP_TIMEOUT: '0',
    OTEL_BSP_MAX_QUEUE_SIZE: '100',
    OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE: 'Delta',
    OTEL_EXPORTER_OTLP_HEADERS: 'authorization=Basic dXNl\r\ncjpw\ndw==\n',
  });
  expect(parsed).toMatchObject({
    metrics: { temporality: 'delta', headers: { authorization: 'Basic dXNlcjpwdw==' } },
    traces: { url: 'https://c/otlp/v1/traces?key=1', timeoutMs: 0, batchMax: 100, queueMax: 100 },
    problems: [],
  });
});

test.each([
  ['ENDPOINT', 'user:hunter2@collector:4318'],
  ['ENDPOINT', 'https://user:hunter2/x@collector'],
  ['HEADERS', 'Authorization: Bearer hunter2'],
  ['HEADERS', 'Authorization: Basic hunter2=='],
  ['HEADERS', 'a=hunter2\nb=hunter2'],
  ['CLIENT_KEY', '-----BEGIN PRIVATE KEY-----\nhunter2'],
])('the warning about _%s=%j does not quote it', (setting, value) => {
  const { problems } = withEndpoint({ [`OTEL_EXPORTER_OTLP_${setting}`]: value });
  expect(problems).toEqual([expect.stringContaining(setting)]);
  expect(problems[0]).not.toContain('hunter2');
});

test('any value gives options or one-line warnings', async () => {
  const names = ['ENDPOINT', 'HEADERS', 'PROTOCOL', 'TIMEOUT'].map((name) => `OTEL_EXPORTER_OTLP_${name}`);
  const name = fc.constantFrom(...names, 'OTEL_LOGS_EXPORTER', 'OTEL_RESOURCE_ATTRIBUTES', 'OTEL_TRACES_SAMPLER');
  const value = fc.string({ unit: fc.constantFrom('http://', 'a', '1', 'é', ...'=,%:@/?#"\n\0 ') });
  const isOneLine = (problem: string) => !problem.includes('\n');
  await fc.assert(
    fc.property(fc.dictionary(name, value), (variables) => withEndpoint(variables).problems.every(isOneLine)),
    { seed: 1, numRuns: 500 },
  );
});

test.skipIf(process.platform === 'win32')('stops reading a certificate file that has no end', () => {
  const { problems } = withEndpoint({ OTEL_EXPORTER_OTLP_CERTIFICATE: '/dev/zero' });
  expect(problems).toEqual([expect.stringContaining('is larger than 1 MiB')]);
});
