// Every SDK against three real nodes with two workers each. Clients reach each advertised port through a relay.
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { NO_BALLAST, ServerCluster, SPREAD } from '../../packages/norikv-server/test/cluster/server-cluster.js';
import type { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS, type TestedClient } from './clients.js';
import { Driver } from './driver.js';
import { Session } from './session.js';

/** The nodes listen on one host and advertise the other, where the relays listen on the same ports. */
const [OWN_HOST, RELAY_HOST] = ['127.0.0.1', '127.0.0.2'];
const WORKERS = 2;
/** Enough to reach every worker. */
const KEYS = Array.from({ length: 60 }, (_, i) => `key ${i}`);
const ROUTING_SDKS = ['node', 'go', 'java'];
const PATIENCE = { timeout: 120_000, interval: 100 };

vi.setConfig({ testTimeout: 300_000 });

class Relay {
  readonly #port: number;
  readonly #sockets = new Set<Socket>();
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  #isSilent = false;

  constructor(port: number) {
    this.#port = port;
  }

  /** Ends all connections. A silent relay accepts new ones, and passes nothing on. */
  async set(mode: 'open' | 'silent' | 'closed'): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    this.#isSilent = mode === 'silent';
    if (this.#server.listening) await once(this.#server.close(), 'close');
    if (mode !== 'closed') await once(this.#server.listen(this.#port, RELAY_HOST), 'listening');
  }

  #accept(from: Socket): void {
    const to = this.#isSilent ? undefined : connect({ port: this.#port, host: OWN_HOST, noDelay: true });
    const pair = to === undefined ? [from] : [from, to];
    for (const socket of pair) {
      this.#sockets.add(socket.on('error', () => {}));
      socket.once('close', () => {
        this.#sockets.delete(socket);
        for (const each of pair) each.destroy();
      });
    }
    if (to !== undefined) from.pipe(to).pipe(from);
  }
}

interface Worker {
  readonly pid: number;
  readonly ready?: boolean;
  readonly restarts?: number;
  readonly ledGroups?: number;
}

const tested = CLIENTS.filter(({ toolchain }) => !(toolchain && lacking(toolchain.isUsable(), toolchain.remedy)));
const drivers = new Map<TestedClient, Driver>();
let cluster: ServerCluster;
let nodes: NodeProcess[];
const endpoints: string[] = [];
const mainRelays: Relay[] = [];
const workerRelays: Relay[] = [];

const setAll = (relays: readonly Relay[], mode: Parameters<Relay['set']>[0]) =>
  Promise.all(relays.map((relay) => relay.set(mode)));

const workersOf = async ({ rpc }: NodeProcess): Promise<Worker[]> => {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
  const response = await fetch(`http://${rpc}/norikv.v1.Admin/Status`, request);
  return ((await response.json()) as { workers: Worker[] }).workers;
};

/** The requests that all workers have forwarded so far. */
const forwarded = async (): Promise<number> => {
  const pages = await Promise.all(nodes.map(async ({ http }) => (await fetch(`${http}/metrics`)).text()));
  const series = [...pages.join('').matchAll(/^norikv_passed_on_total\{.*worker=.*\} (\d+)$/gm)];
  expect(series).toHaveLength(nodes.length * WORKERS);
  return series.reduce((sum, [, value]) => sum + Number(value), 0);
};

let rounds = 0;

/** Creates and reads keys on every worker. With `ifAbsent`, a retry that is applied twice would fail. */
const round = async (db: Session): Promise<void> => {
  const value = `round ${++rounds}`;
  await Promise.all(
    KEYS.map(async (name) => {
      const key = `{${name}} ${value}`;
      await db.call({ op: 'put', key, value, ifAbsent: true });
      expect(await db.get(key)).toMatchObject({ value });
    }),
  );
};

const open = async (client: TestedClient): Promise<Session> => {
  const db = await drivers.get(client)!.connect({ endpoints, timeoutMs: 60_000 });
  onTestFinished(async () => void (await db.close()));
  return new Session(db);
};

/** Waits for a round in which nothing is forwarded. Until then, leaders may move and the client may be connecting. */
const awaitDirectRound = async (db: Session): Promise<void> => {
  for (const deadline = Date.now() + PATIENCE.timeout; ;) {
    const before = await forwarded();
    await round(db);
    if ((await forwarded()) === before) return;
    expect(Date.now(), 'requests are still forwarded').toBeLessThan(deadline);
  }
};

