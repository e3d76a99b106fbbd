// The built package, installed alone: it has no dependencies, and brings its own copy of opentelemetry-js.
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { startCollector } from './mock-collector.js';

const PROGRAM = `
  const exporter = new OtlpLogsExporter({ url: process.argv[1], onFailure: ({ message }) => console.log(message) });
  exporter.add({ atMs: 0, severity: 'info', body: 'line' });
  exporter.flush();`;

/** Runs a program that exports one line to a collector that asks for a retry, and waits for it to exit. */
const run = async (type: 'module' | 'commonjs', load: string, prepare?: (dist: string) => void) => {
  const collector = await startCollector([(response) => response.writeHead(503, { 'retry-after': '1' }).end()]);
  const cwd = mkdtempSync(join(tmpdir(), 'nori-observe-'));
  onTestFinished(() => collector.close().then(() => rmSync(cwd, { recursive: true })));
  for (const part of ['package.json', 'dist']) {
    cpSync(join(import.meta.dirname, '..', part), join(cwd, 'node_modules/nori-observe', part), { recursive: true });
  }
  prepare?.(join(cwd, 'node_modules/nori-observe/dist'));
  const args = [`--input-type=${type}`, '--eval', load + PROGRAM, `${collector.base}/v1/logs`];
  const env = { OTEL_EXPORTER_OTLP_HEADERS: 'other=collector' };
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd, env });
  return { stdout, received: collector.received };
};

const IMPORT = "import { OtlpLogsExporter } from 'nori-observe/otlp';";

test.each([
  ['module', IMPORT],
  ['commonjs', "const { OtlpLogsExporter } = require('./node_modules/nori-observe/dist/otlp.cjs');"],
] as const)('a %s program exports, ignores process.env, and exits although a retry is due', async (type, load) => {
  const { stdout, received } = await run(type, load);
  expect(stdout).toContain('HTTP 503');
  expect(received).toMatchObject([{ items: [{ body: { stringValue: 'line' } }] }]);
  expect(received[0]!.headers.other).toBeUndefined();
});

test('the library is not needed to import the exporters, and its absence is reported', async () => {
  const { stdout } = await run('module', IMPORT, (dist) => {
    for (const name of readdirSync(dist)) if (name.startsWith('sender-')) rmSync(join(dist, name));
  });
  expect(stdout).toContain('opentelemetry-js cannot be loaded');
});
