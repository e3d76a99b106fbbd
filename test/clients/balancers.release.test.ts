// Every SDK behind one address: the scenarios that CI omits, and the manual's nginx and HAProxy in front of real nodes.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { startTestCluster, type TestCluster } from '../../packages/norikv-server/dist/testing.js';
import { lacking, runs } from '../support/prerequisites.js';
import { readText, root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS, type TestedClient } from './clients.js';
import { Driver } from './driver.js';
import { MORE_BALANCER_FAULTS } from './scenarios/balancers.js';
import { Fixture, SCENARIO_TIMEOUT_MS } from './scenarios/scenario.js';
import { Session } from './session.js';

const tested = CLIENTS.filter(({ toolchain }) => !(toolchain && lacking(toolchain.isUsable(), toolchain.remedy)));
const scratch = mkdtempSync(join(tmpdir(), 'nori-balancers-'));
beforeAll(() => Promise.all(tested.map(({ toolchain }) => toolchain?.build())), TASK_TIMEOUT_MS);
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

// These scenarios wait for seconds, and use little processor time.
vi.setConfig({ maxConcurrency: 12 });

const useDrivers = (variables = (): NodeJS.ProcessEnv => ({})): Map<TestedClient, Driver> => {
  const drivers = new Map<TestedClient, Driver>();
  beforeAll(() => {
    for (const client of tested) drivers.set(client, new Driver(client.driver, root, [], variables()));
  });
  afterAll(() => Promise.all([...drivers.values()].map((driver) => driver.end())));
  return drivers;
};

describe.concurrent('scripted clusters', () => {
  const drivers = useDrivers();
  for (const { name, needs = '', run } of MORE_BALANCER_FAULTS) {
    for (const client of tested.filter(({ without }) => !without?.includes(needs))) {
      test(`${client.name}: ${name}`, { timeout: SCENARIO_TIMEOUT_MS }, async () => {
        const fixture = new Fixture(client, drivers.get(client)!);
        await run(fixture).finally(() => fixture.close());
      });
    }
  }
});

const exampleOf = (language: string): string =>
  new RegExp(`\`\`\`${language}\\n(.*?)\`\`\``, 's').exec(readText('docs/operations/network.md'))![1]!;

/** Starts a proxy with the configuration for a free port. Returns its address. */
const startProxy = async (command: readonly string[], configOf: (port: number) => string): Promise<string> => {
  const placeholder = createServer();
  await once(placeholder.listen(0, '127.0.0.1'), 'listening');
  const { port } = placeholder.address() as AddressInfo;
  await new Promise((resolve) => placeholder.close(resolve));
  const file = join(scratch, `${port}.conf`);
  writeFileSync(file, configOf(port));
  const child = spawn(command[0]!, [...command.slice(1), file], { stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  child.stderr.on('data', (text) => (log += text));
  onTestFinished(({ task }) => {
    child.kill('SIGKILL');
    if (task.result?.state === 'fail') console.error(log.slice(-8_000));
  });
  await vi.waitFor(async () => {
    expect(child.exitCode, log).toBeNull();
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect').finally(() => socket.destroy());
  }, 30_000);
  return `https://127.0.0.1:${port}`;
};

const hasProxies = runs('/usr/sbin/nginx', '-v') && runs('/usr/sbin/haproxy', '-v');
describe.skipIf(lacking(hasProxies, 'install nginx and haproxy'))("the manual's examples", { timeout: 400_000 }, () => {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await startTestCluster({ secure: true, replicationGroups: 6, leaderPlacement: 'spread' });
  });
  afterAll(() => cluster?.close());
  const certs = (name: string): string => join(cluster.certsDir!, name);
  const drivers = useDrivers(() => ({ NODE_EXTRA_CA_CERTS: certs('ca.crt') }));
  const withNodes = (config: string): string =>
    config.replace(/db(\d)\.internal:7447/g, (_, number) => cluster.endpoints[number - 1]!);

  /** Each client keeps its connections through all faults, so one of them hits its node. */
  const survive = async (endpoint: string, needs: string): Promise<void> => {
    const options = { endpoints: [endpoint], caFile: certs('ca.crt'), token: cluster.rootToken, timeoutMs: 60_000 };
    const clients = [...drivers].filter(([{ without }]) => !without?.includes(needs));
    const callers = await Promise.all(
      clients.map(async ([{ name }, driver]) => {
        const db = new Session(await driver.connect(options), `${endpoint} ${name} `);
        onTestFinished(async () => void (await db.client.close()));
        return { name, db, watch: await db.started({ keys: ['count'], progressIntervalMs: 1_000 }) };
      }),
    );
    let count = 0;
    const expectProgress = (fault: string) => {
      const value = `${++count}`;
      return Promise.all(
        callers.map(async ({ name, db, watch }) => {
          expect(await db.call({ op: 'increment', key: 'count' }), `${name}: ${fault}`).toEqual({ value });
          expect(await watch.through('count'), `${name}: ${fault}`).toMatchObject([{ value }]);
        }),
      );
    };
    await expectProgress('no fault');
    for (const id of ['n1', 'n2', 'n3']) {
      await cluster.pause(id);
      await expectProgress(`${id} frozen`);
      await cluster.resume(id);
      await expectProgress(`${id} resumed`);
    }
    await cluster.partition(['n1']);
    await expectProgress('n1 isolated').finally(() => cluster.heal());
    await expectProgress('n1 reconnected');
  };

  test('no call fails behind nginx while a node is frozen or isolated', async () => {
    const endpoint = await startProxy(['/usr/sbin/nginx', '-e', 'stderr', '-c'], (port) => {
      const example = withNodes(exampleOf('nginx'))
        .replace('listen 7447', `listen 127.0.0.1:${port}`)
        .replaceAll('/etc/nginx/kv', certs('n1/tls'))
        .replace('/etc/nginx/ca.crt', certs('ca.crt'))
        .replace('kv.internal', 'localhost');
      const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
        (each) => `${each}_temp_path ${scratch};`,
      );
      const main = `daemon off; master_process off; pid ${scratch}/nginx.pid; events {}`;
      return `${main} http { access_log off; ${folders.join(' ')} ${example} }`;
    });
    await survive(endpoint, 'pipeline');
  });

  test('no call fails behind HAProxy while a node is frozen or isolated', async () => {
    const endpoint = await startProxy(['/usr/sbin/haproxy', '-db', '-f'], (port) =>
      withNodes(exampleOf('haproxy'))
        .replace(':7447', `127.0.0.1:${port}`)
        .replace('/etc/haproxy/ca.crt', certs('ca.crt'))
        .replace(/^(\s+server db(\d).*port) 8080/gm, (_, line, number) => {
          return `${line} ${new URL(cluster.httpEndpoints[number - 1]!).port}`;
        }),
    );
    await survive(endpoint, '');
  });
});
