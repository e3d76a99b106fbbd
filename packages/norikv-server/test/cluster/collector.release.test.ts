// With the standard OTEL_* variables, nodes export metrics, logs and traces to an OpenTelemetry collector. A sampled
// operation is one trace, whichever protocol it uses and whichever node leads its group.
import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { attributesOf, type MockCollector, startCollector } from '../../../nori-observe/test/mock-collector.js';
import type { NodeProcess } from '../node-process.js';
import { isPrometheusWanted, type Prometheus, startPrometheus } from './prometheus.js';
import { reportBackup, withRetries } from './requests.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

let cluster: ServerCluster;
let nodes: NodeProcess[];
let collector: MockCollector;
let prometheus: Promise<Prometheus> | undefined;

const requests = (signal: string) => collector.received.filter(({ url }) => url === `/v1/${signal}`);
const spans = () =>
  requests('traces').flatMap(({ resource, items }) =>
    items.map((span) => ({ ...span, node: resource['service.instance.id'] })),
  );
const lines = () =>
  collector
    .items('logs')
    .map((line) => ({ traceId: line.traceId, body: line.body.stringValue, attributes: attributesOf(line) }));

beforeAll(async () => {
  collector = await startCollector();
  const env = {
    OTEL_EXPORTER_OTLP_ENDPOINT: collector.base,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
    OTEL_METRIC_EXPORT_INTERVAL: '500',
    OTEL_BSP_SCHEDULE_DELAY: '100',
    OTEL_BLRP_SCHEDULE_DELAY: '100',
  };
  cluster = await ServerCluster.start({
    nodes: 3,
    plain: true,
    args: [...NO_BALLAST, '--slow-operation-ms', '1'],
    env,
  });
  nodes = cluster.running;
  if (isPrometheusWanted) {
    // Prometheus starts slowly, so it starts during the first tests.
    prometheus = startPrometheus(
      cluster.dir,
      nodes.map(({ http }) => new URL(http).host),
    );
    prometheus.catch(() => undefined);
  }
}, 60_000);
afterAll(async () => {
  await prometheus?.then(
    ({ stop }) => stop(),
    () => undefined,
  );
  await cluster?.close();
  await collector.close();
});

test('exports metrics, and warns about an unsupported variable', async () => {
  const names = () => collector.items('metrics').map(({ name }) => name);
  const expected = expect.arrayContaining(['norikv_requests', 'norikv_wal_fsync_duration_seconds']);
  await expect.poll(names, { timeout: 20_000 }).toEqual(expected);
  expect(nodes[0]!.log).toContain('OTEL_EXPORTER_OTLP_PROTOCOL is \\"http/json\\"');
});

const PARENT = 'b7ad6b7169203331';
const newTrace = (): string => randomBytes(16).toString('hex');

/** Checks the spans of a traced put: each once, and one `replicate` per follower. Returns whether it was forwarded. */
const expectPut = async (traceId: string) => {
  const ofTrace = () => spans().filter((span) => span.traceId === traceId);
  await expect.poll(() => ofTrace().filter(({ name }) => name === 'apply').length, { timeout: 20_000 }).toBe(1);
  const found = ofTrace();
  const named = (name: string) => found.filter((span) => span.name === name);
  const [put] = named('put');
  expect(put).toMatchObject({ parentSpanId: PARENT });
  const [commit] = named('commit');
  const leader = commit!.node;
  const [passed] = found.filter(({ name }) => name.startsWith('passed on'));
  expect(passed === undefined).toBe(leader === put!.node);
  if (passed !== undefined) expect(passed).toMatchObject({ node: leader, parentSpanId: put!.spanId });
  const replicated = named('replicate').map(({ attributes }) => attributes[0]!.value.stringValue);
  expect([...replicated, leader].sort()).toEqual(['n1', 'n2', 'n3']);
  for (const name of ['wait', 'log', 'replicate', 'commit', 'apply']) {
    for (const span of named(name)) {
      expect(span, name).toMatchObject({ node: leader, parentSpanId: (passed ?? put!).spanId });
      expect(span.endTimeUnixNano, name).toBeGreaterThanOrEqual(span.startTimeUnixNano);
    }
  }
  return passed !== undefined;
};

test('a put is one trace from the caller to each replica, also when it is forwarded', {
  timeout: 60_000,
}, async () => {
  let trace = '';
  const traceparent = () => (trace === '' ? undefined : `00-${trace}-${PARENT}-01`);
  const client = await NoriClient.connect({ endpoints: nodes[0]!.rpc, traceparent });
  await withRetries(() => client.put('k', 'first'));
  trace = newTrace();
  await client.put('k', 'by the client');
  expect(await expectPut(trace)).toBe(false);
  trace = newTrace();
  await client.get('k');
  await expect.poll(() => spans().some(({ traceId, name }) => traceId === trace && name === 'get')).toBe(true);
  await client.close();
  const passed: boolean[] = [];
  for (const { http } of nodes) {
    const traceId = newTrace();
    const headers = { traceparent: `00-${traceId}-${PARENT}-01` };
    const { status } = await fetch(`${http}/kv/k`, { method: 'PUT', body: 'by REST', headers });
    expect(status).toBe(200);
    passed.push(await expectPut(traceId));
  }
  expect(passed.sort()).toEqual([false, true, true]);
  const unfollowed = newTrace();
  const headers = { traceparent: `00-${unfollowed}-${PARENT}-00` };
  await fetch(`${nodes[0]!.http}/kv/k`, { method: 'PUT', body: 'not followed', headers });
  expect(spans().some(({ traceId }) => traceId === unfollowed)).toBe(false);
});

