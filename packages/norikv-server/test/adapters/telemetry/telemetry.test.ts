// What a node in this process exports to a collector.
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { createClient } from '@connectrpc/connect';
import { createConnectTransport, createGrpcTransport, Http2SessionManager } from '@connectrpc/connect-node';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { otlpFromEnvironment } from 'nori-observe/otlp';
import { Kv, OPERATION_KIND } from 'norikv-protocol';
import { expect, onTestFinished, test } from 'vitest';
import { attributesOf, type MockCollector, startCollector } from '../../../../nori-observe/test/mock-collector.js';
import { createCa } from '../../../src/adapters/pki/certificates.js';
import { openLog } from '../../../src/adapters/telemetry/exported-log.js';
import { loadConfig } from '../../../src/config/load.js';
import { startNode } from '../../../src/node.js';
import { directoryWith, nodeFiles } from '../support/certs-dir.js';
import { utf8 } from '../support/pipeline-client.js';

const SLOW = { timeout: 20_000 };
const FLAGS = {
  ...{ 'data-dir': '/data', 'rpc-addr': '127.0.0.1:0', 'http-addr': '127.0.0.1:0' },
  ...{ 'memtable-mb': '4', 'log-segment-mb': '4', 'ballast-mb': '0', 'drain-timeout-ms': '0' },
};

/** Starts a node as `norikv start` does. It samples only what its callers have sampled. */
const exportingNode = async (collector: MockCollector, variables: Record<string, string> = {}) => {
  onTestFinished(collector.close);
  const { logs, problems, ...telemetry } = otlpFromEnvironment({
    ...{ OTEL_EXPORTER_OTLP_ENDPOINT: collector.base, OTEL_TRACES_SAMPLER: 'parentbased_always_off' },
    ...variables,
  });
  expect(problems).toEqual([]);
  const lines: string[] = [];
  const stream = { write: (line: string) => void lines.push(line) };
  const settings = { level: 'info', format: 'json', nodeId: 'n1', terminal: false, stream } as const;
  const { logger, logExport, close } = openLog(settings, '1.0.0', logs);
  const { config } = await loadConfig({ flags: FLAGS, env: {}, readText: async () => '' });
  const fs = new MemoryFileSystem();
  const dependencies = { logger, fs, executor: inlineExecutor(fs), telemetry: { ...telemetry, logExport } };
  const node = await startNode(config, dependencies);
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => (stopped ??= node.stop('the test is over').then(close));
  onTestFinished(stop);
  const rest = async (path: string, init: RequestInit = {}): Promise<string> =>
    (await fetch(`http://${node.httpAddress}${path}`, init)).text();
  return { node, logger, lines, rest, stop };
};

const newTrace = () => {
  const traceId = randomBytes(16).toString('hex');
  const traceparent = `00-${traceId}-b7ad6b7169203331-01`;
  return { traceId, traceparent, headers: { traceparent, tracestate: 'shop=1' } };
};

