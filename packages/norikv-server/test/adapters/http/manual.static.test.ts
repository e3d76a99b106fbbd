// Generates the tables of docs/rest-api.md from openapi.json, and those of docs/metrics.md from running nodes.

import { generateEncryptionKey, systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { onTestFinished, test } from 'vitest';
import { expectBlocks, table } from '../../../../../test/docs/generated-blocks.js';
import openapi from '../../../src/adapters/http/openapi.json' with { type: 'json' };
import { createCa } from '../../../src/adapters/pki/certificates.js';
import { RestartWatcher } from '../../../src/adapters/restart/restart-watcher.js';
import { DropReporter } from '../../../src/adapters/telemetry/drop-reporter.js';
import { loadConfig } from '../../../src/config/load.js';
import { startWatchedNode } from '../../../src/node.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { NOTHING_FOUND } from '../../../src/ports/restart-check.js';
import { withInit } from '../../cluster/init-request.js';
import { directoryWith, nodeFiles } from '../support/certs-dir.js';

const code = (text) => `\`${text}\``;

const operations = Object.entries(openapi.paths).flatMap(([path, { parameters: _, ...methods }]) =>
  Object.entries(methods).map(([method, { operationId, summary, parameters = [] }]) => ({
    id: operationId,
    request: code(`${method.toUpperCase()} ${path}`),
    summary,
    parameters: parameters
      .map(({ $ref }) => openapi.components.parameters[$ref.split('/').at(-1)])
      .filter((parameter) => parameter.in === 'query'),
  })),
);

const valuesOf = ({ type, enum: choices, minimum, maximum, examples, default: initial }) => {
  const number = (value) => value.toLocaleString('en');
  if (type === 'boolean') return '`true`';
  const range = maximum < Number.MAX_SAFE_INTEGER ? `${number(minimum)} to ${number(maximum)}` : `at least ${minimum}`;
  const allowed = choices?.map(code).join(', ') ?? (examples && `such as ${code(examples[0])}`) ?? (minimum && range);
  const fallback = initial && `default: ${typeof initial === 'number' ? number(initial) : code(initial)}`;
  return [allowed, fallback].filter(Boolean).join('; ');
};

const parametersOf = (...ids) => [
  ...new Set(ids.flatMap((id) => operations.find((operation) => operation.id === id).parameters)),
];
const namesOf = (parameters) => parameters.map(({ name }) => code(name)).join(', ');

/** Parameters that the table of keys has described share one row. */
const parameterTable = (parameters, described = []) => {
  const shared = parameters.filter((parameter) => described.includes(parameter));
  const rows = parameters
    .filter((parameter) => !shared.includes(parameter))
    .map(({ name, description, schema }) => [code(name), description, valuesOf(schema)]);
  if (shared.length > 0) rows.push([namesOf(shared), 'As for [keys](#keys).', '']);
  return table(['Parameter', 'Description', 'Values'], rows);
};

/** The routes whose many parameters have a table of their own. */
const SECTIONS = { listKeys: '[Scans](#scans)', watch: '[Watch](#watch)' };

test('docs/rest-api.md has the routes and parameters of openapi.json', async () => {
  const routes = operations
    .filter(({ request }) => !request.includes('OPTIONS'))
    .map(({ id, request, summary, parameters }) => [request, summary, SECTIONS[id] ?? namesOf(parameters)]);
  const ofKeys = parametersOf('putKey', 'getKey', 'deleteKey');
  await expectBlocks('docs/rest-api.md', {
    routes: table(['Request', 'Purpose', 'Parameters'], routes),
    keys: parameterTable(ofKeys),
    scans: parameterTable(parametersOf('listKeys'), ofKeys),
    increment: parameterTable(parametersOf('incrementKey')),
    touch: parameterTable(parametersOf('touchKey')),
    watch: parameterTable(parametersOf('watch')),
  });
});

/** Lists the labels, unless the help text names them already. */
const describeMetric = (help, labels) => {
  if (labels.length === 0) return help;
  const mention = new RegExp(`(?<=\\b(?:by|per) )${labels.join(' and ')}\\b`);
  const names = labels.map(code);
  return mention.test(help) ? help.replace(mention, names.join(' and ')) : `${help} Labels: ${names.join(', ')}`;
};

/** Starts a node with gossip, and makes it create the metrics that appear on first use. Returns their rows. */
const metricsOf = async (extraFlags) => {
  const [gossip, peer, rpc] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const flags = {
    ...{ 'data-dir': '/data', 'rpc-addr': rpc, 'http-addr': '127.0.0.1:0' },
    ...{ 'gossip-addr': gossip, 'peer-addr': peer, join: gossip, 'leader-placement': 'auto' },
    ...{ 'memtable-mb': '4', 'log-segment-mb': '4', 'ballast-mb': '0', 'drain-timeout-ms': '0', ...extraFlags },
  };
  const { config } = await loadConfig({ flags, env: {}, readText: async () => '' });
  const [fs, logger] = [new MemoryFileSystem(), silentLogger];
  const telemetry = { logExport: { resource: {}, drops: new DropReporter('logs', systemClock, logger) } };
  const watcher = new RestartWatcher(systemClock, async () => NOTHING_FOUND, logger);
  const started = startWatchedNode(config, { logger, fs, executor: inlineExecutor(fs), telemetry }, watcher);
  const node = await withInit(rpc, started);
  onTestFinished(() => node.stop('the test is over'));
  const backup = { method: 'POST', headers: { 'content-type': 'application/json' }, body: `{"timeMs":${Date.now()}}` };
  await fetch(`http://${node.rpcAddress}/norikv.v1.Backup/RecordBackup`, backup);
  let page = '';
  while (!page.includes('norikv_lsm_compaction_duration_seconds')) {
    await fetch(`http://${node.httpAddress}/kv/a`, { method: 'PUT', body: new Uint8Array(1 << 20) });
    page = await (await fetch(`http://${node.httpAddress}/metrics`)).text();
  }
  const rows = [...page.matchAll(/^# HELP (\S+) (.*)$/gm)].map(([, name, help]) => {
    const [, series = ''] = new RegExp(`^${name}(?:_bucket)?\\{(.*)\\}`, 'm').exec(page) ?? [];
    const labels = [...series.matchAll(/(\w+)="/g)].map(([, label]) => label).filter((label) => label !== 'le');
    return [code(name), describeMetric(help, labels)];
  });
  return rows.sort(([a], [b]) => (a < b ? -1 : 1));
};

test('docs/metrics.md has the metrics of a node', { timeout: 60_000 }, async () => {
  const plain = await metricsOf({});
  const secure = await metricsOf({
    'certs-dir': directoryWith(await nodeFiles(await createCa())),
    'encryption-key-file': `${directoryWith({ 'data.key': generateEncryptionKey() })}/data.key`,
    tls: 'allow',
    auth: 'permissive',
  });
  const isOfEncryption = ([name]) => name.includes('norikv_encryption_');
  const header = ['Metric', 'Description'];
  await expectBlocks('docs/metrics.md', {
    metrics: table(
      header,
      plain.filter((row) => !isOfEncryption(row)),
    ),
    encryption: table(header, secure.filter(isOfEncryption)),
    security: table(
      header,
      secure.filter(([name]) => !isOfEncryption([name]) && !plain.some(([other]) => other === name)),
    ),
  });
});
