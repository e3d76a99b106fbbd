// Runs every SDK through the same cases and scenarios, in one driver process per SDK. See clients/README.md.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { PROTOCOL_REVISION, WatchClusterResponseSchema as ViewSchema } from 'norikv-protocol';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { IS_LONG } from '../../packages/nori-testkit/src/index.js';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';
import { FAULTS_TIMEOUT_MS, runCertificateFaults } from './certificate-faults.js';
import { CLIENTS, TASK_TIMEOUT_MS, type TestedClient } from './clients.js';
import { COMPOSITION } from './coordination/composition.js';
import { EXPIRIES } from './coordination/expiries.js';
import { JSON_VALUES } from './coordination/json.js';
import { KEY_FORMATS } from './coordination/keys.js';
import { contendForLock, LOCKS } from './coordination/locks.js';
import { OWN_CLIENT } from './coordination/own-client.js';
import { RANGES } from './coordination/ranges.js';
import { CaseRunner } from './coordination/runner.js';
import { SLIPS } from './coordination/slips.js';
import { TRANSACTIONS } from './coordination/transactions.js';
import { VIEWS } from './coordination/views.js';
import { relayCursor, WATCHES } from './coordination/watches.js';
import { Driver, type DriverClient } from './driver.js';
import { FAILOVER_TIMEOUT_MS, runFailover } from './failover.js';
import { runCases } from './run-cases.js';
import { BALANCER_FAULTS } from './scenarios/balancers.js';
import { CALLS } from './scenarios/calls.js';
import { INSTANTS } from './scenarios/instants.js';
import { LAZY } from './scenarios/lazy.js';
import { LOCK_FAULTS } from './scenarios/locks.js';
import { ONE_CLUSTER } from './scenarios/one-cluster.js';
import { OUTCOMES } from './scenarios/outcomes.js';
import { RANGE_PAGES } from './scenarios/ranges.js';
import { RETRIES } from './scenarios/retries.js';
import { Fixture, SCENARIO_TIMEOUT_MS } from './scenarios/scenario.js';
import { STALE_GETS } from './scenarios/stale-gets.js';
import { TRANSACTION_FAULTS } from './scenarios/transactions.js';
import { UNHEALTHY_NODES } from './scenarios/unhealthy-nodes.js';
import { UPDATES } from './scenarios/update.js';
import { UPGRADES } from './scenarios/upgrades.js';
import { VIEW_FAULTS } from './scenarios/views.js';
import { WATCH_FAULTS } from './scenarios/watches.js';
import { SECURED_TIMEOUT_MS, SecuredCluster } from './secured.js';
import { runSplit, SPLIT_TIMEOUT_MS } from './split.js';

const scratch = mkdtempSync(join(tmpdir(), 'nori-clients-'));

// Lets a scripted node report the previous protocol revision.
vi.mock(import('../../packages/norikv-server/src/adapters/rpc/meta-service.js'), async (original) => {
  const { metaService } = await original();
  const olderService: typeof metaService = (node, drainSignal) => ({
    async *watchCluster(request, context) {
      for await (const response of metaService(node, drainSignal).watchCluster(request, context)) {
        const { view } = fromBinary(ViewSchema, toBinary(ViewSchema, create(ViewSchema, response)));
        yield { view: { ...view!, protocolRevision: PROTOCOL_REVISION - 1 } };
      }
    },
  });
  const isOlder = (node) => node.cluster().isOlder;
  return { metaService: (node, drainSignal) => (isOlder(node) ? olderService : metaService)(node, drainSignal) };
});

// Scenarios mostly wait for the timers of an SDK. All scripted nodes share this process, so with more at once they
// would be slow enough to look frozen.
vi.setConfig({ maxConcurrency: 6 });

/** Outside CI, an SDK without a usable toolchain is skipped. In CI its own tests fail. */
const skipped = new Set(
  CLIENTS.filter(({ toolchain }) => toolchain && lacking(toolchain.isUsable(), toolchain.remedy)),
);
const tested = CLIENTS.filter((client) => !skipped.has(client));

/** The drivers that were built. A failed build is reported by the first test of its SDK, and skips the others. */
const drivers = new Map<TestedClient, Driver>();

/** Declares a test for each SDK that offers `needs`. */
const testEach = (
  name: string,
  { timeout, needs = '' }: { readonly timeout: number; readonly needs?: string | undefined },
  run: (client: TestedClient, driver: Driver) => Promise<void>,
): void => {
  for (const client of CLIENTS.filter(({ without }) => !without?.includes(needs))) {
    test.skipIf(skipped.has(client))(`${client.name}: ${name}`, { timeout }, ({ skip }) =>
      run(client, drivers.get(client) ?? skip()),
    );
  }
};

beforeAll(async () => {
  // Concurrently, because much of the time goes to downloads and to single-threaded tools.
  await Promise.allSettled(
    tested.map(async (client) => {
      await client.toolchain?.build();
      drivers.set(client, new Driver(client.driver, root, []));
    }),
  );
}, TASK_TIMEOUT_MS);

afterAll(async () => {
  await Promise.all([...drivers.values()].map((driver) => driver.end()));
  rmSync(scratch, { recursive: true, force: true });
});

for (const client of CLIENTS.filter(({ toolchain }) => toolchain !== undefined)) {
  test.skipIf(skipped.has(client))(`${client.name}: its driver builds`, () => client.toolchain!.build());
}

const LAYOUTS = [
  ['24 Raft groups', ['--replication-groups', '24']],
  ['the default Raft group', []],
] as const;

