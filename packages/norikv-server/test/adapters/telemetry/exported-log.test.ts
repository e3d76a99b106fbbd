// OTLP log export, decoded with OpenTelemetry's published messages.
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { openLog } from '../../../src/adapters/telemetry/exported-log.js';
import { noteTrace } from '../../../src/adapters/telemetry/failed-traces.js';
import type { OperationTrace } from '../../../src/ports/trace.js';

const require = createRequire(import.meta.url);
const published = require(join(dirname(require.resolve('@opentelemetry/otlp-transformer')), 'generated/root.js'))
  .opentelemetry.proto.collector.logs.v1.ExportLogsServiceRequest;

const ends: (() => void)[] = [];
afterEach(() => {
  for (const end of ends.splice(0)) end();
});

/** A log, and a collector that first responds with the statuses in `answers`. */
const openWith = async (...answers: number[]) => {
  const received: { readonly body: { readonly stringValue: string } }[] = [];
  const server = createServer(async (request, response) => {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const status = answers.shift() ?? 200;
    const message = published.toObject(published.decode(Buffer.concat(chunks)), { longs: Number, bytes: Array });
    if (status === 200) received.push(...message.resourceLogs[0].scopeLogs[0].logRecords);
    response.writeHead(status).end();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  ends.push(() => {
    server.closeAllConnections();
    server.close();
  });
  const lines: string[] = [];
  const stream = { write: (line: string) => void lines.push(line) };
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1/logs`;
  const settings = { level: 'info', format: 'text', nodeId: 'n1', terminal: false, stream } as const;
  return { ...openLog(settings, '1.0.0', { url, delayMs: 60_000 }), received, lines };
};

test('exports each line, and adds the trace to an error', async () => {
  const { logger, close, received, lines } = await openWith();
  logger.debug({}, 'Not logged');
  logger.info({ shards: 3, peers: ['a'] }, 'Opened');
  const error = Object.assign(new TypeError('Broken'), { code: 'X' });
  const exemplar = { traceId: '0a'.repeat(16), spanId: '0b'.repeat(8) };
  noteTrace(error, { exemplar } as OperationTrace);
  logger.error({ err: error }, 'An operation failed');
  await close();
  const text = (key: string, stringValue: unknown) => ({ key, value: { stringValue } });
  expect(received).toMatchObject([
    {
      ...{ severityNumber: 9, severityText: 'info', body: { stringValue: 'Opened' } },
      attributes: [{ key: 'shards', value: { doubleValue: 3 } }, text('peers', '["a"]')],
    },
    {
      ...{ severityNumber: 17, body: { stringValue: 'An operation failed' } },
      ...{ traceId: new Array(16).fill(10), spanId: new Array(8).fill(11) },
      attributes: [
        ...[text('exception.type', 'TypeError'), text('exception.message', 'Broken')],
        ...[text('exception.stacktrace', expect.stringContaining('Broken')), text('exception.code', 'X')],
      ],
    },
  ]);
  expect(lines[0]).toMatch(/INFO {2}Opened {2}shards=3 peers="\[\\"a\\"\]"\n$/);
  expect(lines[1]).toContain(`trace_id=${exemplar.traceId} span_id=${exemplar.spanId}`);
});

test('logs an export failure only locally, and sends the lines later', async () => {
  const { logger, close, received, lines } = await openWith(503);
  logger.info({}, 'First');
  await close();
  expect(lines).toHaveLength(2);
  expect(lines[1]).toMatch(/WARN {2}Logs cannot be sent to .* 503 Service Unavailable/);
  logger.info({}, 'Second');
  await close();
  expect(received.map(({ body }) => body.stringValue)).toEqual(['First', 'Second']);
});