test("every transport joins its caller's trace, and names its method and status", async () => {
  const collector = await startCollector();
  const { node, rest, stop } = await exportingNode(collector, { OTEL_BSP_SCHEDULE_DELAY: '10' });
  const expected: Record<string, object> = {};
  const traced = (attributes: object, status = 'OK', traceState: string | null = 'shop=1') => {
    const trace = newTrace();
    const common = { 'db.system.name': 'norikv', 'db.response.status_code': status };
    expected[trace.traceId] = { attributes: { ...attributes, ...common }, isError: false, traceState };
    return trace;
  };
  const put = { 'http.request.method': 'PUT', 'http.route': '/kv/{key}' };
  await rest('/kv/a', { method: 'PUT', headers: traced(put).headers });
  await rest('/kv/a?if_absent=true', { method: 'PUT', headers: traced(put, 'ALREADY_EXISTS').headers });
  await rest('/kv/?limit=9', { headers: traced({ 'http.request.method': 'GET', 'http.route': '/kv/' }).headers });
  const baseUrl = `http://${node.rpcAddress}`;
  const sessionManager = new Http2SessionManager(baseUrl);
  for (const [system, transport] of [
    ['grpc', createGrpcTransport({ baseUrl, sessionManager })],
    ['connectrpc', createConnectTransport({ baseUrl, sessionManager, httpVersion: '2' })],
  ] as const) {
    const kv = createClient(Kv, transport);
    const rpc = (method: string) => ({ 'rpc.system.name': system, 'rpc.method': `norikv.v1.Kv/${method}` });
    await kv.get({ key: utf8('absent') }, { headers: traced(rpc('Get'), 'NOT_FOUND').headers });
    const rows = { kinds: Uint8Array.of(OPERATION_KIND.get, OPERATION_KIND.get), keys: [utf8('a'), utf8('a')] };
    const withOwnContext = (method: string) => ({
      ...rows,
      traceRows: [1],
      traceparents: [traced(rpc(method), 'OK', null).traceparent],
    });
    await kv.batch(withOwnContext('Batch'), { headers: traced(rpc('Batch')).headers });
    async function* frames() {
      yield withOwnContext('Pipeline');
    }
    // The header of a pipeline does not apply to its rows.
    for await (const _ of kv.pipeline(frames(), { headers: newTrace().headers }));
  }
  sessionManager.abort();
  await stop();
  const found = () =>
    collector
      .items('traces')
      .filter(({ kind }) => kind === 2)
      .map((span) => [
        span.traceId,
        { attributes: attributesOf(span), isError: span.status.code === 2, traceState: span.traceState ?? null },
      ]);
  await expect.poll(() => Object.fromEntries(found()), SLOW).toEqual(expected);
});

test('exports all signals over mutual TLS with the cluster ID, and the spans of the last write', async () => {
  const files = await nodeFiles(await createCa(), { hosts: ['127.0.0.1'] });
  const dir = directoryWith(files);
  const tls = { ca: files['ca.crt'], cert: files['tls.crt'], key: files['tls.key'], requestCert: true };
  const collector = await startCollector([], tls);
  const { logger, rest, stop } = await exportingNode(collector, {
    OTEL_EXPORTER_OTLP_CERTIFICATE: join(dir, 'ca.crt'),
    OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE: join(dir, 'tls.crt'),
    OTEL_EXPORTER_OTLP_CLIENT_KEY: join(dir, 'tls.key'),
  });
  const { clusterId } = JSON.parse(await rest('/health'));
  await rest('/kv/a', { method: 'PUT', headers: newTrace().headers });
  logger.info({}, 'Last');
  await stop();
  const names = () => collector.items('traces').map(({ name }) => name);
  await expect.poll(names, SLOW).toEqual(['put', 'wait', 'log', 'commit', 'apply']);
  const resource = { 'service.name': 'norikv', 'service.instance.id': 'n1', 'norikv.cluster.id': clusterId };
  const resources = () => Object.fromEntries(collector.received.map((request) => [request.url, request.resource]));
  await expect
    .poll(resources, SLOW)
    .toMatchObject({ '/v1/metrics': resource, '/v1/traces': resource, '/v1/logs': resource });
});

test('counts and logs the spans and log lines that it drops', async () => {
  const collector = await startCollector(new Array(100).fill(503));
  const { logger, lines, rest, stop } = await exportingNode(collector, {
    ...{ OTEL_BSP_MAX_QUEUE_SIZE: '2', OTEL_BLRP_MAX_QUEUE_SIZE: '1' },
    OTEL_METRICS_EXPORTER: 'none',
  });
  for (let i = 0; i < 5; i++) await rest('/kv/a', { headers: newTrace().headers });
  for (let i = 0; i < 2; i++) logger.info({}, 'Line');
  const page = await rest('/metrics');
  expect(page).toContain('norikv_telemetry_dropped_total{reason="queue_full",signal="traces"} 3\n');
  expect(page).toMatch(/^norikv_telemetry_dropped_total\{reason="queue_full",signal="logs"\} [1-9]/m);
  await stop();
  expect(lines.join('')).toMatch(/"unsent":2,"message":"The OTLP export dropped spans/);
  expect(lines.join('')).toMatch(/"unsent":1,"message":"The OTLP export dropped log lines/);
});