describe.concurrent.each(LAYOUTS)('one node with %s', (layout, flags) => {
  let node: NodeProcess;
  let runner: CaseRunner;
  beforeAll(async () => {
    node = await NodeProcess.start(join(scratch, layout), flags);
    runner = new CaseRunner(node.rpc, join(scratch, `foreign to ${layout}`));
  });
  afterAll(async () => {
    await runner?.close();
    await node?.stop();
  });

  testEach('passes the conformance cases', { timeout: 120_000 }, async (client, driver) => {
    const db = await driver.connect({ endpoints: [node.rpc], timeoutMs: 60_000 });
    await runCases(db, client);
    await db.close();
  });

  // In CI, only the split below coordinates in the default group.
  if (flags.length === 0 && !IS_LONG) return;

  // The layouts share the drivers. These tests concern only the SDK, and cannot run twice in one process: they name their
  // clients or locks.
  const isFirstLayout = layout === LAYOUTS[0][0];
  if (isFirstLayout) {
    testEach(
      'reports faulty and rotated certificates',
      { timeout: FAULTS_TIMEOUT_MS, needs: 'certificate faults' },
      (client, driver) => runCertificateFaults(driver, node.rpc, join(scratch, client.name)),
    );
  }

  // The locks are first, because they wait longest.
  for (const each of [
    ...LOCKS,
    ...WATCHES,
    ...EXPIRIES,
    ...TRANSACTIONS,
    ...RANGES,
    ...KEY_FORMATS,
    ...VIEWS,
    ...COMPOSITION,
    ...(isFirstLayout ? [...SLIPS, ...OWN_CLIENT] : []),
    ...JSON_VALUES,
  ]) {
    testEach(each.name, { timeout: SCENARIO_TIMEOUT_MS, needs: each.needs }, (client, driver) =>
      runner.run(each, client, driver),
    );
  }

  test.for([
    ['all SDKs exclude each other with a lock', contendForLock],
    ['a cursor of one SDK resumes a watch in another', relayCursor],
  ] as const)('%s', { timeout: SCENARIO_TIMEOUT_MS }, async ([, run], { skip }) => {
    skip(drivers.size === 0);
    await run(await runner.sessions(drivers.values()));
  });
});

test('no call fails while the default Raft group is split', { timeout: SPLIT_TIMEOUT_MS }, async ({ skip }) => {
  skip(drivers.size === 0);
  const node = await NodeProcess.start(join(scratch, 'split'));
  const clients = new Map<string, DriverClient>();
  try {
    for (const [{ name }, driver] of drivers) {
      clients.set(name, await driver.connect({ endpoints: [node.rpc], timeoutMs: 60_000 }));
    }
    await runSplit([node.rpc], clients);
  } finally {
    await Promise.all([...clients.values()].map((client) => client.close()));
    await node.kill();
  }
});

describe.concurrent('scripted clusters', () => {
  for (const { name, needs, run } of [
    ...[...UNHEALTHY_NODES, ...BALANCER_FAULTS, ...ONE_CLUSTER, ...LOCK_FAULTS, ...WATCH_FAULTS],
    ...[...OUTCOMES, ...TRANSACTION_FAULTS, ...UPDATES, ...UPGRADES, ...CALLS, ...RANGE_PAGES, ...VIEW_FAULTS],
    ...INSTANTS,
    ...[...LAZY, ...RETRIES, ...STALE_GETS],
  ]) {
    testEach(name, { timeout: SCENARIO_TIMEOUT_MS, needs }, async (client, driver) => {
      const fixture = new Fixture(client, driver);
      try {
        await run(fixture);
      } finally {
        await fixture.close();
      }
    });
  }
});

describe('a secured cluster', () => {
  let secured: SecuredCluster;
  beforeAll(async () => {
    secured = await SecuredCluster.start(join(scratch, 'secured'));
    // An SDK without TLS options needs a process that trusts the CA from its start.
    for (const [client, driver] of drivers) {
      if (!client.without?.includes('tls')) continue;
      await driver.end();
      drivers.set(client, new Driver(client.driver, root, [], { NODE_EXTRA_CA_CERTS: secured.caFile }));
    }
  });
  afterAll(() => secured?.cluster.close());

  describe.concurrent('TLS and tokens', () => {
    testEach('passes the secured cases', { timeout: SECURED_TIMEOUT_MS }, (client, driver) =>
      secured.runCases(client, driver),
    );
  });

  test(
    'transactions and watches need grants, and a revocation ends a watch',
    { timeout: SECURED_TIMEOUT_MS },
    ({ skip }) => (drivers.size === 0 ? skip() : secured.runCoordination(drivers)),
  );

  test('writes apply and watches see them exactly once while a node is frozen, isolated or killed', {
    timeout: FAILOVER_TIMEOUT_MS,
  }, async () => {
    const { cluster, caFile } = secured;
    const endpoints = cluster.endpoints.map((address) => `https://${address}`);
    const clients = new Map<string, DriverClient>();
    for (const [{ name }, driver] of drivers) {
      clients.set(name, await driver.connect({ endpoints, caFile, token: cluster.rootToken, timeoutMs: 60_000 }));
    }
    await runFailover(cluster, clients);
  });
});

describe.concurrent('at the end of its input', () => {
  testEach('the driver exits, and has logged no token', { timeout: 60_000 }, async (_, driver) => {
    const { code, stderr } = await driver.end();
    expect(code, stderr).toBe(0);
    expect(stderr).not.toContain('nkv_');
  });
});
