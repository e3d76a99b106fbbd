// The Python SDK in processes where something else changes grpcio's channels, against real nodes.
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { startTestCluster, type TestCluster } from '../../packages/norikv-server/dist/testing.js';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';
import { contendForLock } from './coordination/locks.js';
import { Driver } from './driver.js';
import { Session } from './session.js';

const TIMEOUT_MS = 60_000;
const BIN = 'clients/python/.venv/bin';
const INSTRUMENT = [`${BIN}/opentelemetry-instrument`];
const VARIABLES = {
  PYTHONPATH: 'clients/python/src',
  OTEL_TRACES_EXPORTER: 'none',
  OTEL_METRICS_EXPORTER: 'none',
  OTEL_LOGS_EXPORTER: 'none',
  OTEL_EXPERIMENTAL_RESOURCE_DETECTORS: 'otel',
};
/** Runs the driver, unless the instrumentation has failed to load, which it only logs. */
const INSTRUMENTED_DRIVER = `import grpc, runpy
assert grpc.insecure_channel.__wrapped__ and grpc.secure_channel.__wrapped__
runpy.run_path("clients/python/conformance.py", run_name="__main__")`;
const instrumented = (client: string): string[] => [...INSTRUMENT, `${BIN}/python`, '-c', INSTRUMENTED_DRIVER, client];

const SETUPS: Readonly<Record<string, readonly string[]>> = {
  'with threads under opentelemetry-instrument': instrumented('threads'),
  'with asyncio under opentelemetry-instrument': instrumented('asyncio'),
  'with single-threaded gRPC streams': [
    ...['env', 'GRPC_SINGLE_THREADED_UNARY_STREAM=1'],
    ...[`${BIN}/python`, 'clients/python/conformance.py', 'threads'],
  ],
};

const python = CLIENTS.find(({ id }) => id === 'python')?.toolchain;

describe.skipIf(python === undefined || lacking(python.isUsable(), python.remedy))('Python', () => {
  const clusters: TestCluster[] = [];
  beforeAll(async () => {
    await python!.build();
    for (const secure of [false, true])
      clusters.push(await startTestCluster({ nodes: 1, replicationGroups: 1, secure }));
  }, TASK_TIMEOUT_MS);
  afterAll(() => Promise.all(clusters.map((cluster) => cluster.close())));

  test.concurrent.each(Object.entries(SETUPS))(
    'writes, watches and locks over plaintext and TLS %s',
    { timeout: 2 * TIMEOUT_MS },
    async (name, command) => {
      const driver = new Driver(command, root, [], VARIABLES);
      try {
        for (const { endpoints, certsDir, rootToken } of clusters) {
          const security = certsDir && { caFile: join(certsDir, 'ca.crt'), token: rootToken };
          const client = await driver.connect({ endpoints, timeoutMs: TIMEOUT_MS, ...security });
          const db = new Session(client, `{${name}}`);
          const watch = await db.started({ keys: ['a'] });
          const version = await db.put('a', '1');
          expect(await watch.through('a')).toMatchObject([{ value: '1', version }]);
          await watch.close();
          await (await db.watch({ keys: ['a'], cursor: 'not a cursor' })).fails('INVALID_ARGUMENT');
          await contendForLock([db]);
          await client.close();
        }
        const { code, stderr } = await driver.end();
        expect(code, stderr).toBe(0);
        expect(stderr).not.toContain('Traceback');
      } finally {
        await driver.end();
      }
    },
  );
});