const awaitLeaders = (): Promise<void> =>
  vi.waitFor(async () => {
    const workers = (await Promise.all(nodes.map(workersOf))).flat();
    expect(workers.filter(({ ready, ledGroups }) => ready && ledGroups)).toHaveLength(nodes.length * WORKERS);
  }, PATIENCE);

/** Injects a fault while every SDK is busy, and expects that no request fails. */
const expectNoFailure = async (fault: () => Promise<unknown>): Promise<Map<TestedClient, Session>> => {
  await awaitLeaders();
  const sessions = new Map<TestedClient, Session>();
  for (const client of tested) {
    const db = await open(client);
    sessions.set(client, db);
    if (ROUTING_SDKS.includes(client.id)) await awaitDirectRound(db);
  }
  let isOver = false;
  const load = [...sessions.values()].map(async (db) => {
    // The pauses leave CPU time for elections and restarts.
    while (!isOver) await round(db).then(() => sleep(100));
    await round(db);
  });
  const injected = round([...sessions.values()][0]!).then(fault);
  await Promise.all([...load, injected.finally(() => (isOver = true))]);
  return sessions;
};

beforeAll(async () => {
  await Promise.all(tested.map(({ toolchain }) => toolchain?.build()));
  const args = [...NO_BALLAST, ...SPREAD, '--memory-budget', '768MiB'];
  cluster = await ServerCluster.create({ nodes: 3, workers: WORKERS, plain: true, args });
  for (const number of cluster.numbers) {
    const rpc = Number(cluster.rpc(number).split(':')[1]);
    endpoints.push(`${RELAY_HOST}:${rpc}`);
    mainRelays.push(new Relay(rpc));
    workerRelays.push(...cluster.workerPorts(number, 'rpc').map((port) => new Relay(port)));
  }
  await setAll([...mainRelays, ...workerRelays], 'open');
  nodes = await Promise.all(
    endpoints.map((address, at) => cluster.startNode(at + 1, { args: ['--rpc-advertise', address] })),
  );
  for (const client of tested) drivers.set(client, new Driver(client.driver, root, []));
  // A group has a leader only after its first use.
  const db = await drivers.get(tested[0]!)!.connect({ endpoints, timeoutMs: 60_000 });
  await round(new Session(db));
  await db.close();
  await awaitLeaders();
}, TASK_TIMEOUT_MS);

afterAll(async () => {
  await Promise.all([...drivers.values()].map((driver) => driver.end()));
  await Promise.all([cluster?.close(), setAll([...mainRelays, ...workerRelays], 'closed')]);
}, 60_000);

for (const client of tested.filter(({ id }) => ROUTING_SDKS.includes(id))) {
  test(`${client.name} sends to the worker that leads`, async () => awaitDirectRound(await open(client)));
}

for (const mode of ['closed', 'silent'] as const) {
  test(`every SDK works through the main ports while the workers' ports are ${mode}`, async () => {
    await setAll(workerRelays, mode);
    onTestFinished(async () => void (await setAll(workerRelays, 'open')));
    for (const client of tested) {
      const [db, before] = [await open(client), await forwarded()];
      const watch = await db.started({ keys: [mode] });
      await round(db);
      await db.put(mode, client.name);
      await watch.through(mode);
      await watch.close();
      expect(await db.call({ op: 'count', prefix: mode }), client.name).toEqual({ count: 1 });
      expect(await forwarded(), client.name).toBeGreaterThan(before);
    }
  });
}

test('a killed worker fails no request, and gets requests again after its restart', async () => {
  const sessions = await expectNoFailure(async () => {
    process.kill((await workersOf(nodes[0]!))[1]!.pid, 'SIGKILL');
    const isBack = async () => expect((await workersOf(nodes[0]!))[1]).toMatchObject({ restarts: 1, ready: true });
    await vi.waitFor(isBack, PATIENCE);
  });
  await awaitLeaders();
  for (const [{ id }, db] of sessions) if (ROUTING_SDKS.includes(id)) await awaitDirectRound(db);
});

test('a killed node fails no request', async () => {
  await expectNoFailure(async () => {
    const workers = await workersOf(nodes[2]!);
    // A stopped supervisor restarts no worker.
    nodes[2]!.signal('SIGSTOP');
    for (const { pid } of workers) process.kill(pid, 'SIGKILL');
    await nodes[2]!.kill();
  });
});
