// One cluster of three processes goes through bootstrap, failover, restarts and its monitoring endpoints.

import { spawnSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { NoriClient } from 'norikv-client';
import { beforeAll, expect, test } from 'vitest';
import { lacking, runs } from '../../../../test/support/prerequisites.js';
import { createCa } from '../../src/adapters/pki/certificates.js';
import { directoryWith, nodeFiles } from '../adapters/support/certs-dir.js';
import { startSecureNode } from '../adapters/support/secure-node.js';
import { norikv } from '../cli/norikv.js';
import { KEY_A } from '../encryption-keys.js';
import { reportBackup, withRetries } from './requests.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster, SPREAD } from './server-cluster.js';

const NODES = [1, 2, 3];
const KEYS = 200;

let cluster: ServerCluster;

beforeAll(async () => {
  cluster = await ServerCluster.start({
    nodes: 3,
    plain: true,
    newPorts: true,
    args: [...NO_BALLAST, ...MANY_GROUPS, ...SPREAD],
  });
});

interface View {
  readonly clusterId: string;
  readonly epoch: number;
  readonly replicationFactor: number;
  readonly nodes: readonly { readonly nodeId: string; readonly state: string }[];
  readonly stores: readonly { readonly nodeId: string; readonly address: string }[];
  readonly shardLeaders: readonly number[];
  readonly replicaCounts: readonly number[];
}

const viewOf = async (number: number): Promise<View> =>
  (await (await cluster.fetch(number, '/meta/cluster')).json()) as View;

const until = (what: string, holds: () => Promise<boolean>) => cluster.until(what, holds, 30_000);

const put = async (through: number, from: number, value: string): Promise<void> => {
  const client = await NoriClient.connect({ endpoints: [cluster.rpc(through)] });
  try {
    for (let i = 0; i < KEYS; i += 50) {
      await Promise.all(
        Array.from({ length: 50 }, (_, j) =>
          withRetries(() => client.put(`key ${from + i + j}`, value, { timeoutMs: 20_000 })),
        ),
      );
    }
  } finally {
    await client.close();
  }
};

const missing = async (through: number, from: number, value: string): Promise<string[]> => {
  const client = await NoriClient.connect({ endpoints: [cluster.rpc(through)] });
  try {
    const wrong: string[] = [];
    await Promise.all(
      Array.from({ length: KEYS }, async (_, i) => {
        const found = await withRetries(() => client.get(`key ${from + i}`, { timeoutMs: 20_000 }));
        if (found === undefined || new TextDecoder().decode(found.value) !== value) wrong.push(`key ${from + i}`);
      }),
    );
    return wrong;
  } finally {
    await client.close();
  }
};

/** The fewest shards that each of three nodes leads: 8 of 24 groups, with 42 or 43 shards each. */
const SHARE_MIN = 8 * 42;

test('three nodes form one cluster with the same view and evenly spread leaders', async () => {
  await until('all views are alike', async () => {
    const views = await Promise.all(NODES.map(viewOf));
    return views.every((view) => view.epoch === views[0]!.epoch && view.nodes.every(({ state }) => state === 'alive'));
  });
  const views = await Promise.all(NODES.map(viewOf));
  for (const view of views) {
    expect(view.clusterId).toBe(views[0]!.clusterId);
    expect(view.replicationFactor).toBe(3);
    expect(view.nodes.map(({ nodeId }) => nodeId)).toEqual(['n1', 'n2', 'n3']);
    expect(view.stores.map(({ address }) => address)).toEqual(NODES.map((number) => cluster.rpc(number)));
    expect(view.replicaCounts).toEqual(new Array(1024).fill(3));
    const led = [1, 2, 3].map((position) => view.shardLeaders.filter((leader) => leader === position).length);
    expect(Math.min(...led)).toBeGreaterThanOrEqual(SHARE_MIN);
  }
});

test('a write through one node can be read through every node', { timeout: 120_000 }, async () => {
  await put(1, 0, 'first');
  for (const number of NODES) expect(await missing(number, 0, 'first'), `through n${number}`).toEqual([]);
});

test('the cluster keeps serving when a node is killed, and the node rejoins after a restart', {
  timeout: 120_000,
}, async () => {
  await cluster.kill(2);
  await put(3, 1000, 'second');
  expect(await missing(1, 0, 'first')).toEqual([]);
  expect(await missing(1, 1000, 'second')).toEqual([]);
  await until('n2 is known to be dead', async () => (await viewOf(1)).nodes[1]!.state === 'dead');
  await until('n1 reports the problem', async () => {
    const { problems } = (await (await cluster.fetch(1, '/health')).json()) as {
      problems: { message: string }[];
    };
    return problems.some(({ message }) => message === 'Node n2 is unreachable.');
  });
  const led = (await viewOf(1)).shardLeaders;
  expect(led).not.toContain(2);

  await cluster.startNode(2);
  expect(await missing(2, 1000, 'second')).toEqual([]);
  // Now n2 is needed for a majority.
  await cluster.kill(3);
  await put(2, 2000, 'third');
  expect(await missing(1, 2000, 'third')).toEqual([]);
  await cluster.startNode(3);
  await until('leaders are back where they belong', async () => {
    const { shardLeaders } = await viewOf(1);
    return Math.min(...[1, 2, 3].map((at) => shardLeaders.filter((leader) => leader === at).length)) >= SHARE_MIN;
  });
});

test('a node transfers its leaderships before it stops', { timeout: 120_000 }, async () => {
  const stopped = cluster.node(1)!;
  expect(await stopped.stop()).toBe(0);
  const reported = stopped.log.match(/\{[^\n]*Transferred leadership to other nodes[^\n]*\}/)?.[0];
  expect(reported, stopped.log).toBeDefined();
  expect((JSON.parse(reported!) as { handedOver: number }).handedOver).toBeGreaterThan(0);
  await put(3, 3000, 'fourth');
  await cluster.startNode(1);
  expect(await missing(1, 3000, 'fourth')).toEqual([]);
});

test('all data survives a restart of the whole cluster', { timeout: 120_000 }, async () => {
  const codes = await Promise.all(cluster.running.map((node) => node.stop()));
  expect(codes).toEqual([0, 0, 0]);
  await Promise.all(NODES.map((number) => cluster.startNode(number)));
  for (const [from, value] of [
    [0, 'first'],
    [1000, 'second'],
    [2000, 'third'],
    [3000, 'fourth'],
  ] as const) {
    expect(await missing(1, from, value)).toEqual([]);
  }
});

const ROOT = new URL('../../../../', import.meta.url);
const fileAt = (path: string): Promise<string> => readFile(new URL(path, ROOT), 'utf8');
const metricsOf = async (accept = '*/*'): Promise<string> =>
  (await fetch(`${cluster.http(2)}/metrics`, { headers: { accept } })).text();

test('the manual lists every metric of a cluster that has seen failures', async () => {
  await reportBackup(cluster.node(2)!);
  const text = await metricsOf();
  const served = [...text.matchAll(/^# HELP ((?:norikv|process|nodejs)_\S+)/gm)].map(([, name]) => name);
  expect(served.length).toBeGreaterThan(50);
  const manual = await fileAt('docs/metrics.md');
  expect(served.filter((name) => !manual.includes(`| \`${name}\` |`))).toEqual([]);
});

test('the alerts and the Grafana dashboard use only metrics that nodes export', async () => {
  // Duration histograms appear after their first observation.
  await cluster.fetch(2, '/kv/measured', { method: 'PUT', body: 'x' });
  const encryptionKeyFile = `${directoryWith({ key: KEY_A })}/key`;
  const secure = await startSecureNode(await nodeFiles(await createCa()), { encryptionKeyFile });
  const pages = `${await metricsOf()}${await secure.read('/metrics')}`;
  const served = new Set([...pages.matchAll(/^(\w+)/gm)].map(([, name]) => name!));
  for (const path of ['deploy/prometheus/norikv.rules.yaml', 'deploy/grafana/norikv.json']) {
    const asked = new Set([...(await fileAt(path)).matchAll(/\b(?:norikv|process|nodejs)_\w+/g)].map(([name]) => name));
    expect(asked.size, path).toBeGreaterThan(8);
    expect(
      [...asked].filter((name) => !served.has(name)),
      path,
    ).toEqual([]);
  }
});

const lacksPromtool = lacking(runs('promtool', '--version'), 'install promtool (Debian: prometheus)');
test.skipIf(lacksPromtool)('promtool accepts the metrics and the alert rules', async () => {
  const rules = new URL('deploy/prometheus/norikv.rules.yaml', ROOT).pathname;
  expect(spawnSync('promtool', ['check', 'rules', rules], { encoding: 'utf8' })).toMatchObject({ status: 0 });
  // Leave out the names that are kept for older dashboards, which promtool would reject.
  const text = (await metricsOf()).replace(/^(# (HELP|TYPE) )?(?!norikv_|process_|nodejs_)(?!# ).*\n/gm, '');
  expect(spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' })).toMatchObject({
    status: 0,
    stderr: '',
  });
  const openMetrics = await metricsOf('application/openmetrics-text');
  expect(openMetrics.endsWith('\n# EOF\n')).toBe(true);
});

test('a debug bundle has the reports of live nodes, names the missing ones, and contains no user data', async () => {
  await put(1, 0, 'the value of a user');
  await cluster.kill(2);
  const file = join(cluster.dir, 'bundle.tar.gz');
  const endpoints = `${cluster.rpc(1)},${cluster.rpc(2)}`;
  const env = { OTEL_EXPORTER_OTLP_HEADERS: 'authorization=Bearer of-a-user' };
  const { code, text, stderr } = await norikv(['debug', 'bundle', file, '--endpoints', endpoints], { env });
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
  expect(text).toMatch(/^OK .*bundle\.tar\.gz\nmissing from n2: everything: connect ECONNREFUSED .*\n$/);

  expect(spawnSync('tar', ['-xzf', file, '--strip-components', '1', '-C', cluster.dir]).status).toBe(0);
  const read = (path: string): Promise<string> => readFile(join(cluster.dir, path), 'utf8');
  expect(await read('README.txt')).toContain('missing from n2: everything');
  expect(JSON.parse(await read('machine.json'))).toMatchObject({ node: process.versions.node });
  expect(JSON.parse(await read('config.json'))).toMatchObject({ 'log-segment-mb': { value: 128, source: 'default' } });
  const { nodes: reported } = JSON.parse(await read('last-hour.json')) as {
    nodes: { nodeId: string; report?: { incidents: unknown[] } }[];
  };
  expect(reported.filter(({ report }) => report?.incidents.length).map(({ nodeId }) => nodeId)).toEqual(['n1', 'n3']);
  for (const name of ['n1', 'n3']) {
    expect(JSON.parse(await read(`nodes/${name}/health.json`))).toMatchObject({ nodeId: name });
    expect(JSON.parse(await read(`nodes/${name}/status.json`))).toMatchObject({ nodeId: name });
    expect(JSON.parse(await read(`nodes/${name}/cluster.json`))).toMatchObject({ replicationFactor: 3 });
    expect(JSON.parse(await read(`nodes/${name}/events.json`)).events.length).toBeGreaterThan(0);
    expect(await read(`nodes/${name}/metrics.txt`)).toContain('norikv_build_info');
  }
  const everything = gunzipSync(await readFile(file)).toString('latin1');
  expect(everything).not.toMatch(/of a user|of-a-user|key \d/);

  const again = await norikv(['debug', 'bundle', file, '--endpoints', endpoints]);
  expect(again).toMatchObject({ code: 1, stderr: expect.stringMatching(/^norikv: ALREADY_EXISTS: /) });
});
