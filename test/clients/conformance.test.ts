// Runs every SDK through the same cases: against one node, a scripted node, a secured cluster, and three nodes of which
// one is killed.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LaunchedNode } from '../../packages/norikv-server/test/end-to-end/launch.js';
import { launchMember, planCluster } from '../../packages/norikv-server/test/end-to-end/launch-cluster.js';
import { lacking } from '../prerequisites.js';
import { type RunningNode, startNode } from '../running-node.js';
import { root } from '../workspace.js';
import { CASES, SCRIPTED_CASES } from './cases.js';
import { FAULTS_TIMEOUT_MS, runCertificateFaults } from './certificate-faults.js';
import { CLIENTS } from './clients.js';
import { Driver, type DriverResponse, expectedFields, readable, withKeyPrefix } from './driver.js';
import { startScriptedNode } from './scripted-node.js';
import { SECURED_TIMEOUT_MS, SecuredCluster } from './secured.js';

const scratch = mkdtempSync(join(tmpdir(), 'nori-clients-'));
const PREPARE_MS = 600_000;
const PUTS = 300;
const CALLERS = 16;

/** Outside CI, an SDK without a usable toolchain is skipped. In CI its own tests fail. */
const skipped = new Set(CLIENTS.filter(({ toolchain }) => toolchain && lacking(toolchain.isUsable, toolchain.remedy)));
const tested = CLIENTS.filter((client) => !skipped.has(client));

let node: RunningNode;
/** The SDKs whose drivers were built. A failed build is reported by the tests of its SDK. */
let built: typeof tested;

beforeAll(async () => {
  // Concurrently, because much of the time goes to downloads and to single-threaded tools.
  const builds = await Promise.allSettled(tested.map(({ toolchain }) => toolchain?.prepare()));
  built = tested.filter((_, at) => builds[at]!.status === 'fulfilled');
  node = await startNode(join(scratch, 'alone'));
}, PREPARE_MS);

afterAll(async () => {
  await node?.stop();
  rmSync(scratch, { recursive: true, force: true });
});

describe.each(CLIENTS)('$name', (client) => {
  const { driver: command, without = [] } = client;

  test.skipIf(skipped.has(client))('passes the conformance cases', async () => {
    await client.toolchain?.prepare();
    const driver = new Driver(command, root, [node.address]);
    for (const { name, steps } of CASES) {
      if (steps.some(({ request }) => without.includes(request.op))) continue;
      const versions = new Map<string, string>();
      for (const { request, returns = {}, fails, saveAs } of steps) {
        const response = await driver.send(withKeyPrefix(request, client.name), versions);
        const what = `${name}: ${JSON.stringify(request).slice(0, 200)}`;
        expect(response.error?.code, `${what}: ${response.error?.message}`).toBe(fails);
        expect(readable(response), what).toMatchObject(expectedFields(returns, client.name, versions));
        if (saveAs !== undefined) versions.set(saveAs, response.version as string);
      }
    }
    expect(await driver.end()).toMatchObject({ code: 0 });
  });

  test.skipIf(skipped.has(client))('handles sparse scan pages and writes with an unknown outcome', async () => {
    await client.toolchain?.prepare();
    const scripted = await startScriptedNode();
    const driver = new Driver(command, root, [scripted.address]);
    try {
      for (const { name, steps } of SCRIPTED_CASES) {
        const responses = await Promise.all(steps.map(({ request }) => driver.send(request)));
        for (const [at, { request, returns = {}, fails }] of steps.entries()) {
          const response = responses[at]!;
          const what = `${name}: ${JSON.stringify(request)}: ${response.error?.message}`;
          expect(response.error?.code, what).toBe(fails);
          expect(readable(response), what).toMatchObject(returns);
        }
      }
    } finally {
      await driver.end();
      await scripted.stop();
    }
  });
});

describe.concurrent('TLS and tokens', () => {
  let cluster: SecuredCluster;
  beforeAll(async () => {
    cluster = await SecuredCluster.start(join(scratch, 'secured'));
  });
  afterAll(() => cluster?.close());

  for (const client of CLIENTS) {
    test.skipIf(skipped.has(client))(client.name, { timeout: SECURED_TIMEOUT_MS }, async ({ expect }) => {
      await client.toolchain?.prepare();
      await cluster.runCases(client, expect);
    });
  }
});

describe.concurrent('faulty and rotated certificates', () => {
  for (const client of CLIENTS.filter(({ toolchain }) => toolchain !== undefined)) {
    test.skipIf(skipped.has(client))(client.name, { timeout: FAULTS_TIMEOUT_MS }, async ({ expect }) => {
      await client.toolchain?.prepare();
      await runCertificateFaults(client, node.address, join(scratch, client.name), expect);
    });
  }
});

// Concurrently, because each driver only waits for its connect timeout.
describe.concurrent('a call ends in time when no node is reachable', () => {
  for (const client of CLIENTS) {
    test.skipIf(skipped.has(client))(client.name, async ({ expect }) => {
      await client.toolchain?.prepare();
      const driver = new Driver(client.driver, root, [`127.0.0.1:${await freePort()}`]);
      const startedMs = performance.now();
      const { error } = await driver.send({ op: 'get', key: 'a', timeoutMs: 500 });
      expect(['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'ENDED']).toContain(error?.code);
      expect(performance.now() - startedMs).toBeLessThan(30_000);
      await driver.end();
    });
  }
});

test('every write is applied exactly once while one of three nodes is killed', { timeout: PREPARE_MS }, async () => {
  const plan = await planCluster(join(scratch, 'three'), 3);
  const nodes: LaunchedNode[] = await Promise.all([1, 2, 3].map((number) => launchMember(plan, number)));
  try {
    const addresses = nodes.map(({ rpc }) => rpc);
    const drivers = built.map((client) => ({
      name: client.name,
      driver: new Driver(client.driver, root, addresses),
    }));
    const failures: string[] = [];
    let done = 0;
    const killed = (async () => {
      while (done < (PUTS * drivers.length) / 3) await new Promise((resolve) => setTimeout(resolve, 20));
      await nodes[2]!.kill();
    })();
    await Promise.all(
      drivers.map(async ({ name, driver }) => {
        let at = 0;
        const caller = async () => {
          while (at < PUTS) {
            const key = `${name} ${at++}`;
            // With ifAbsent, a retry that is applied a second time would fail.
            let response: DriverResponse;
            for (;;) {
              response = await driver.send({ op: 'put', key, value: key, ifAbsent: true, timeoutMs: 30_000 });
              // The surviving nodes may be slow to form a quorum. The write was not applied, so retry it.
              if (response.error?.code !== 'QUORUM_UNAVAILABLE') break;
              await new Promise((resolve) => setTimeout(resolve, 100));
            }
            done++;
            if (response.error !== undefined) failures.push(`${key}: ${response.error.code} ${response.error.message}`);
          }
        };
        await Promise.all(Array.from({ length: CALLERS }, caller));
      }),
    );
    await killed;
    expect(failures).toEqual([]);
    for (const { name, driver } of drivers) {
      const keys = Array.from({ length: PUTS }, (_, i) => `${name} ${i}`);
      expect(readable(await driver.send({ op: 'getMany', keys }))).toMatchObject({ values: keys });
      expect(await driver.end()).toMatchObject({ code: 0 });
    }
  } finally {
    await Promise.all(nodes.map((each) => each.kill()));
  }
});