test('exports logs, including the time breakdown of a slow operation', {
  timeout: 60_000,
}, async () => {
  await expect.poll(() => lines().map(({ body }) => body), { timeout: 20_000 }).toContain('Serving');
  const put = async () => {
    const traceId = newTrace();
    const headers = { traceparent: `00-${traceId}-${PARENT}-01` };
    await fetch(`${nodes[0]!.http}/kv/secret`, { method: 'PUT', body: 'x'.repeat(1_000_000), headers });
    return lines().find(({ attributes }) => 'applyMs' in attributes);
  };
  await expect.poll(put, { timeout: 20_000 }).toBeDefined();
  const { body, traceId, attributes } = (await put())!;
  expect(body).toBe('Slow operation');
  await expect.poll(() => spans().some((span) => span.traceId === traceId), { timeout: 20_000 }).toBe(true);
  expect(Object.keys(attributes)).toEqual(expect.arrayContaining(['shard', 'status', 'durationMs', 'waitMs', 'logMs']));
  expect(JSON.stringify(lines())).not.toContain('secret');
});

test('duration buckets carry trace exemplars', async () => {
  const response = await fetch(`${nodes[0]!.http}/metrics`, { headers: { accept: 'application/openmetrics-text' } });
  const bucket = /norikv_request_duration_seconds_bucket\{.*operation="put".*\} \d+/;
  const exemplar = /\{trace_id="[0-9a-f]{32}",span_id="[0-9a-f]{16}"\} [\d.e-]+ \d+\.\d{3}/;
  expect(await response.text()).toMatch(new RegExp(`^${bucket.source} # ${exemplar.source}$`, 'm'));
});

interface Panel {
  readonly targets?: readonly { readonly expr: string }[];
}

const withPrometheus = test.skipIf(!isPrometheusWanted);
withPrometheus(
  'Prometheus accepts the metrics, exemplars and alerts, and has data for the dashboard',
  { timeout: 60_000 },
  async () => {
    const { get } = await prometheus!;
    interface Targets {
      readonly activeTargets: readonly { readonly health: string; readonly lastError: string }[];
    }
    const targets = async () =>
      (await get<Targets>('targets')).activeTargets.map(({ health, lastError }) => `${health}${lastError}`);
    await expect.poll(targets, { timeout: 20_000 }).toEqual(['up', 'up', 'up']);

    const traceId = newTrace();
    const headers = { traceparent: `00-${traceId}-${PARENT}-01` };
    expect((await fetch(`${nodes[0]!.http}/kv/k`, { method: 'PUT', body: 'scraped', headers })).status).toBe(200);
    const exemplars = () =>
      get('query_exemplars', {
        query: 'norikv_request_duration_seconds_bucket{operation="put"}',
        start: String(Date.now() / 1000 - 600),
        end: String(Date.now() / 1000 + 600),
      });
    await expect.poll(async () => JSON.stringify(await exemplars()), { timeout: 20_000 }).toContain(traceId);

    interface Rules {
      readonly groups: readonly {
        readonly rules: readonly { readonly name: string; readonly health: string; readonly lastError?: string }[];
      }[];
    }
    const rules = async () => (await get<Rules>('rules')).groups.flatMap((group) => group.rules);
    await expect
      .poll(async () => (await rules()).filter(({ health }) => health !== 'ok'), { timeout: 20_000 })
      .toEqual([]);
    expect((await rules()).length).toBeGreaterThan(8);

    await reportBackup(nodes[0]!);
    const dashboard = await readFile(new URL('../../../../deploy/grafana/norikv.json', import.meta.url), 'utf8');
    const { panels } = JSON.parse(dashboard) as { panels: readonly Panel[] };
    const queries = panels.flatMap(({ targets: asked = [] }) => asked.map(({ expr }) => expr));
    expect(queries.length).toBeGreaterThan(15);
    // One query selects failures, and there are none.
    const silent = queries.filter((expr) => expr.endsWith('> 0'));
    const unanswered = async (): Promise<string[]> => {
      const found = await Promise.all(
        queries.map(async (expr) => {
          const query = expr.replaceAll('$job', 'norikv').replaceAll('$__rate_interval', '5s');
          const { result } = await get<{ result: readonly unknown[] }>('query', { query });
          return result.length > 0 ? [] : [expr];
        }),
      );
      return found.flat();
    };
    await expect.poll(unanswered, { timeout: 20_000 }).toEqual(silent);
  },
);
